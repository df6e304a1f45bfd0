package runner

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/overdue"
	"mailproof/harness/verify"
)

const (
	// NoHang names the finding of a [timeout].
	NoHang = "no-hang"
	// minCustomers must book in the first half of a wait for the next send. With fewer, it may be chance that none of
	// their emails reached the chosen process.
	minCustomers = 10
)

// timeout is a step that timed out while it waited for the system: see package overdue.
type timeout struct {
	From    int64           `json:"from"`
	To      int64           `json:"to"`
	Awaited overdue.Awaited `json:"awaited"`
	// Fault is the one whose step it was; nil for a step of the runner.
	Fault *evidence.Fault `json:"fault,omitempty"`
	Text  string          `json:"text"`
}

// noteTimeout records the first wait for the system that has timed out in err, if there is one.
func (x *variantRun) noteTimeout(err error, fault *evidence.Fault) {
	missed := overdue.In(err)
	if missed == nil {
		return
	}
	step := "the harness"
	if fault != nil {
		step = "fault " + fault.Name
	}
	what, _, _ := strings.Cut(missed.Error(), "\n")
	what = strings.NewReplacer(": "+context.DeadlineExceeded.Error(), "", ": "+context.Canceled.Error(), "").Replace(what)
	waited := missed.To.Sub(missed.From)
	to := x.clock() - int64(time.Since(missed.To))
	x.findings.Timeouts = append(x.findings.Timeouts, timeout{
		From: to - int64(waited), To: to, Awaited: missed.Awaited, Fault: fault,
		Text: fmt.Sprintf("%s (%s waited %.0f s)", what, step, waited.Seconds()),
	})
}

// addStallAtStop adds that stall to the readings, if a step timed out after the history had ended.
func (o *Findings) addStallAtStop(h *evidence.History) {
	timedOutLater := slices.ContainsFunc(o.Timeouts, func(t timeout) bool { return t.To > h.End })
	if timedOutLater && len(h.Machine) > 0 && o.StallAtStop >= verify.LeastStall.Seconds() {
		h.Machine = append(h.Machine, evidence.Machine{At: h.End, Seconds: o.StallAtStop, Cores: h.Machine[0].Cores, Stall: o.StallAtStop})
	}
}

// judgeTimeouts puts a process that did not respond first, because that also keeps other steps waiting for emails.
func judgeTimeouts(e *verify.Evidence, all []timeout) []verify.Finding {
	var causes, others []verify.Finding
	for _, t := range all {
		if t.Awaited == overdue.Response {
			causes = append(causes, t.judge(e, all))
		} else {
			others = append(others, t.judge(e, all))
		}
	}
	return append(causes, others...)
}

// judge treats the timeout as a missed time limit, unless the scenario itself can be its cause.
func (t timeout) judge(e *verify.Evidence, all []timeout) verify.Finding {
	if cause := t.causeInScenario(e, all); cause != "" {
		return verify.Finding{Invariant: NoHang, Verdict: verify.Invalid, Text: t.Text + "; " + cause}
	}
	// The history ends before the system is stopped. Its last readings of the machine stand for that time.
	unmeasured := max(0, t.To-e.End)
	return verify.Missed(e.History, verify.Finding{Invariant: NoHang, Text: t.Text}, t.From-unmeasured, t.To-unmeasured)
}

// causeInScenario says why a correct system may have kept the step waiting; "" means that nothing explains it.
func (t timeout) causeInScenario(e *verify.Evidence, all []timeout) string {
	for _, f := range e.Faults {
		hasBegun := f.End > f.Start && f.Start < t.To
		if !hasBegun || t.isOf(f) {
			continue
		}
		if f.End > t.From && t.isHeldUpBy(f) {
			return fmt.Sprintf("fault %s was in place meanwhile", f.Name)
		}
		hasFailed := f.Unfinished || f.Outcome == evidence.Indeterminate
		metHang := slices.ContainsFunc(all, func(other timeout) bool { return other.isOf(f) })
		mayLast := t.isHeldUpBy(f) || e.Ending.LeftBroken
		if hasFailed && mayLast && !metHang {
			return fmt.Sprintf("fault %s may not have repaired what it broke", f.Name)
		}
	}
	if t.Awaited == overdue.NextSend && customersIn(e, t.From, t.From+(t.To-t.From)/2) < minCustomers {
		return "too few customers booked meanwhile: the customers must still be booking when the fault is due"
	}
	return ""
}

func (t timeout) isOf(f evidence.Fault) bool {
	return t.Fault != nil && t.Fault.Name == f.Name && t.Fault.Start == f.Start
}

// isHeldUpBy reports whether a fault takes away something that the system needs for what was awaited.
func (t timeout) isHeldUpBy(f evidence.Fault) bool {
	breaksServers := f.Breaks(evidence.Postgres) || f.Breaks(evidence.RabbitMQ) || f.Breaks(evidence.Kafka)
	if breaksServers || f.Effect == evidence.Paused {
		return true
	}
	holdsEmails := f.Breaks(evidence.MailServer) && f.Effect != evidence.AnswerLost
	return holdsEmails && t.Awaited != overdue.Response
}

// customersIn counts those who wanted to confirm a booking in [from, to], and did not cancel it.
func customersIn(e *verify.Evidence, from, to int64) (n int) {
	confirms := func(o *evidence.Op) bool { return o.Name == "confirm" && o.Intended >= from && o.Intended <= to }
	for _, m := range e.Mails.All {
		if slices.ContainsFunc(m.Ops, confirms) && !m.MayBeCancelled() {
			n++
		}
	}
	return n
}
