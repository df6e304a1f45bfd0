package trial

import (
	"context"
	"slices"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/record"
	"mailproof/fakes/ledger"
	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
)

// glance is the time between two looks at a run.
const glance = 100 * time.Millisecond

const (
	// minResumeWait is how long a sender gets to send again before the last email is given up.
	minResumeWait = 15 * time.Second
	// stragglerWait is how long the next of the other emails is awaited once it does.
	stragglerWait = 2 * time.Second
)

// arrivals says which emails have arrived and which are missing, and waits for them.
type arrivals struct {
	plan   *Plan
	system *application.System
	rec    *recorder
	effect *effect

	// heldBack is the customer who orders only after the fault, and is owed nothing until then; "" if there is none.
	heldBack string
}

func (ar *arrivals) view() facts.View {
	r := ar.rec.snapshot()
	r.Excused = ar.effect.excused
	r.Silence = ar.effect.silence
	if ar.plan.learning() {
		return ar.plan.Model.LearningView(r, ar.plan.Learned.Runs)
	}
	return ar.plan.Model.View(r)
}

// missing counts the emails that have not arrived, also those that are not ordered yet, unless they wait for the fault's end.
func (ar *arrivals) missing() int { return ar.missingBut() }

// missingBut is [arrivals.missing] without the emails of some recipients.
func (ar *arrivals) missingBut(recipients ...string) int {
	r := ar.rec.snapshot()
	r.Excused = slices.Concat(ar.effect.excused, recipients)
	if r.OrdersBy(ar.heldBack) == 0 {
		r.Excused = append(r.Excused, ar.heldBack)
	}
	return ar.plan.Model.CountMissing(r)
}

// undisturbed reports whether each order so far has its emails, and nothing is broken or in progress.
func (ar *arrivals) undisturbed() (so bool) {
	m := ar.plan.Model
	rows := ar.system.Mail.Ledger()
	now := evidence.Now()
	unserved := func(o record.Order) bool {
		return m.IsCustomer(o.Email) && (o.To == 0 || o.Failed != "" || m.Served(rows, o.Email) == 0)
	}
	ar.rec.update(func(r *facts.Record) { so = len(r.Cancels) == 0 && !slices.ContainsFunc(r.Orders, unserved) })
	return so && !slices.ContainsFunc(rows, ledger.Attempt.Open) && facts.Healthy(ar.system.Supervisor.Events(), now-1, now) > 0
}

// await reports whether something has become so in time.
func (ar *arrivals) await(ctx context.Context, limit time.Duration, so func() bool) bool {
	for end := time.Now().Add(limit); !so(); {
		if time.Now().After(end) || ar.flooded() || !sleep.For(ctx, glance) {
			return false
		}
	}
	return true
}

func (ar *arrivals) flooded() bool {
	return ar.system.Mail.SMTP.Totals().Stored+ar.system.Mail.Resend.Totals().Stored >= mostBulk
}

// awaitResumption reports whether an order after the fault has got its emails.
func (ar *arrivals) awaitResumption(ctx context.Context) bool {
	m := ar.plan.Model
	r := ar.rec.snapshot()
	if !m.TakesOrdersAgain(r) {
		return false
	}
	later := facts.Filter(r.Orders, func(o record.Order) bool { return o.From > r.Repaired && o.Failed == "" && m.IsCustomer(o.Email) })
	limit := m.Again + max(minResumeWait, 3*m.Latency)
	return len(later) > 0 && ar.await(ctx, limit, func() bool { return m.Served(ar.system.Mail.Ledger(), later[len(later)-1].Email) != 0 })
}

// awaitStragglers waits as long as the missing emails keep coming, and reports whether all have.
func (ar *arrivals) awaitStragglers(ctx context.Context) bool {
	for left := ar.missing(); left > 0; left = ar.missing() {
		if !ar.await(ctx, stragglerWait, func() bool { return ar.missing() < left }) {
			return false
		}
	}
	return true
}
