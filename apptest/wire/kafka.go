package wire

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"mailproof/harness/proxybase"
)

// kafkaMaxRequest is the default of the broker's socket.request.max.bytes.
const kafkaMaxRequest = 100 << 20

// kafka reads the protocol of a cluster of one broker.
type kafka struct {
	*session
	calls     map[uint32]kafkaCall // by correlation id; only those whose response is read
	committed map[string]int64     // the latest offsets that this connection has committed
}

type kafkaCall struct {
	proxybase.KafkaCall
	step    *Step
	offsets map[string]int64
	refusal []byte // the response to a rejected Produce
}

func newKafka(s *session) reader {
	return &kafka{session: s, calls: map[uint32]kafkaCall{}, committed: map[string]int64{}}
}

func (k *kafka) message(from *pipe, limit uint32) (fields, error) {
	head, err := from.take(4, 4)
	if err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(head)
	if size < 4 || size > limit {
		return nil, k.foreign()
	}
	return from.take(int(size), maxHeld)
}

func (k *kafka) request() error {
	if k.startsTLS() {
		return k.encrypted()
	}
	f, err := k.message(k.up, kafkaMaxRequest)
	if err != nil {
		return err
	}
	if err := k.crowded(); err != nil {
		return err
	}
	call := kafkaCall{KafkaCall: proxybase.KafkaCallOf(f)}
	switch {
	case call.Key == kmsg.SASLHandshake && call.Version == 0: // its tokens have no header
		return k.giveUp("the client uses version 0 of SASL")
	case call.NamesBrokers() && !k.proxy.config.KeepBrokers:
		k.expect(call)
	case call.Key == kmsg.Produce, call.Key == kmsg.OffsetCommit, call.Key == kmsg.EndTxn:
		return k.step(call, f)
	}
	return k.send(nil)
}

func (k *kafka) expect(call kafkaCall) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.calls[call.ID] = call
	k.waiting.Add(1)
}

func (k *kafka) step(call kafkaCall, message []byte) error {
	request, f, err := call.Request(message)
	if err != nil {
		k.unseen(err.Error())
		return k.send(nil)
	}
	// Of a request beyond maxHeld the first fields are still read, and they are all that Produce needs.
	whole := request.ReadFrom(f) == nil && !k.up.spilled
	k.mu.Lock()
	call.step = k.begin("Kafka "+call.Key.Name(), k.keep(nil, f))
	call.step.Job = true
	switch r := request.(type) {
	case *kmsg.ProduceRequest:
		call.step.NoReply = r.Acks == 0
		call.step.Refusable = whole && r.Acks != 0
		if len(r.Topics) > 0 { // the latest versions have only its id
			call.step.Target = withoutIDs(r.Topics[0].Topic)
		}
	case *kmsg.OffsetCommitRequest:
		call.offsets = offsetsOf(r)
		call.step.Target = withoutIDs(r.Group)
	}
	k.mu.Unlock()
	if call.step.NoReply {
		return k.sendUnanswered(nil, call.step)
	}
	action, _ := k.before(call.step)
	if produce, ok := request.(*kmsg.ProduceRequest); ok && action == Reject && call.step.Refusable {
		call.refusal = k.reject(call.KafkaCall, produce)
		action = Pass
	}
	k.expect(call)
	return k.act(action, nil)
}

func offsetsOf(r *kmsg.OffsetCommitRequest) map[string]int64 {
	offsets := map[string]int64{}
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			remember(offsets, fmt.Sprintf("%.255s %.255s %x %d", r.Group, t.Topic, t.TopicID, p.Partition), p.Offset)
		}
	}
	return offsets
}

func (k *kafka) reply() error {
	f, err := k.message(k.down, 1<<31-1)
	if err != nil {
		return err
	}
	id := binary.BigEndian.Uint32(f)
	k.mu.Lock()
	call, ok := k.calls[id]
	delete(k.calls, id)
	k.mu.Unlock()
	if !ok {
		return k.answer(k.down)
	}
	k.waiting.Add(-1)
	if call.refusal != nil {
		k.down.replace(call.refusal)
		return k.answer(k.down)
	}
	if call.step == nil {
		k.redirect(call, f)
		return k.answer(k.down)
	}
	k.mu.Lock()
	call.step.Effect = k.effect(call, f)
	call.step.Empty = call.step.Effect == Unchanged
	k.mu.Unlock()
	return k.answer(k.down, call.step)
}

func (k *kafka) effect(call kafkaCall, message []byte) Effect {
	response, err := call.Response(message)
	switch {
	case err != nil:
		return Unknown
	case !slices.Contains(proxybase.KafkaErrorCodes(response), 0):
		return Refused
	case call.Key == kmsg.OffsetCommit && !k.moved(call.offsets):
		return Unchanged // clients commit on a timer, also when they have read nothing
	}
	return Changed
}

func (k *kafka) moved(offsets map[string]int64) (moved bool) {
	for partition, offset := range offsets {
		moved = moved || k.committed[partition] != offset
		remember(k.committed, partition, offset)
	}
	return moved
}

func (k *kafka) redirect(call kafkaCall, message []byte) {
	whole, err := call.Redirected(message, k.conn.Proxy)
	if err != nil || k.down.spilled {
		k.unseen("the broker's address could not be replaced, so the client may go around the proxy")
		return
	}
	k.down.replace(whole)
}
