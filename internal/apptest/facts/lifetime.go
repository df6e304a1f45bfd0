package facts

import (
	"slices"
	"time"

	"mailproof/harness/targets/application"
	"mailproof/internal/apptest/record"
)

// Ages are those of an email that has failed, on the application's clock. mailproof makes an email older than
// a customer would: it opens it only after the fault, and a step of the clock overshoots the time of a retry.
type Ages struct {
	Waited  time.Duration // from its arrival until it was opened
	MinAge  time.Duration // at its arrival, without any overshoot
	MaxAge  time.Duration // from its order until it was opened
	Stepped bool          // the clock was moved meanwhile
}

// orderedAt is when the order of a copy began and ended, or when the clock made it due.
func (m *Model) orderedAt(r *Record, a Attempt) (from, to int64) {
	from, to = r.Began, r.Ordered
	if own := r.ordersUntil(RecipientOf(a), a.From); own != nil {
		from, to = own[0].From, own[len(own)-1].To
	}
	for _, s := range r.Steps {
		if s.Ahead <= m.Delay && s.At < a.From {
			from, to = s.At, s.At
		}
	}
	return from, min(to, a.From)
}

func (r *Run) AgesOf(u Use) (age Ages) {
	first := u.AllCopies[0]
	from, made := r.orderedAt(r.Record, first)
	if tried := r.AttemptsOf(u.Delivery)[0]; tried.From < first.From { // the first attempt may have made the token
		made = max(made, tried.From)
	}
	for _, a := range u.AllCopies {
		if tries := u.Tries(a.ID); len(tries) > 0 {
			at := tries[0].To
			age.Waited, age.MaxAge = max(age.Waited, r.Elapsed(a.From, at)), max(age.MaxAge, r.Elapsed(from, at))
			age.Stepped = age.Stepped || r.ClockAhead(at) > r.ClockAhead(from)
		}
	}
	age.MinAge = r.Elapsed(made, first.From)
	for _, s := range r.Steps { // what a step has set off may have been due at its very beginning
		if s.At > made && s.At <= first.From && slices.ContainsFunc(r.Rows, func(a Attempt) bool { return r.ClockAhead(a.From) == s.Ahead }) {
			age.MinAge -= s.Ahead - r.ClockAhead(s.At-1)
		}
	}
	return age
}

// Survived returns, for each shape of a subject, the greatest age at which an email has worked.
func (r *Record) Survived(uses []Use) (all []record.Lifetime) {
	oldest := map[string]record.Lifetime{}
	for _, u := range uses {
		for _, a := range u.AllCopies {
			for _, o := range u.Tries(a.ID) {
				if age := r.Elapsed(a.DotAt, o.From); worked(o) && age > oldest[u.Shape].Age {
					oldest[u.Shape] = record.Lifetime{Subject: u.Name(), Age: age, Works: true}
				}
			}
		}
	}
	for _, l := range oldest {
		all = append(all, l)
	}
	return all
}

// Lifetime is between two ages; fails is 0 if no email was seen to expire.
type Lifetime struct{ Works, Fails time.Duration }

func (m *Model) LifetimeOf(subject string, known []record.Lifetime) (l Lifetime) {
	for _, k := range known {
		switch {
		case !m.OneKind(subject, k.Subject):
		case k.Works:
			l.Works = max(l.Works, k.Age)
		case l.Fails == 0 || k.Age < l.Fails:
			l.Fails = k.Age
		}
	}
	return l
}

// Probe asks whether a kind of email still works at some age, when nothing is broken.
type Probe struct {
	Subject string
	// Real is the part of Age that must pass in real time: an expiry may not follow the moved clock.
	Age, Real time.Duration
	// AtMost is true if the email must be no older than Age, false if no younger.
	AtMost bool
}

// Sample returns an unopened email for a probe, and its age now. It returns false if none is left, or if the
// run has answered the probe already.
func (m *Model) Sample(r *Record, p Probe) (a Attempt, age time.Duration, ok bool) {
	if l := m.LifetimeOf(p.Subject, m.MeasuredLifetimes(r)); l.Fails > 0 || l.Works >= p.Age {
		return Attempt{}, 0, false
	}
	for _, copies := range m.ToOpen(r, 1) {
		if a = copies[0]; m.OneKind(p.Subject, a.Subject) {
			from := a.DotAt
			if p.AtMost {
				from, _ = m.orderedAt(r, a)
			}
			return a, r.Elapsed(from, r.Closed), true
		}
	}
	return Attempt{}, 0, false
}

// MeasuredLifetimes is what the run of some probes has shown.
func (m *Model) MeasuredLifetimes(rec *Record) []record.Lifetime {
	r := m.Read(rec)
	uses := r.Uses()
	all := r.Survived(uses)
	for _, u := range uses {
		if u.Failed() && !u.Last().Hung {
			all = append(all, record.Lifetime{Subject: u.Name(), Age: r.AgesOf(u).MaxAge})
		}
	}
	return all
}

// LastBreak is when a process or a service was last broken before an instant, 0 if none was.
func (r *Record) LastBreak(before int64) (at int64) {
	for _, e := range r.Events {
		if e.At < before && Healthy([]application.Event{e}, e.At, before) == 0 {
			at = max(at, e.At)
		}
	}
	for _, c := range r.injectedCases() {
		at = max(at, c.From)
	}
	return at
}

// Recovered reports whether an email has worked since the last break before an instant, if there was one.
func (r *Record) Recovered(before int64) bool {
	broken := r.LastBreak(before)
	return broken == 0 || slices.ContainsFunc(r.Opens, func(o record.Open) bool { return worked(o) && o.From > broken })
}
