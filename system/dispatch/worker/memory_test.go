package worker

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
)

type filesOf int64

func (n filesOf) Size(context.Context, delivery.Row) (int64, bool, error) {
	return int64(n), false, nil
}

func TestLargeEmailWaitsForMemoryWithoutAClaim(t *testing.T) {
	t.Parallel()
	sent, gaveBack := []string{"claim", "store mail", sending, "accepted"}, []string{"claim", "transient, free"}
	for name, c := range map[string]struct {
		files   filesOf
		kind    contract.MailType
		fullFor time.Duration
		want    []string
	}{
		"until it is free":      {5 << 20, contract.Transactional, time.Second, append(gaveBack, sent...)},
		"then in a retry queue": {5 << 20, contract.Transactional, time.Hour, gaveBack},
		"not a small one":       {100 << 10, contract.Transactional, time.Hour, sent},
		"not an urgent one":     {5 << 20, contract.Urgent, time.Hour, sent},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, limit, all := newWorld(t), NewMemoryLimit(64, c.files), memoryNeed{files: 1 << 30}
				w.claims[0].Row.Type, w.settled = c.kind, settledAs(delivery.Failed, time.Second)
				worker := w.worker()
				worker.memory = limit
				worker.cfg.Attachments = func(context.Context, delivery.Row) ([]contract.Attachment, error) { return nil, nil }
				time.AfterFunc(c.fullFor, limit.try(all).release)
				w.deliver(t.Context(), worker, body(t))
				require.Equal(t, append(c.want, retry10s, "ack"), w.steps)
				time.Sleep(2 * time.Hour)
				require.NotNil(t, limit.try(all), "all memory is given back")
				require.Zero(t, worker.awaitingMemory.Load())
			})
		})
	}
}
