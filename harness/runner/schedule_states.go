package runner

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

// whenBound is how long a fault waits for an email to enter a state, for a session or for an answer.
const whenBound = 8 * time.Second

// States returns the states of an email at which a fault can begin. The first two are states of
// its event, which monolithd does not have.
func States(monolith bool) []string {
	all := []string{"WRITTEN", "PUBLISHED", "PENDING", "SENDING", "SENT", "FAILED", "CANCELLED", "UNKNOWN", "DEAD"}
	if monolith {
		return all[2:]
	}
	return all
}

// StateOf returns the state that an email enters with a change, "" for none and for marketing.
func StateOf(c *evidence.Change) string {
	columns := verify.DefaultColumns()
	switch {
	case c.New[campaignColumn] != "":
		return ""
	case c.Table == columns.Mails.Table && c.New[columns.Mails.Status] != c.Old[columns.Mails.Status]:
		return c.New[columns.Mails.Status]
	case c.Table != columns.Outbox || c.Database != "booking":
		return ""
	case c.Op == "INSERT":
		return "WRITTEN"
	case c.New[columns.OutboxPublished] != "" && c.Old[columns.OutboxPublished] == "":
		return "PUBLISHED"
	}
	return ""
}

// campaignColumn is set in the rows of marketing emails.
const campaignColumn = "campaign_id"

// states tells faults that an email has entered a state.
type states struct {
	mu        sync.Mutex
	waiting   map[string][]chan struct{}
	marketing map[string]bool // rows: their later changes do not name the campaign
	confirmed []string        // bookings, the latest last
	missed    []string        // warnings about states that never came
}

func (s *states) saw(r *evidence.Record) {
	if r.Op != nil {
		s.sawOp(r.Op)
	}
	if r.Change == nil {
		return
	}
	state, row := StateOf(r.Change), r.Change.Database+r.Change.Row
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.Change.New[campaignColumn] != "" {
		if s.marketing == nil {
			s.marketing = map[string]bool{}
		}
		s.marketing[row] = true
	}
	if s.marketing[row] {
		return
	}
	for _, w := range s.waiting[state] {
		close(w)
	}
	delete(s.waiting, state)
}

// await reports whether an email enters the state within [whenBound].
func (s *states) await(ctx context.Context, state string) bool {
	entered := make(chan struct{})
	s.mu.Lock()
	if s.waiting == nil {
		s.waiting = map[string][]chan struct{}{}
	}
	s.waiting[state] = append(s.waiting[state], entered)
	s.mu.Unlock()
	select {
	case <-entered:
		return true
	case <-time.After(whenBound):
		return false
	case <-ctx.Done():
		return false
	}
}

func (s *states) sawOp(o *evidence.Op) {
	if o.Name == "confirm" && o.Outcome == evidence.OpOK {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.confirmed = append(s.confirmed, o.Booking)
	}
}

func (s *states) lastConfirmed(n int) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.confirmed[max(0, len(s.confirmed)-n):])
}

// latest returns up to n of the customers who confirmed last and plan nothing else. It returns none twice.
func (s *states) latest(n int, customers []Booking) (found []Booking) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(found) < n && len(s.confirmed) > 0 {
		id := s.confirmed[len(s.confirmed)-1]
		s.confirmed = slices.DeleteFunc(s.confirmed, func(other string) bool { return other == id })
		if i := slices.IndexFunc(customers, func(b Booking) bool { return b.ID == id }); i >= 0 && len(customers[i].Then) == 0 {
			found = append(found, customers[i])
		}
	}
	return found
}

// cancelLatest is [faults.Site.CancelLatest].
func (env *Env) cancelLatest(ctx context.Context, n int) int {
	latest := env.States.latest(n, env.Plan.DuringFaults)
	if len(latest) == 0 {
		env.States.await(ctx, "SENDING")
		latest = env.States.latest(n, env.Plan.DuringFaults)
	}
	var cancelled atomic.Int64
	var all sync.WaitGroup
	customers := NewClients(env.Target, evidence.Now, env.Record)
	for _, b := range latest {
		all.Go(func() { cancelled.Add(int64(btoi(customers.Step(ctx, b, Cancel, 1) == nil))) })
	}
	all.Wait()
	return int(cancelled.Load())
}
