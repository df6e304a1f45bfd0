package apptest

import (
	"context"
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/record"
	"mailproof/fakes/ledger"
)

// singleOrderRunner learns nothing, and names itself in the record of the single order.
type singleOrderRunner struct {
	name   string
	silent bool // the single order gets no email
}

func (r singleOrderRunner) do(_ context.Context, t task, progress func(string)) outcome {
	if t.Fault == "" {
		encoded, err := json.Marshal(task{Fault: aloneRun})
		progress(aloneIsDue + string(encoded))
		return outcome{Learned: record.Learned{Format: record.Format, Runs: make([]record.Record, 2)}, err: err}
	}
	const customer = "customer18@example.com"
	return outcome{Record: record.Record{
		Text: r.name, Orders: []record.Order{{Email: customer}}, Rows: []ledger.Attempt{{ID: 1, Recipient: customer, Stored: !r.silent}},
		Contents: map[int64]record.Content{1: record.ContentOf([]byte("Subject: Order\r\n\r\nThanks"))},
	}}
}

func (singleOrderRunner) close() error { return nil }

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
			s := new(pretended).schedule(t, quietMachine)
			s.Most, s.first = c.jobs, singleOrderRunner{name: "afterwards"}
			s.Progress = func(text string) { t.Errorf("the screen shows %q", text) }
			s.newRunner = func(string, bool) (runner, error) { return singleOrderRunner{"beside", c.silent}, nil }
			_, err := s.learn(t.Context(), false)
			require.NoError(t, err)
			saved, err := record.ReadLearned(s.Dir)
			require.NoError(t, err)
			require.Equal(t, c.want, saved.Alone.Text)
		})
	}
}
