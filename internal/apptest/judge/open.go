package judge

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"mailproof/internal/apptest/facts"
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
	facts.Use
	facts.Ages
	lifetime facts.Lifetime
	why      explanation
}

func failures(r *facts.Run) (all []failure) {
	uses := r.Uses()
	known := slices.Concat(r.Opened.Lifetimes, r.Survived(uses), r.Lifetimes)
	for _, u := range uses {
		if u.Failed() && r.IsUsable(u.Name()) {
			f := failure{Use: u, Ages: r.AgesOf(u), lifetime: r.LifetimeOf(u.Name(), known)}
			f.why = explain(r, f)
			all = append(all, f)
		}
	}
	if all == nil {
		return nil
	}
	wrong := slices.Concat(checkTexts(r), checkContent(r)) // an email without its link is one finding, not two
	return slices.DeleteFunc(all, func(f failure) bool {
		return slices.ContainsFunc(wrong, func(w finding) bool {
			return w.mail != nil && w.mail.Recipient == f.Promise.Recipient && w.mail.Name == f.Name()
		})
	})
}

func explain(r *facts.Run, f failure) explanation {
	switch l := f.lifetime; {
	case metFault(r, f.Use):
		return openMetFault
	case f.Last().Hung:
		return openHung
	case !r.Recovered(f.Opens[0].From), spentByFailure(r, f.Use):
		return notRecovered
	case l.Works >= f.MaxAge:
		return invalidToken
	case l.Fails == 0:
		return ageUnknown
	case l.Fails <= f.MinAge && l.Works >= f.Waited:
		return expiredToken
	}
	return openedLate
}

// metFault reports whether the mail server has failed an email that opening this one may have caused.
func metFault(r *facts.Run, u facts.Use) bool {
	return slices.ContainsFunc(r.Rows, func(a facts.Attempt) bool {
		_, customer := r.Promises[facts.RecipientOf(a)]
		return a.Fault != "" && (!customer || facts.RecipientOf(a) == u.Promise.Recipient) &&
			slices.ContainsFunc(u.Opens, func(o record.Open) bool { return o.From <= a.From && a.From <= o.To })
	})
}

// spentByFailure reports whether the first try after a break failed in another way than the later ones. It may
// have used up a one-time link, and then met a connection that the fault had closed.
func spentByFailure(r *facts.Run, u facts.Use) bool {
	tries := u.Tries(u.Opens[0].Row)
	n := len(tries)
	return n > 2 && tries[0].Failed != tries[n-1].Failed && tries[n-2].Failed == tries[n-1].Failed &&
		r.LastBreak(tries[0].From) > 0 && !r.OrderFailed(u.Promise.Recipient)
}

const (
	keepToken = "Commit the token before its email can be sent, and keep it where a restart does not lose it. " +
		"A retry must not replace a token that may have been sent: use the same one, or keep both valid."
	renewToken = "Start the token's lifetime when its email is sent: renew it in each attempt, or make it outlast all retries."
)

func checkOpens(r *facts.Run) (all []finding) {
	for _, f := range failures(r) {
		if f.why != invalidToken && f.why != expiredToken {
			continue
		}
		c := because(doesNotWork, lastTry(f.Use), keepToken)
		if f.why == expiredToken {
			c = because(arrivesExpired, fmt.Sprintf("it waited at least %s to be sent, and without a fault it no longer works at that age; %s", About(f.MinAge), lastTry(f.Use)), renewToken)
		} else if r.OrderFailed(f.Promise.Recipient) {
			c.detail = "the order failed, but its email arrived; " + c.detail
		}
		found := findingIn(r, f.Delivery, unusable, inCase(r, f.Promise.Recipient, c), reports.MailUnusable)
		addTry(r, found.mail, f.Use)
		all = append(all, found)
	}
	return all
}

// addTry ends a timeline with the last try.
func addTry(r *facts.Run, m *reports.ApplicationMail, u facts.Use) {
	first := slices.IndexFunc(m.Moments, func(at reports.ApplicationMoment) bool { return at.Kind != reports.MomentEvent })
	at := m.Moments[first].Seconds + facts.Since(u.Last().To, r.AttemptsOf(u.Delivery)[0].From).Seconds()
	moments := append(m.Moments, reports.ApplicationMoment{Seconds: at, Kind: reports.MomentEvent, Text: "open failed for each copy"})
	slices.SortStableFunc(moments, func(a, b reports.ApplicationMoment) int { return cmp.Compare(a.Seconds, b.Seconds) })
	m.SetMoments(moments)
}

var openDoubts = map[explanation]string{
	openHung:     "the command may hang",
	notRecovered: "the application may not have recovered from the fault",
	ageUnknown:   "it may have expired while mailproof waited, and too few emails were left to measure that (raise orders)",
}

