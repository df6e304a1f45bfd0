package apptest

import (
	"context"
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/facts"
	"mailproof/apptest/parallel"
	"mailproof/apptest/record"
	"mailproof/fakes/ledger"
)

// singleOrderRunner learns nothing, and names itself in the record of the single order.
type singleOrderRunner struct {
	name   string
	silent bool // the single order gets no email
}

func (r singleOrderRunner) Do(_ context.Context, t parallel.Task, progress func(string)) parallel.Outcome {
	if t.Fault == "" {
		encoded, err := json.Marshal(parallel.Task{Fault: facts.SingleOrder})
		progress(parallel.AloneIsDue + string(encoded))
		return parallel.Outcome{Learned: record.Learned{Format: record.Format, Runs: make([]record.Record, 2)}, Err: err}
	}
	const customer = "customer18@example.com"
	return parallel.Outcome{Record: record.Record{
		Text: r.name, Orders: []record.Order{{Email: customer}}, Rows: []ledger.Attempt{{ID: 1, Recipient: customer, Stored: !r.silent}},
		Contents: map[int64]record.Content{1: record.ContentOf([]byte("Subject: Order\r\n\r\nThanks"))},
	}}
}

func (singleOrderRunner) Close() error { return nil }

func TestTheSingleOrderRunsBesideTheSecondRunIfItCan(t *testing.T) {
	for name, c := range map[string]struct {
		jobs   int
		silent bool
		want   string
	}{
		"with several jobs":       {jobs: 2, want: "beside"},
		"with one job":            {jobs: 1, want: "afterwards"},
		"without an email beside": {jobs: 2, silent: true, want: "afterwards"},
	} {
		t.Run(name, func(t *testing.T) {
			s := new(pretended).scheduler(t, quietMachine)
			s.Most, s.first = c.jobs, singleOrderRunner{name: "afterwards"}
			s.Progress = func(text string) { t.Errorf("the screen shows %q", text) }
			s.newRunner = func(string, bool) (parallel.Runner, error) { return singleOrderRunner{"beside", c.silent}, nil }
			_, err := s.learn(t.Context(), false)
			require.NoError(t, err)
			saved, err := record.ReadLearned(s.Dir)
			require.NoError(t, err)
			require.Equal(t, c.want, saved.Alone.Text)
		})
	}
}
