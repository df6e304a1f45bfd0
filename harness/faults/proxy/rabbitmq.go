package proxy

import (
	"bufio"
	"encoding/binary"
	"io"
)

// Confirm is the [Order] that loses confirms of publishes to RabbitMQ.
const Confirm = "confirm"

const (
	// protocolHead is what a client sends before its first frame.
	protocolHead = 8
	// frameHead is type, channel and size; one byte ends the frame.
	frameHead   = 7
	methodFrame = 1
)

// A method is its class, and its number in that.
const (
	connectionClass = 10
	basicPublish    = 60<<16 | 40
	basicAck        = 60<<16 | 80 // a server sends it only as a confirm
	basicNack       = 60<<16 | 120
)

// RabbitMQ is the protocol of one connection to RabbitMQ, AMQP 0-9-1.
func RabbitMQ(s *session) { s.both(s.framesFromClient, s.framesFromServer) }

func readFrame(in *bufio.Reader) ([]byte, error) { return readSized(in, frameHead, 3, frameHead+1) }

// methodOf is 0 for a frame of another kind.
func methodOf(frame []byte) uint32 {
	if frame[0] != methodFrame || len(frame) <= frameHead+4 {
		return 0
	}
	return binary.BigEndian.Uint32(frame[frameHead:])
}

func (s *session) framesFromClient() {
	in, out := bufio.NewReaderSize(s.client, buffer), bufio.NewWriterSize(s.server, buffer)
	if _, err := io.CopyN(out, in, protocolHead); err != nil {
		return
	}
	for in.Buffered() > 0 || s.passRequest() && out.Flush() == nil {
		frame, err := readFrame(in)
		if err != nil || !s.passRequest() {
			return
		}
		if m := methodOf(frame); m != 0 && m>>16 != connectionClass && s.proxy.cutting.Load().cuts(string(frame[frameHead:frameHead+4])) {
			return
		}
		if _, err := out.Write(s.spoiled.Load().request(s, frame)); err != nil {
			return
		}
	}
}

func (s *session) framesFromServer() {
	in := bufio.NewReaderSize(s.server, buffer)
	for {
		frame, err := readFrame(in)
		if err != nil {
			return
		}
		if methodOf(frame) == basicAck {
			if loss := s.proxy.arm(Confirm, nil); loss != nil {
				loss.settle(true, "basic.ack")
				return
			}
		}
		if !s.passAnswer() {
			return
		}
		if _, err := s.client.Write(s.spoiled.Load().answer(s, frame)); err != nil {
			return
		}
	}
}
