package judge

import (
	"cmp"
	"slices"
	"time"

	"mailproof/internal/apptest/record"
)

// ages are those of an email that has failed, on the application's clock. mailproof makes an email older than
// a customer would: it opens it only after the fault, and a step of the clock overshoots the time of a retry.
type ages struct {
	waited  time.Duration // from its arrival until it was opened
	least   time.Duration // at its arrival, without any overshoot
	most    time.Duration // from its order until it was opened
	stepped bool          // the clock was moved meanwhile
}

// ordered is when the order of a copy began and ended, or when the clock made it due.
func (m *Model) ordered(r *Run, a row) (from, to int64) {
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

func (t *tally) agesOf(u use) (age ages) {
	r, first := t.record, u.rows[0]
	from, made := t.ordered(r, first)
	if tried := t.attempts(u.delivery)[0]; tried.From < first.From { // the first attempt may have made the token
		made = max(made, tried.From)
	}
	for _, a := range u.rows {
		if tries := u.tries(a.ID); len(tries) > 0 {
			at := tries[0].To
			age.waited, age.most = max(age.waited, r.passed(a.From, at)), max(age.most, r.passed(from, at))
			age.stepped = age.stepped || r.ahead(at) > r.ahead(from)
		}
	}
	age.least = r.passed(made, first.From)
	for _, s := range r.Steps { // what a step has set off may have been due at its very beginning
		if s.At > made && s.At <= first.From && slices.ContainsFunc(r.Rows, func(a row) bool { return r.ahead(a.From) == s.Ahead }) {
			age.least -= s.Ahead - r.ahead(s.At-1)
		}
	}
	return age
}

// survived returns, for each shape of a subject, the greatest age at which an email has worked.
func (r *Run) survived(uses []use) (all []record.Lifetime) {
	oldest := map[string]record.Lifetime{}
	for _, u := range uses {
		for _, a := range u.rows {
			for _, o := range u.tries(a.ID) {
				if age := r.passed(a.DotAt, o.From); worked(o) && age > oldest[u.shape].Age {
					oldest[u.shape] = record.Lifetime{Subject: u.name(), Age: age, Works: true}
				}
			}
		}
	}
	for _, l := range oldest {
		all = append(all, l)
	}
	return all
}

// lifetime is between two ages; fails is 0 if no email was seen to expire.
type lifetime struct{ works, fails time.Duration }

func (m *Model) lifetimeOf(subject string, known []record.Lifetime) (l lifetime) {
	for _, k := range known {
		switch {
		case !m.oneKind(subject, k.Subject):
		case k.Works:
			l.works = max(l.works, k.Age)
		case l.fails == 0 || k.Age < l.fails:
			l.fails = k.Age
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

// Probes lists, by age, those that decide whether mailproof's own waiting has made emails of a run fail.
func (m *Model) Probes(r *Run) (all []Probe) {
	left := slices.DeleteFunc(m.count(r).failures(), func(f failure) bool { return f.why != ageUnknown })
	for len(left) > 0 {
		subject, known := left[0].name(), left[0].lifetime.works
		var waited, least, most []Probe
		left = slices.DeleteFunc(left, func(f failure) bool {
			if !m.oneKind(subject, f.name()) {
				return false
			}
			at := func(age time.Duration, atMost bool) Probe {
				if f.stepped {
					return Probe{subject, age, min(age, f.waited, m.Within), atMost}
				}
				return Probe{subject, age, age, atMost}
			}
			margin := min(f.least/10, 10*time.Second) + 2*Since(f.last().To, f.last().From) // the probe takes time too
			waited, least, most = append(waited, at(f.waited, false)), append(least, at(f.least-margin, true)), append(most, at(f.most, false))
			return true
		})
		// Each uses up an email, so only the extremes are asked.
		own := []Probe{slices.MinFunc(most, byAge), slices.MaxFunc(most, byAge)}
		if longest := slices.MaxFunc(least, byAge); longest.Age > known {
			own = append(own, slices.MaxFunc(waited, byAge), slices.MinFunc(least, byAge), longest)
		}
		all = append(all, slices.DeleteFunc(own, func(p Probe) bool { return p.Age <= known })...)
	}
	slices.SortStableFunc(all, byAge)
	return all
}

func byAge(a, b Probe) int { return cmp.Compare(a.Age, b.Age) }

// Sample returns an unopened email for a probe, and its age now. It returns false if none is left, or if the
// run has answered the probe already.
func (m *Model) Sample(r *Run, p Probe) (a row, age time.Duration, ok bool) {
	if l := m.lifetimeOf(p.Subject, m.Lifetimes(r)); l.fails > 0 || l.works >= p.Age {
		return row{}, 0, false
	}
	for _, copies := range m.ToOpen(r, 1) {
		if a = copies[0]; m.oneKind(p.Subject, a.Subject) {
			from := a.DotAt
			if p.AtMost {
				from, _ = m.ordered(r, a)
			}
			return a, r.passed(from, r.Closed), true
		}
	}
	return row{}, 0, false
}

// Lifetimes is what the run of some probes has shown.
func (m *Model) Lifetimes(r *Run) []record.Lifetime {
	t := m.count(r)
	uses := t.uses()
	all := r.survived(uses)
	for _, u := range uses {
		if u.failed() && !u.last().Hung {
			all = append(all, record.Lifetime{Subject: u.name(), Age: t.agesOf(u).most})
		}
	}
	return all
}

// ClockMayHaveExpired reports whether an email has failed that came after an early step. A timer in memory
// ignores the steps, so the email may have been due long before the last one.
func (m *Model) ClockMayHaveExpired(r *Run) bool {
	t := m.count(r)
	return slices.ContainsFunc(t.failures(), func(f failure) bool {
		return f.why == ageUnknown && f.stepped && Since(f.rows[0].From, t.faultEnded()) < min(m.Within, RealEnd)
	})
}
