package judge

import (
	"cmp"
	"fmt"
	"slices"

	"mailproof/harness/targets/application"
	"mailproof/internal/apptest/record"
	"mailproof/reports"
)

// explanation is why no copy of an email has worked.
type explanation int

const (
	// The application is to blame.
	invalidToken explanation = iota
	expiredToken
	// mailproof may be, so it is a note.
	openedLate
	openMetFault
	// The evidence does not decide it.
	openHung
	notRecovered
	ageUnknown
)

// failure is an email of which no copy has worked, although its kind works without a fault.
type failure struct {
	use
	ages
	lifetime lifetime
	why      explanation
}

func (t *tally) failures() (all []failure) {
	uses := t.uses()
	known := slices.Concat(t.opened.lifetimes, t.record.survived(uses), t.record.Lifetimes)
	for _, u := range uses {
		if u.failed() && t.usable(u.name()) {
			f := failure{use: u, ages: t.agesOf(u), lifetime: t.lifetimeOf(u.name(), known)}
			f.why = t.explain(f)
			all = append(all, f)
		}
	}
	if all == nil {
		return nil
	}
	wrong := slices.Concat(t.checkTexts(), t.checkContent()) // an email without its link is one finding, not two
	return slices.DeleteFunc(all, func(f failure) bool {
		return slices.ContainsFunc(wrong, func(w finding) bool {
			return w.mail != nil && w.mail.Recipient == f.promise.recipient && w.mail.Name == f.name()
		})
	})
}

func (t *tally) explain(f failure) explanation {
	switch l := f.lifetime; {
	case t.metFault(f.use):
		return openMetFault
	case f.last().Hung:
		return openHung
	case !t.record.Recovered(f.opens[0].From), t.spentByFailure(f.use):
		return notRecovered
	case l.works >= f.most:
		return invalidToken
	case l.fails == 0:
		return ageUnknown
	case l.fails <= f.least && l.works >= f.waited:
		return expiredToken
	}
	return openedLate
}

// metFault reports whether the mail server has failed an email that opening this one may have caused.
func (t *tally) metFault(u use) bool {
	return slices.ContainsFunc(t.record.Rows, func(a row) bool {
		_, customer := t.promises[RecipientOf(a)]
		return a.Fault != "" && (!customer || RecipientOf(a) == u.promise.recipient) &&
			slices.ContainsFunc(u.opens, func(o record.Open) bool { return o.From <= a.From && a.From <= o.To })
	})
}

// lastBreak is when a process or a service was last broken before an instant, 0 if none was.
func (r *Run) lastBreak(before int64) (at int64) {
	for _, e := range r.Events {
		if e.At < before && Healthy([]application.Event{e}, e.At, before) == 0 {
			at = max(at, e.At)
		}
	}
	for _, c := range r.cases() {
		at = max(at, c.From)
	}
	return at
}

// Recovered reports whether an email has worked since the last break before an instant, if there was one.
func (r *Run) Recovered(before int64) bool {
	broken := r.lastBreak(before)
	return broken == 0 || slices.ContainsFunc(r.Opens, func(o record.Open) bool { return worked(o) && o.From > broken })
}

// spentByFailure reports whether the first try after a break failed in another way than the later ones. It may
// have used up a one-time link, and then met a connection that the fault had closed.
func (t *tally) spentByFailure(u use) bool {
	tries := u.tries(u.opens[0].Row)
	n := len(tries)
	return n > 2 && tries[0].Failed != tries[n-1].Failed && tries[n-2].Failed == tries[n-1].Failed &&
		t.record.lastBreak(tries[0].From) > 0 && !t.record.orderFailed(u.promise.recipient)
}

const (
	keepToken = "Commit the token before its email can be sent, and keep it where a restart does not lose it. " +
		"A retry must not replace a token that may have been sent: use the same one, or keep both valid."
	renewToken = "Start the token's lifetime when its email is sent: renew it in each attempt, or make it outlast all retries."
)

