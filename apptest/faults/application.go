package faults

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"mailproof/apptest/application"
	"mailproof/fakes/ledger"
	"mailproof/fakes/script"
	"mailproof/internal/sleep"
)

// Application is a foreign application that runs, and what a run without a fault has shown of it.
type Application struct {
	*application.System
	HTTP    bool // it sends through the mail API
	Compose bool // its processes are containers
	Seed    uint64
	Quiet   time.Duration // of its file
	// Usual has one stored attempt for each email to a customer, by time.
	Usual []ledger.Attempt
	// Orders is how many a usual run has, 0 with a workload.
	Orders int
	// Staff are the recipients that are no customers, such as a constant Bcc.
	Staff []string
	// Senders are the names of the processes that have connected to a mail server.
	Senders []string
	// Equal names the steps of processes that do the same work.
	Equal Equal
	// OneOfSeveral are recipients who share an email with others, each a different email.
	OneOfSeveral []Recipient
	// SameCustomers is true if the customers have the same addresses in each run.
	SameCustomers bool
	// FailsToConnect is true if connections of it fail without a fault too.
	FailsToConnect bool
	// Missing counts the emails that have not arrived, also those that are not ordered yet.
	Missing func() int

	// NoBacklog is true if orders cannot make emails wait behind the one that a kill or an outage hits.
	NoBacklog bool
	// RejectsData is true if the next dead address is accepted at RCPT, and its email rejected after the final dot.
	RejectsData bool
	// LastEmail is true if such a fault hits for the second time: no order may follow.
	LastEmail bool

	// For the faults that place orders themselves. NextCustomer is the address for which Order orders
	// next, "" if none is left; Served reports whether a customer has all emails. These three are nil with a workload.
	NextCustomer func() string
	Order        func(context.Context) Placed
	Served       func(customer string) bool
	// MaxOrders is how many Order can place in all.
	MaxOrders int
	// Ordered reports whether the workload has ended, which usually takes Workload.
	Ordered  func() bool
	Workload time.Duration
	// OnlyStep is the label of the only step or service to break, "" for all.
	OnlyStep string
	// Quick is true in a quick test, in which [StepSlow] holds only the commits of an order.
	Quick bool
	// Settled is empty unless this copy of the application replaces one that has stopped sending.
	Settled Settled
	// Breaking, if set, is called before the n-th of so many steps or statements is broken.
	Breaking func(label string, n, of int)
	// Broken gets what the fault has seen and done, before it ends.
	Broken func(Breaks)
	// Customers is for the faults with [FieldCancel].
	Customers Customers

	// Set by [onEachChannel]: its number, and the only API that the rules meet.
	channel  int
	provider string
}

// Skipped says why a fault could not be injected into an application.
type Skipped string

func (s Skipped) Error() string { return string(s) }

// Inapplicable says why a fault cannot happen to an application.
type Inapplicable string

func (s Inapplicable) Error() string { return string(s) }

// ErrNoMoment is returned by the fault of an application that sent nothing which it could affect.
var ErrNoMoment = errors.New("no email was being sent")

// glance is the time between two looks at an application.
const glance = 20 * time.Millisecond

// scriptedServer is what faults need of the fake SMTP server, and of that of the APIs.
type scriptedServer interface {
	AddRule(r script.Rule) (string, error)
	RemoveRule(id string) bool
	Rules() []script.State
	AwaitHold(ctx context.Context, filter func(script.Hold) bool) (script.Hold, error)
	Release(id int64) bool
	// Refuse closes the listening socket, and Listen opens it again.
	Refuse() error
	Listen() error
}

func (a *Application) server() scriptedServer {
	if a.HTTP {
		return a.Mail.Resend
	}
	return a.Mail.SMTP
}

// over returns what fits the application's way of sending.
func (a *Application) over(smtp, http script.Builder) script.Builder {
	if a.HTTP {
		return http
	}
	return smtp
}

// sends counts the messages of a usual run. One may hold several emails: see [Application.Usual].
func (a *Application) sends() int {
	all := map[[2]int64]bool{}
	for _, row := range a.Usual {
		all[[2]int64{row.Session, row.DotAt}] = true
	}
	return len(all)
}

// singly reports that each email is a message of its own. Otherwise their number differs from run to run.
func (a *Application) singly() bool { return a.sends() == len(a.Usual) }

// customers returns the addresses of a usual run, in the order of their first emails.
func (a *Application) customers() (all []string) {
	seen := map[string]bool{}
	for _, row := range a.Usual {
		if !seen[row.Recipient] {
			all, seen[row.Recipient] = append(all, row.Recipient), true
		}
	}
	return all
}

