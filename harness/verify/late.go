package verify

import (
	"fmt"
	"time"

	"mailproof/harness/evidence"
)

// lateShare is the share of all cores' time from which the machine counts as late.
// Beside a test suite that used 40 % retries came 2.7 s late.
const lateShare = 0.25

// fullShare is the run's own share of all CPU time from which a finding mentions it.
const fullShare = 0.85

// crowdedShare is the share of all cores' time from which variants are in each other's way. It is
// low because a reading is the mean of two seconds, and a deadline may be shorter.
const crowdedShare = 0.5

// leastCores is what the time limits were chosen for.
const leastCores = 2

// lateBefore is how long a busy machine delays what comes after: work waits in queues.
const lateBefore = 20 * time.Second

// ParamFormat is the parameter of a history that names its format. Formats 1 and 2 do not have it.
const ParamFormat = "format"

// Before3 reports a history of format 1 or 2. It is held to the limits of its own release.
func (e *Evidence) Before3() bool { return e.Meta.Params[ParamFormat] == "" }

// MissedLimit returns the verdict for a time limit that began at from and was still missed at
// to. The verdict is fail, or invalid if the machine cannot decide: other programs kept it busy,
// other variants of the run filled it, or it has only one core. That is measured over [from, to],
// and over the last [lateBefore]. why is the measured figure, and must be part of the finding.
//
// Use it for time limits only, because a busy machine excuses no loss and no duplicate. The
// variant's own CPU time excuses nothing, so a system that wastes it fails.
func MissedLimit(h *evidence.History, from, to int64) (v Verdict, why string) {
	own, during, ok := cpuShares(h, from, to)
	_, before, _ := cpuShares(h, to-int64(lateBefore), to)
	beside, busiest := crowd(h, from, to)
	switch others := max(during, before); {
	case ok && others >= lateShare:
		return Invalid, fmt.Sprintf("; the machine was late: other programs used %.0f %% of its CPU time meanwhile", 100*others)
	case busiest >= crowdedShare:
		return Invalid, fmt.Sprintf("; the machine was full: %d more variants or schedules ran, and up to %.0f %% of its CPU time was used", beside, 100*min(busiest, 1))
	case len(h.Machine) > 0 && h.Machine[0].Cores < leastCores:
		return Invalid, fmt.Sprintf("; the run could use only one core, and the time limits are made for %d", leastCores)
	case own >= fullShare:
		return Fail, fmt.Sprintf("; the run itself used %.0f %% of the CPU time: the system needs too much of it, or this machine is too slow", 100*own)
	}
	return Fail, ""
}

// crowd returns the most other variants that ran in [from, to] or in the [lateBefore] before it,
// and the highest share of all cores' time that was used while any did.
func crowd(h *evidence.History, from, to int64) (beside int, busiest float64) {
	for _, m := range h.Machine {
		if m.Beside > 0 && m.At >= from-int64(lateBefore) && m.At-int64(m.Seconds*1e9) <= to {
			beside, busiest = max(beside, m.Beside), max(busiest, (m.Own+m.Others)/(m.Seconds*float64(m.Cores)))
		}
	}
	return beside, busiest
}

// cpuShares returns the shares of all cores' time that the run and programs outside it
// used; ok is false if less than half of the time was measured.
func cpuShares(h *evidence.History, from, to int64) (run, outside float64, ok bool) {
	var own, others, all, covered float64
	for _, m := range h.Machine {
		length := m.Seconds * 1e9
		overlap := float64(min(to, m.At)) - max(float64(from), float64(m.At)-length)
		if overlap <= 0 {
			continue
		}
		covered += overlap
		all += float64(m.Cores) * overlap
		own += m.Own * 1e9 * overlap / length
		others += m.Others * 1e9 * overlap / length
	}
	if covered < float64(to-from)/2 || all == 0 {
		return 0, 0, false
	}
	return own / all, others / all, true
}