func (j *judgement) openUnclear() (string, bool) {
	for _, f := range failures(j.Run) {
		if doubt := openDoubts[f.why]; doubt != "" {
			return fmt.Sprintf("the email of %s did not work, but %s; %s", f.Promise.Recipient, doubt, lastTry(f.Use)), true
		}
	}
	return "", false
}

func openNotes(r *facts.Run) (notes []string) {
	n := map[explanation]int{}
	for _, f := range failures(r) {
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
func notOpened(m *facts.Model) (text []string) {
	if !m.Open {
		return []string{"whether links and codes work (set open)"}
	}
	for _, u := range m.Opened.Unusable {
		why := "open fails for it without a fault too"
		if o := u.Last(); o.Link+o.Code == "" {
			why = "it has no link or code"
		}
		text = append(text, fmt.Sprintf("opening %q (%s)", u.Name(), why))
	}
	return text
}

// Unopenable returns an error if open fails without a fault, and nothing shows that the application is to blame.
func Unopenable(l Learned) error {
	m := facts.ModelOf(l)
	for _, rec := range facts.RecordsOf(l.Runs) {
		r := m.Read(rec.Unswept())
		blamed := len(checkOpens(r)) > 0
		failed := slices.DeleteFunc(r.Uses(), func(u facts.Use) bool {
			return !u.Failed() || !u.Last().Hung && m.Opened.Usable != nil && (blamed || !m.IsUsable(u.Name()))
		})
		if len(failed) == 0 {
			continue
		}
		u := failed[max(0, slices.IndexFunc(failed, func(u facts.Use) bool { return u.Last().Link != "" }))]
		return fmt.Errorf(`open failed for %s without a fault, such as %q to %s, %s after it arrived.
  %s
Either the command is wrong, or these emails do not work for so long. See %s/open.log.
If the link has a public host name, use its path: "http://127.0.0.1:$PORT/${LINK#*://*/}". For another link or code, read $MAIL_FILE`,
			Emails(len(failed)), u.Name(), u.Promise.Recipient, About(r.AgesOf(u).Waited), lastTry(u), r.Fault)
	}
	return nil
}

// lastTry is the last try in a few words.
func lastTry(u facts.Use) string {
	o := u.Last()
	return fmt.Sprintf("open with LINK=%q CODE=%q: %s", o.Link, o.Code, o.Failed)
}

// Probes lists, by age, those that decide whether mailproof's own waiting has made emails of a run fail.
func Probes(m *facts.Model, r *facts.Record) (all []facts.Probe) {
	left := slices.DeleteFunc(failures(m.Read(r)), func(f failure) bool { return f.why != ageUnknown })
	for len(left) > 0 {
		subject, known := left[0].Name(), left[0].lifetime.Works
		var waited, least, most []facts.Probe
		left = slices.DeleteFunc(left, func(f failure) bool {
			if !m.OneKind(subject, f.Name()) {
				return false
			}
			at := func(age time.Duration, atMost bool) facts.Probe {
				if f.Stepped {
					return facts.Probe{Subject: subject, Age: age, Real: min(age, f.Waited, m.Within), AtMost: atMost}
				}
				return facts.Probe{Subject: subject, Age: age, Real: age, AtMost: atMost}
			}
			margin := min(f.MinAge/10, 10*time.Second) + 2*facts.Since(f.Last().To, f.Last().From) // the probe takes time too
			waited, least, most = append(waited, at(f.Waited, false)), append(least, at(f.MinAge-margin, true)), append(most, at(f.MaxAge, false))
			return true
		})
		// Each uses up an email, so only the extremes are asked.
		own := []facts.Probe{slices.MinFunc(most, byAge), slices.MaxFunc(most, byAge)}
		if longest := slices.MaxFunc(least, byAge); longest.Age > known {
			own = append(own, slices.MaxFunc(waited, byAge), slices.MinFunc(least, byAge), longest)
		}
		all = append(all, slices.DeleteFunc(own, func(p facts.Probe) bool { return p.Age <= known })...)
	}
	slices.SortStableFunc(all, byAge)
	return all
}

func byAge(a, b facts.Probe) int { return cmp.Compare(a.Age, b.Age) }

// ClockMayHaveExpired reports whether an email has failed that came after an early step. A timer in memory
// ignores the steps, so the email may have been due long before the last one.
func ClockMayHaveExpired(m *facts.Model, rec *facts.Record) bool {
	r := m.Read(rec)
	return slices.ContainsFunc(failures(r), func(f failure) bool {
		return f.why == ageUnknown && f.Stepped && facts.Since(f.AllCopies[0].From, r.FaultEnded()) < min(m.Within, facts.RealEnd)
	})
}