// literal is the pattern that fits only this address.
var literal = strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`).Replace

// after returns rules that let n of the events pass which b fits, and then apply b.
func after(n int, b script.Builder) []script.Rule {
	rule := b.Rule()
	if n == 0 {
		return []script.Rule{rule}
	}
	return []script.Rule{{Match: rule.Match, Action: script.Action{Kind: script.Accept, Stage: rule.Action.Stage}, Count: n}, rule}
}

// inTheMiddle applies b to one email in the middle of a run, so that others come before and after it.
func (a *Application) inTheMiddle(b script.Builder) []script.Rule {
	usual := a.onServer()
	switch middle := len(usual) / 2; {
	case a.SameCustomers:
		return after(0, b.Times(1).To(literal(usual[middle].Recipient)))
	case a.singly():
		return after(middle, b.Times(1))
	}
	return after(0, b.Times(1))
}

// armed is the rules of one fault at the mail server of an application.
type armed struct {
	*Application
	Params
	ids map[string]bool
}

// arm returns the outage that installs the rules and then runs act. Without an act the rules stay,
// and are their own witness.
func arm(a *Application, p Params, rules []script.Rule, act func(context.Context, *armed) (Witness, error)) Outage {
	r := &armed{Application: a, Params: p, ids: map[string]bool{}}
	o := Outage{
		Prepare: func(context.Context) error { return r.add(rules...) },
		Inject: func(ctx context.Context) (Witness, error) {
			w, err := act(ctx, r)
			if errors.Is(err, ErrNoMoment) { // nothing would release or excuse an email that met the rules later
				r.holdNoMore(ctx, 0)
			}
			return w, err
		},
		Cleanup: func(context.Context) error { r.remove(); return nil },
	}
	if act == nil {
		o.Inject, o.Later = func(context.Context) (Witness, error) { return Witness{}, nil }, r.witness
	}
	return o
}

func (r *armed) add(rules ...script.Rule) error {
	for _, rule := range rules {
		rule.ID = fmt.Sprintf("%s-%d", r.ID, len(r.ids)+1)
		if _, err := r.server().AddRule(r.aimed(rule)); err != nil {
			return fmt.Errorf("mail server's rule %s: %w", rule.ID, err)
		}
		r.ids[rule.ID] = true
	}
	return nil
}

func (r *armed) remove() {
	for id := range r.ids {
		r.server().RemoveRule(id)
	}
}

// witness counts how often the rules have failed or delayed something. It must precede remove.
func (r *armed) witness() (w Witness) {
	actions := map[string]int{}
	for _, s := range r.server().Rules() {
		if k := s.Action.Kind; r.ids[s.ID] && s.Injected > 0 && k != script.Accept && k != script.HoldUntilReleased {
			actions[s.Action.Name()] += s.Injected
			w.Count += s.Injected
		}
	}
	if w.Count > 0 {
		w.Text = fmt.Sprintf("attempts affected: %d (%s)", w.Count, strings.Join(slices.Sorted(maps.Keys(actions)), ", "))
	}
	return w
}

func (r *armed) applied() bool { return r.witness().Count > 0 }

// until returns when it is so, or [ErrNoMoment] when no email has arrived for idle. A slow machine
// therefore cannot make a fault miss its moment.
func (r *armed) until(ctx context.Context, idle time.Duration, so func() bool) error {
	stored, since := r.stored(), time.Now()
	for !so() {
		if now := r.stored(); now != stored {
			stored, since = now, time.Now()
		}
		if time.Since(since) > idle {
			return ErrNoMoment
		}
		if !sleep.For(ctx, glance) {
			return ctx.Err()
		}
	}
	return nil
}

func (r *armed) stored() int { return int(r.Mail.SMTP.Totals().Stored + r.Mail.Resend.Totals().Stored) }

// held returns the oldest session that the rules hold and that fits, if there is one now.
func (r *armed) held(fits func(script.Hold) bool) (script.Hold, bool) {
	now, cancel := context.WithCancel(context.Background())
	cancel()
	h, err := r.server().AwaitHold(now, func(h script.Hold) bool { return r.ids[h.Rule] && fits(h) })
	return h, err == nil
}

// nextHold waits for a held session that is not in seen, and adds it.
func (r *armed) nextHold(ctx context.Context, idle time.Duration, seen map[int64]bool) (h script.Hold, err error) {
	err = r.until(ctx, idle, func() (ok bool) {
		h, ok = r.held(func(h script.Hold) bool { return !seen[h.ID] })
		return ok
	})
	seen[h.ID] = true
	return h, err
}

// holdNoMore removes the rules. Until the run ends, it releases what they have held, except one
// session: a rule may have been applied just before.
func (r *armed) holdNoMore(ctx context.Context, except int64) {
	r.remove()
	server, ids, seen := r.server(), maps.Clone(r.ids), map[int64]bool{except: true}
	go func() {
		for {
			h, err := server.AwaitHold(ctx, func(h script.Hold) bool { return ids[h.Rule] && !seen[h.ID] })
			if err != nil {
				return
			}
			seen[h.ID] = true
			server.Release(h.ID)
		}
	}()
}
