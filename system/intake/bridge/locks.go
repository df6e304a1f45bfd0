package bridge

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/platform/lockwait"
)

// briefTimeouts is for how many times Config.Timeout the bridge waits only briefly for locks, after it has parked an
// event for one. The same transaction probably holds rows of the next batches too, and each would delay all tickets again.
const briefTimeouts = 30

// locks is what the bridge knows about locks that others keep.
type locks struct {
	waiting    map[*kgo.Record]bool // the records of the present batch that have timed out
	briefUntil time.Time
}

func (l *locks) limitWait(ctx context.Context) context.Context {
	if time.Now().Before(l.briefUntil) {
		return lockwait.Brief(ctx)
	}
	return ctx
}

// nameRecords turns the dedupe keys in an error of the store into the records that have them. Other errors stay as they are.
func (l *locks) nameRecords(err error, recordsOfKey map[string][]*kgo.Record) error {
	keys, ok := errors.AsType[*lockwait.Error[string]](err)
	if !ok {
		return err
	}
	named := &lockwait.Error[*kgo.Record]{Err: err}
	for _, key := range keys.Items {
		for _, r := range recordsOfKey[key] {
			named.Items = append(named.Items, r)
			l.waiting[r] = true
		}
	}
	return named
}

func (l *locks) noteParked(r *kgo.Record, timeout time.Duration) {
	if l.waiting[r] {
		l.briefUntil = time.Now().Add(briefTimeouts * timeout)
	}
}
