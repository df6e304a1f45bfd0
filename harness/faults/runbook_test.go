package faults

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

var errAnswerLost = errors.New("the answer was lost")

// operated injects a fault of operators, within a minute of a clock that waits for nobody.
func operated(t *testing.T, fault string, on Runbook) (w Witness, err error) {
	kind, ok := Find(InSchedules, fault)
	require.True(t, ok)
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		w, err = kind.Make(Site{Runbook: on}, Params{ID: "f1"}).Inject(ctx)
	})
	return w, err
}

// refusingRelay gives its event up some time after it was written or revived. It loses the first
// answer to a write, and each answer to a revival.
type refusingRelay struct {
	never    bool // it does not give the event up
	written  []string
	deadFrom time.Time
	revived  int
}

func (r *refusingRelay) dead() bool {
	return !r.never && len(r.written) > 0 && time.Now().After(r.deadFrom)
}

func (r *refusingRelay) WriteRefusedEvent(_ context.Context, name string) error {
	if r.written = append(r.written, name); len(r.written) > 1 {
		return nil
	}
	r.deadFrom = time.Now().Add(5 * time.Second)
	return errAnswerLost
}

func (r *refusingRelay) DeadEvent(context.Context, string) (bool, error) { return r.dead(), nil }

func (r *refusingRelay) Command(_ context.Context, _ string, args ...string) ([]byte, error) {
	switch {
	case !r.dead():
		return []byte(`[]`), nil
	case slices.Equal(args, []string{"outbox", "revive", "e1"}):
		r.revived, r.deadFrom = r.revived+1, time.Now().Add(5*time.Second)
		return nil, errAnswerLost
	}
	return []byte(`[{"event_id":"e1"}]`), nil
}

func TestRefusedEventIsGivenUpTwiceAlthoughAnswersAreLost(t *testing.T) {
	relay := &refusingRelay{}
	w, err := operated(t, "event-refused", relay)
	require.NoError(t, err)
	require.Equal(t, 1, w.Count)
	require.Equal(t, []string{"refused:f1", "refused:f1"}, relay.written)
	require.Equal(t, 1, relay.revived)
}

func TestRefusedEventThatIsNeverGivenUpIsAnError(t *testing.T) {
	_, err := operated(t, "event-refused", &refusingRelay{never: true})
	require.ErrorContains(t, err, "refused:f1 is not dead")
}

// deadEmails answers the commands of dlq. Every other command fails.
type deadEmails struct {
	Runbook
	keys  []string
	did   map[string][]string
	calls int
}

func (d *deadEmails) Command(_ context.Context, _ string, args ...string) ([]byte, error) {
	if d.calls++; d.calls%2 == 1 {
		return nil, errors.New("connection refused")
	}
	if i := slices.Index(args, "--key"); i >= 0 {
		d.did[args[i+1]] = append(d.did[args[i+1]], args[1])
	}
	if slices.Contains(args, "--all") && !slices.Contains(args, "--dry-run") {
		d.did["all"] = args
	}
	list := []map[string]string{}
	for _, key := range d.keys {
		list = append(list, map[string]string{"dedupe_key": key})
	}
	return json.Marshal(list)
}

func TestEachDiscardedEmailIsReplayed(t *testing.T) {
	emails := &deadEmails{keys: []string{"a", "b", "c", "d"}, did: map[string][]string{}}
	w, err := operated(t, "dead-discarded", emails)
	require.NoError(t, err)
	require.Equal(t, handled, w.Count)
	both := []string{"discard", "replay"}
	require.Equal(t, map[string][]string{"a": both, "b": both, "c": both}, emails.did)
}

func TestDiscardingNothingIsNoWitness(t *testing.T) {
	w, err := operated(t, "dead-discarded", &deadEmails{})
	require.NoError(t, err)
	require.Zero(t, w)
}