func (t *tally) checkOpens() (all []finding) {
	for _, f := range t.failures() {
		if f.why != invalidToken && f.why != expiredToken {
			continue
		}
		c := because(doesNotWork, f.said(), keepToken)
		if f.why == expiredToken {
			c = because(arrivesExpired, fmt.Sprintf("it waited at least %s to be sent, and without a fault it no longer works at that age; %s", About(f.least), f.said()), renewToken)
		} else if t.record.orderFailed(f.promise.recipient) {
			c.detail = "the order failed, but its email arrived; " + c.detail
		}
		found := t.foundIn(f.delivery, unusable, t.inCase(f.promise.recipient, c), reports.MailUnusable)
		t.addTry(found.mail, f.use)
		all = append(all, found)
	}
	return all
}

// addTry ends a timeline with the last try.
func (t *tally) addTry(m *reports.ApplicationMail, u use) {
	first := slices.IndexFunc(m.Moments, func(at reports.ApplicationMoment) bool { return at.Kind != reports.MomentEvent })
	at := m.Moments[first].Seconds + Since(u.last().To, t.attempts(u.delivery)[0].From).Seconds()
	moments := append(m.Moments, reports.ApplicationMoment{Seconds: at, Kind: reports.MomentEvent, Text: "open failed for each copy"})
	slices.SortStableFunc(moments, func(a, b reports.ApplicationMoment) int { return cmp.Compare(a.Seconds, b.Seconds) })
	m.SetMoments(moments)
}

var openDoubts = map[explanation]string{
	openHung:     "the command may hang",
	notRecovered: "the application may not have recovered from the fault",
	ageUnknown:   "it may have expired while mailproof waited, and too few emails were left to measure that (raise orders)",
}

func (t *tally) openUnclear() (string, bool) {
	for _, f := range t.failures() {
		if doubt := openDoubts[f.why]; doubt != "" {
			return fmt.Sprintf("the email of %s did not work, but %s; %s", f.promise.recipient, doubt, f.said()), true
		}
	}
	return "", false
}

func (t *tally) openNotes() (notes []string) {
	n := map[explanation]int{}
	for _, f := range t.failures() {
		n[f.why]++
	}
	if n[openedLate] > 0 {
		notes = append(notes, fmt.Sprintf("open failed for %s. That is no finding: such emails expire, and mailproof's own waiting or the size of a clock step can explain it.", Emails(n[openedLate])))
	}
	if n[openMetFault] > 0 {
		notes = append(notes, fmt.Sprintf("open failed for %s. That is no finding: opening sends another email, which met the fault.", Emails(n[openMetFault])))
	}
	return notes
}

// notOpened completes "Not tested: …".
func (m *Model) notOpened() (said []string) {
	if !m.Open {
		return []string{"whether links and codes work (set open)"}
	}
	for _, u := range m.opened.unusable {
		why := "open fails for it without a fault too"
		if o := u.last(); o.Link+o.Code == "" {
			why = "it has no link or code"
		}
		said = append(said, fmt.Sprintf("opening %q (%s)", u.name(), why))
	}
	return said
}

// Unopenable returns an error if open fails without a fault, and nothing shows that the application is to blame.
func Unopenable(l Learned) error {
	m := ModelOf(l)
	for _, r := range runsOf(l.Runs) {
		t := m.count(r.Unswept())
		blamed := len(t.checkOpens()) > 0
		failed := slices.DeleteFunc(t.uses(), func(u use) bool {
			return !u.failed() || !u.last().Hung && m.opened.usable != nil && (blamed || !m.usable(u.name()))
		})
		if len(failed) == 0 {
			continue
		}
		u := failed[max(0, slices.IndexFunc(failed, func(u use) bool { return u.last().Link != "" }))]
		return fmt.Errorf(`open failed for %s without a fault, such as %q to %s, %s after it arrived.
  %s
Either the command is wrong, or these emails do not work for so long. See %s/open.log.
If the link has a public host name, use its path: "http://127.0.0.1:$PORT/${LINK#*://*/}". For another link or code, read $MAIL_FILE`,
			Emails(len(failed)), u.name(), u.promise.recipient, About(t.agesOf(u).waited), u.said(), r.Fault)
	}
	return nil
}
