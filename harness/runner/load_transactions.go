package runner

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/targets"
)

// Replace gives a [Notification] other values under its key. Only monolithd has this step, and only in SQL.
const Replace Deed = "replace"

// Transaction is how a call of an SQL function ends.
type Transaction struct {
	// Open is how long the transaction stays open after the call.
	Open     Duration `json:"open,omitzero"`
	Rollback bool     `json:"rollback,omitempty"`
}

// longestOpen keeps a transaction within the time that a run waits for its clients.
const longestOpen = Duration(30 * time.Second)

func (t Transaction) inWords() string {
	end := "committed"
	if t.Rollback {
		end = "rolled back"
	}
	return fmt.Sprintf("%s after %.1f s", end, t.Open.D().Seconds())
}

func (t Transaction) problem(isSQL bool) error {
	switch {
	case t != (Transaction{}) && !isSQL:
		return errors.New("open and rollback are for a call in SQL")
	case t.Open < 0 || t.Open > longestOpen:
		return fmt.Errorf("open is %s, and must be from 0 to %s", t.Open.D(), longestOpen.D())
	}
	return nil
}

// Replacement has the new values of the step [Replace].
type Replacement struct {
	// SendAfter counts from the step; 0 means at once.
	SendAfter Duration `json:"send_after,omitzero"`
	// Data is for a template of the user; nil keeps the data. A template of the harness always gets new data.
	Data map[string]json.RawMessage `json:"data,omitempty"`
}

func (r Replacement) isSet() bool { return r.SendAfter != 0 || r.Data != nil }

// of returns the email that is to take the place of n now.
func (r Replacement) of(n targets.Notification) targets.Notification {
	n.Version++
	n.Terms.SendAfter = time.Time{}
	if r.SendAfter != 0 {
		n.Terms.SendAfter = time.Now().Round(time.Millisecond).Add(r.SendAfter.D())
	}
	if r.Data != nil {
		n.Data = r.Data
	}
	return n
}

// replace returns the email that the key has afterwards, by the system's answer.
func (c *Clients) replace(ctx context.Context, old targets.Notification, with Replacement) (targets.Notification, error) {
	n := with.of(old)
	o := evidence.Op{Name: evidence.OpReplace, Key: n.DedupeKey(), Recipient: n.To, Terms: n.Terms}
	o.Terms.Way = evidence.BySQL
	kept := old
	err := c.clientFor(n.Transaction).Operate(ctx, o, func(ctx context.Context, o *evidence.Op) {
		c.parts.Requests.Notify(ctx, o, n)
		if o.Replaces() {
			kept = n
		}
	})
	return kept, err
}

// clientFor leaves time for the transaction, and repeats none that is rolled back.
func (c *Clients) clientFor(t targets.Transaction) Client {
	client := c.Client
	client.timeout += t.Open
	if t.Rollback {
		client.Calls = 1
	}
	return client
}

func (n Notification) has(do Deed) bool {
	return slices.ContainsFunc(n.Then, func(s Step) bool { return s.Do == do })
}

// transactionsProblem returns why the calls in SQL do not fit the notification.
func (n Notification) transactionsProblem() error {
	switch {
	case n.SQL && n.Kafka:
		return errors.New("it has sql and kafka, and can have only one")
	case n.Rollback && n.has(Mistake):
		return errors.New("a mistake needs a request that is not rolled back")
	case n.has(Replace) && (n.Late || n.Expires > 0):
		return errors.New("replace excludes late and expires")
	}
	for i, s := range n.Then {
		isSQL := s.Do == Replace || (n.SQL && slices.Contains([]Deed{Confirm, Cancel, Ask}, s.Do))
		err := s.Transaction.problem(isSQL)
		if s.Replacement.isSet() && s.Do != Replace {
			err = errors.New("send_after and data are for replace")
		} else if s.Data != nil && n.Template == "" {
			err = errors.New("data needs a template")
		}
		if err != nil {
			return fmt.Errorf("step %d: %w", i+1, err)
		}
	}
	return n.Transaction.problem(n.SQL)
}
