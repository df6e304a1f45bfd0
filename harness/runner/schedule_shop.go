package runner

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// DrawShopEmails is [Workload.DrawOwnMessages] for monolithd. One customer in twelve gets a reminder, and the shop
// requests, replaces and cancels emails of its own.
func (w *Workload) DrawShopEmails(r *rand.Rand) {
	delay := w.drawReminders(r)
	w.drawNotifications(func(i int, at Duration) Notification { return drawShopEmail(r, i, at, delay(at)) })
}

// drawShopEmail takes the kinds in turn, so that each schedule has all of them. A replacement or cancellation that comes
// after about delay races with the first attempt.
func drawShopEmail(r *rand.Rand, i int, at, delay Duration) Notification {
	n := Notification{Key: fmt.Sprintf("shop-%d.%08x", i+1, r.Uint32()), To: fmt.Sprintf("user%04d@customers.test", i+1), At: at, SQL: true, Urgent: i%3 == 0}
	if r.IntN(4) == 0 {
		n.Attachment = 1 + r.IntN(40<<10)
	}
	soon := DrawEarly(r, 100*time.Millisecond)
	later := Replacement{SendAfter: delay}
	switch i % 10 {
	case 0:
		n.SQL = false
		n.Then = []Step{{Do: Mistake}, {After: soon, Do: ConfirmElsewhere}, {Do: Ask}}
	case 1:
		n.Open = delay
		n.Then = []Step{{After: soon, Do: ConfirmElsewhere}}
	case 2:
		n.Transaction = Transaction{Open: soon, Rollback: true}
		n.Then = [][]Step{nil, {{Do: Confirm}}, {{Do: Replace}}}[i/10%3]
	case 3: // moved, and moved back
		n.SendAfter = delay
		n.Then = []Step{{After: soon, Do: Replace, SendAfter: 3 * delay}, {Do: Replace, Replacement: later}, {Do: Confirm}}
	case 4: // the old time passes in the open transaction
		n.SendAfter = delay / 2
		n.Then = []Step{{Do: Replace, Replacement: later, Open: delay * 3 / 4, Rollback: r.IntN(2) == 0}}
	case 5:
		n.SQL = r.IntN(2) == 0
		n.SendAfter = delay
		n.Then = []Step{{After: delay - soon, Do: Replace}, {Do: Ask}}
	case 6:
		n.Then = []Step{{After: soon, Do: Cancel}, {Do: Replace}, {After: delay / 2, Do: Cancel}, {Do: Ask}}
	case 7:
		n.SendAfter = delay / 2
		n.Then = []Step{{Do: Cancel, Open: delay * 3 / 4, Rollback: r.IntN(2) == 0}, {Do: Ask}}
	case 8:
		n.SQL = r.IntN(2) == 0
		n.Overtaken = true
	default:
		n.Then = []Step{{After: soon, Do: Replace}, {Do: Confirm}}
	}
	return n
}

// usesSQL reports a call of an SQL function.
func (w Workload) usesSQL(monolith bool) bool {
	return slices.ContainsFunc(w.Notifications, func(n Notification) bool {
		return n.SQL || n.has(Replace) || (monolith && n.has(ConfirmElsewhere))
	})
}

// targetProblem returns what the notification needs that the schedule's system does not have.
func (n Notification) targetProblem(monolith bool) error {
	switch {
	case monolith && (n.SMS || n.Kafka || n.has(SendAgain)):
		return fmt.Errorf("a schedule of monolithd has no sms, kafka or %s", SendAgain)
	case !monolith && (n.SQL || n.has(Replace)):
		return errors.New(`sql and replace need "monolith": the pipeline has no SQL functions`)
	}
	return nil
}
