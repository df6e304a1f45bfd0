package proxy

import (
	"encoding/binary"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// FailedPartition is a partition of Kafka that stores nothing, while the others work.
type FailedPartition struct {
	code   int16
	all    bool
	number atomic.Int32 // -1 until a client produces
	failed atomic.Int64
}

// FailPartition chooses the partition that a client next produces to. From then on, each produce to
// the partition of that number, in any topic, stores nothing and is answered with cause.
func (p *Proxy) FailPartition(cause *kerr.Error) *FailedPartition {
	return p.fail(&FailedPartition{code: cause.Code})
}

// FailAllPartitions is [Proxy.FailPartition] for every number.
func (p *Proxy) FailAllPartitions(cause *kerr.Error) *FailedPartition {
	return p.fail(&FailedPartition{code: cause.Code, all: true})
}

func (p *Proxy) fail(f *FailedPartition) *FailedPartition {
	f.number.Store(-1)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.failing = f
	return f
}

// RepairPartition ends [Proxy.FailPartition].
func (p *Proxy) RepairPartition() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.failing = nil
}

// Failed returns the number of the partition, and how often a client got its error.
func (f *FailedPartition) Failed() (partition int32, times int) {
	return f.number.Load(), int(f.failed.Load())
}

// nowhere, added to the number of a partition, gives one that no topic has.
const nowhere = 1 << 30

// divert addresses the records of a failed partition to one that does not exist. So the broker
// stores the others of the request, and answers for all.
func (p *Proxy) divert(r request, whole []byte) ([]byte, *FailedPartition, error) {
	p.mu.Lock()
	f := p.failing
	p.mu.Unlock()
	if f == nil || r.Key != kmsg.Produce {
		return whole, nil, nil
	}
	produce, body, err := r.Request(whole[4:])
	if err == nil {
		err = produce.ReadFrom(body)
	}
	if err != nil {
		return nil, nil, err
	}
	for _, t := range produce.(*kmsg.ProduceRequest).Topics {
		for i := range t.Partitions {
			if f.number.CompareAndSwap(-1, t.Partitions[i].Partition); f.all || t.Partitions[i].Partition == f.number.Load() {
				t.Partitions[i].Partition += nowhere
			}
		}
	}
	whole = produce.AppendTo(slices.Clip(whole[:len(whole)-len(body)]))
	binary.BigEndian.PutUint32(whole, uint32(len(whole)-4))
	return whole, f, nil
}

// withFailure gives the answer about diverted records the number and the error of their partition.
func (r request) withFailure(whole []byte) ([]byte, error) {
	if r.failed == nil {
		return whole, nil
	}
	decoded, err := r.Response(whole[4:])
	if err != nil {
		return nil, err
	}
	for _, t := range decoded.(*kmsg.ProduceResponse).Topics {
		for i := range t.Partitions {
			if p := &t.Partitions[i]; p.Partition >= nowhere {
				p.Partition, p.ErrorCode, p.ErrorMessage = p.Partition-nowhere, r.failed.code, nil
				r.failed.failed.Add(1)
			}
		}
	}
	return r.Encode(decoded), nil
}