// missed reports a time limit that was missed: see [MissedLimit].
func (r *report) missed(e *Evidence, from, to int64, key, format string, args ...any) {
	v, why := MissedLimit(e.History, from, to)
	r.out.Findings = append(r.out.Findings, Finding{Invariant: r.rule.name, Verdict: v, Key: key, Text: fmt.Sprintf(format, args...) + why, Limit: true})
}

// timedOut returns a claim of the email that lasted until the sender's time limit, although no fault touched it.
func (e *Evidence) timedOut(m *Mail) (claim, bool) {
	for _, c := range e.claims(m) {
		if c.settled != nil && c.next != stSent && e.reachedLimit(c) && e.failureCause(m, c) == "" {
			return c, true
		}
	}
	return claim{}, false
}

func (e *Evidence) reachedLimit(c claim) bool {
	return c.end-e.requested(c)+sameInstant >= e.sendLimit()
}

// breachUnlessSlow reports that the system acted as if it did not know the outcome of attempt a. That
// is a missed time limit if the evidence has a cause which only came later than the system should need:
// a kill before any outcome was committed, or the end of the sender's wait for a reply. In every other
// case it fails on every machine.
func (r *report) breachUnlessSlow(e *Evidence, m *Mail, a *evidence.Attempt, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if limit, cause := e.lateCause(m, a); cause != "" {
		r.missed(e, limit.From, limit.To, m.Key, "%s; %s", text, cause)
		return
	}
	r.breach(m.Key, "%s%s", text, e.stoppedDuring(m, a))
}

// tooBusyToJudge reports that [report.breachUnlessSlow] would not fail the system for attempt a.
func (e *Evidence) tooBusyToJudge(m *Mail, a *evidence.Attempt) bool {
	limit, cause := e.lateCause(m, a)
	if cause == "" {
		return false
	}
	v, _ := MissedLimit(e.History, limit.From, limit.To)
	return v != Fail
}

// lateCause says why the outcome of attempt a was not recorded, and how long the system had for it; "" means no cause.
func (e *Evidence) lateCause(m *Mail, a *evidence.Attempt) (limit evidence.Span, cause string) {
	c := ownClaim(e.claims(m), a)
	if c == nil || c.next == stSent || a.DotAt == 0 {
		return evidence.Span{}, ""
	}
	if name, at := e.crash(a, a.To, min(c.end, c.At+e.Meta.Lease.Nanoseconds())); name != "" {
		after := time.Duration(at - a.To).Round(time.Millisecond)
		return evidence.Span{From: a.To, To: at}, fmt.Sprintf("%s was killed %s after it, and had not recorded it yet", name, after)
	}
	// The sender waits from when it wrote the dot, and a busy mail server reads that later.
	// The outcome may be committed long after the attempt's end, which adds nothing to the wait.
	gaveUp := c.end
	if gaveUp > a.To+int64(dotTolerance) {
		gaveUp = a.To
	}
	waited := gaveUp - e.requested(*c) + sameInstant
	if c.settled != nil && c.next != stSending && waited >= max(e.sendLimit(), e.replyDeadline.Nanoseconds()) {
		return evidence.Span{From: c.At, To: c.end}, "the sender's time for the attempt was over"
	}
	return evidence.Span{}, ""
}

// AfterTimeouts turns each failure of an email whose attempt timed out into a missed time limit.
// It is for checks that count attempts: a timeout adds one, or uses one up. It is not for checks
// of what a customer received.
func (e *Evidence) AfterTimeouts(findings []Finding) {
	for i := range findings {
		f := &findings[i]
		if m := e.Mails[f.Key]; m != nil && f.Verdict == Fail && !f.Limit {
			if c, ok := e.timedOut(m); ok {
				v, why := MissedLimit(e.History, c.At, c.end)
				f.Verdict, f.Text, f.Limit = v, f.Text+"; an attempt of it timed out"+why, true
			}
		}
	}
}
