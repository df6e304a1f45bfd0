package proxy

import (
	"bufio"
	"encoding/binary"
)

// Confirm is the [Order] that loses confirms of publishes to RabbitMQ.
const Confirm = "confirm"

const (
	// frameHead is type, channel and size; one byte ends the frame.
	frameHead   = 7
	methodFrame = 1
	// basicAck is class 60, method 80. A server sends it only as a confirm.
	basicAck = 60<<16 | 80
)

// RabbitMQ is the protocol of one connection to RabbitMQ, AMQP 0-9-1.
func RabbitMQ(s *session) {
	s.both(s.copyFromClient, func() {
		in := bufio.NewReaderSize(s.server, buffer)
		for {
			frame, err := readSized(in, frameHead, 3, frameHead+1)
			if err != nil {
				return
			}
			if isConfirm(frame) {
				if loss := s.proxy.arm(Confirm, nil); loss != nil {
					loss.settle(true, "basic.ack")
					return
				}
			}
			if !s.passAnswer() {
				return
			}
			if _, err := s.client.Write(frame); err != nil {
				return
			}
		}
	})
}

func (s *session) copyFromClient() {
	chunk := make([]byte, buffer)
	for {
		n, err := s.client.Read(chunk)
		if err != nil || !s.passRequest() {
			return
		}
		// A client writes a method by itself, or first. Class 10 opens and closes the connection.
		if n > frameHead+4 && chunk[0] == methodFrame && chunk[frameHead+1] != 10 && s.proxy.cutting.Load().cuts(string(chunk[frameHead:frameHead+4])) {
			return
		}
		if _, err := s.server.Write(chunk[:n]); err != nil {
			return
		}
	}
}

func isConfirm(frame []byte) bool {
	return frame[0] == methodFrame && len(frame) > frameHead+4 && binary.BigEndian.Uint32(frame[frameHead:]) == basicAck
}
