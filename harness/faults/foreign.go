package faults

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"uuid"

	"github.com/twmb/franz-go/pkg/kgo"
)

// ForeignDuplicate produces every record of a topic once more, with a new event id, as a second
// producer would (LAB-E3).
type ForeignDuplicate struct {
	Brokers []string
	Topic   string
	Member  string // "event_id"

	tail *tail
	mine sync.Map // value of Member → true
}

func (*ForeignDuplicate) Name() string { return "foreign-duplicate" }

func (f *ForeignDuplicate) Target() string { return "topic " + f.Topic }

func (*ForeignDuplicate) Available() error { return nil }

// Inject starts to follow the topic from its end.
func (f *ForeignDuplicate) Inject(ctx context.Context) error {
	seen := map[string]bool{}
	var err error
	f.tail, err = startTail(ctx, f.Brokers, f.Topic, "foreign-producer", func(r *kgo.Record) ([]*kgo.Record, error) {
		id, err := member(r.Value, f.Member)
		if err != nil {
			return nil, err
		}
		if _, own := f.mine.Load(id); own || seen[id] {
			return nil, nil
		}
		seen[id] = true
		fresh := uuid.New().String()
		value, err := withMember(r.Value, f.Member, fresh)
		if err != nil {
			return nil, err
		}
		f.mine.Store(fresh, true)
		return []*kgo.Record{{
			Topic: f.Topic, Key: r.Key, Value: value, Headers: producedBy(foreignProducer),
		}}, nil
	})
	return err
}

// Remove follows the topic up to its present end and stops.
func (f *ForeignDuplicate) Remove(ctx context.Context) error { return f.tail.finish(ctx) }

// Witness counts this producer's records in the topic read from offset 0.
func (f *ForeignDuplicate) Witness(ctx context.Context) (Witness, error) {
	records, err := readByAll(ctx, f.Brokers, f.Topic)
	if err != nil {
		return Witness{}, err
	}
	found := map[string]bool{}
	for _, r := range records {
		id, err := member(r.Value, f.Member)
		if err != nil {
			continue
		}
		if _, own := f.mine.Load(id); own {
			found[id] = true
		}
	}
	if len(found) == 0 {
		return Witness{}, nil
	}
	return Witness{
		Text:  fmt.Sprintf("%d records of another producer, each under another %s, appear in %s and every group has read them", len(found), f.Member, f.Topic),
		Count: len(found),
	}, nil
}

// foreignProducer marks the records of [ForeignDuplicate], which arrive once.
const foreignProducer = "foreign-duplicate"

func isForeign(r *kgo.Record) bool { return producer(r) == foreignProducer }

// member reads one string member of a JSON object.
func member(body []byte, name string) (string, error) {
	var object map[string]json.RawMessage
	if err := json.Unmarshal(body, &object); err != nil {
		return "", fmt.Errorf("value is no JSON object: %w", err)
	}
	var value string
	if err := json.Unmarshal(object[name], &value); err != nil {
		return "", fmt.Errorf("member %q: %w", name, err)
	}
	return value, nil
}

// withMember replaces one member of a JSON object by a string.
func withMember(body []byte, name, value string) ([]byte, error) {
	var object map[string]json.RawMessage
	if err := json.Unmarshal(body, &object); err != nil {
		return nil, fmt.Errorf("value is no JSON object: %w", err)
	}
	quoted, err := json.Marshal(value)
	if err != nil {
		return nil, fmt.Errorf("member %q: %w", name, err)
	}
	object[name] = quoted
	return json.Marshal(object)
}
