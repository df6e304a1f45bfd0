package judge

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"mailproof/apptest/facts"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
)

// failure is an email of which no copy has worked, although its kind works without a fault.
type failure struct {
	facts.Use
	facts.Ages
	lifetime facts.Lifetime
	// renewed is true if another email of its kind has waited beyond the lifetime, and worked. A step of the clock
	// may then have come between the renewal of this one's token and its attempt.
	renewed bool
	why     string // the name of its exemption, "" if the application is to blame
}

// young reports whether an email of this age has worked.
func (f failure) young() bool { return f.lifetime.Works >= f.MaxAge }

// mailproof may be to blame for the first two, so they are notes. The others leave the run undecided.
const (
	openedLate   = "opened-late"
	openMetFault = "open-met-fault"
	openHung     = "open-hung"
	notRecovered = "not-recovered"
	ageUnknown   = "age-unknown"
)

var openExemptions = exemptions[failure]{
	{openMetFault, func(r *facts.Run, f failure) bool { return metFault(r, f.Use) }},
	{openHung, func(_ *facts.Run, f failure) bool { return f.Hung() }},
	{notRecovered, func(r *facts.Run, f failure) bool {
		recovered := r.Recovered(r.LastBreak(f.Opens[0].From)) || r.OpensAgain(f.Opens[0].From)
		return !recovered || spentByFailure(r, f.Use)
	}},
	{ageUnknown, func(_ *facts.Run, f failure) bool { return !f.young() && f.lifetime.Fails == 0 }},
	{openedLate, func(_ *facts.Run, f failure) bool {
		expiredInQueue := f.lifetime.Fails <= f.MinAge && f.lifetime.Works >= f.Waited
		return !f.young() && (!expiredInQueue || f.renewed)
	}},
}

func failures(r *facts.Run) (all []failure) {
	uses := facts.Uses(r)
	known := slices.Concat(r.Opened.Lifetimes, facts.Survived(r.Record, uses), r.Lifetimes)
	for _, u := range uses {
		if u.Failed() && r.Opened.IsUsable(u.Name()) {
			f := failure{Use: u, Ages: facts.AgesOf(r, u), lifetime: r.Opened.LifetimeOf(u.Name(), known)}
			f.renewed = f.Stepped && slices.ContainsFunc(uses, func(other facts.Use) bool {
				works := len(other.Opens) > 0 && !other.Failed()
				return works && r.Opened.OneKind(u.Name(), other.Name()) && facts.AgesOf(r, other).MinAge >= f.lifetime.Fails
			})
			f.why = openExemptions.find(r, f)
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

// metFault reports whether the mail server has failed an email that opening this one may have caused.
func metFault(r *facts.Run, u facts.Use) bool {
	return slices.ContainsFunc(r.Attempts, func(a facts.Attempt) bool {
		_, customer := r.Promises[facts.RecipientOf(a)]
		ofAnother := customer && facts.RecipientOf(a) != u.Promise.Recipient
		during := func(o record.Open) bool { return o.From <= a.From && a.From <= o.To }
		return a.Fault != "" && !ofAnother && slices.ContainsFunc(u.Opens, during)
	})
}

// spentByFailure reports whether the first try after a break failed in another way than the later ones. It may
// have used up a one-time link, and then met a connection that the fault had closed.
func spentByFailure(r *facts.Run, u facts.Use) bool {
	tries := u.Tries(u.Opens[0].Row)
	n := len(tries)
	firstDiffers := n > 2 && tries[0].Failed != tries[n-1].Failed && tries[n-2].Failed == tries[n-1].Failed
	return firstDiffers && r.LastBreak(tries[0].From) > 0 && !r.OrderFailed(u.Promise.Recipient)
}

func checkOpens(r *facts.Run) []finding {
	return openExemptions.findings(r, failures(r), func(f failure) finding {
		c := because(doesNotWork, lastTry(f.Use))
		if !f.young() {
			c = because(arrivesExpired, fmt.Sprintf("it waited at least %s to be sent, and without a fault it no longer works at that age; %s", About(f.MinAge), lastTry(f.Use)))
		} else if r.OrderFailed(f.Promise.Recipient) {
			c.detail = "the order failed, but its email arrived; " + c.detail
		}
		found := findingIn(r, f.Delivery, unusable, inCase(r, f.Promise.Recipient, c), result.MailUnusable)
		addTry(r, found.mail, f.Use)
		return found
	})
}

// addTry ends a timeline with the last try.
func addTry(r *facts.Run, m *result.Mail, u facts.Use) {
	first := slices.IndexFunc(m.Moments, func(at result.Moment) bool { return at.Kind != result.MomentEvent })
	at := m.Moments[first].Seconds + facts.Since(u.Last().To, r.AttemptsOf(u.Delivery)[0].From).Seconds()
	text := either(u.BeforeRepeat, "open failed, before the order was sent again", "open failed for each copy")
	moments := append(m.Moments, result.Moment{Seconds: at, Kind: result.MomentEvent, Text: text})
	slices.SortStableFunc(moments, func(a, b result.Moment) int { return cmp.Compare(a.Seconds, b.Seconds) })
	m.SetMoments(moments)
}

var openDoubts = map[string]string{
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
	n := map[string]int{}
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
		return []string{"whether links and codes work (mailproof.yaml has no \"open\" command)"}
	}
	for _, u := range m.Opened.Unusable {
		why := "open fails for it without a fault too"
		if o := u.Last(); o.Link+o.Code == "" {
			why = "it has no link or code"
		}
		text = append(text, fmt.Sprintf("opening %q (%s)", u.Name(), why))
	}
	for _, subject := range m.Opened.Unproven {
		text = append(text, fmt.Sprintf("whether the link or code of %q works (open also succeeds with a wrong one)", subject))
	}
	return text
}

// Unopenable returns an error if open fails without a fault, and nothing shows that the application is to blame.
func Unopenable(l Learned) error {
	m := facts.ModelOf(l)
	for _, rec := range facts.RecordsOf(l.Runs) {
		r := m.Read(rec.Unswept())
		blamed := sum(checkOpens(r), of(unusable)) > 0
		failed := facts.Filter(facts.Uses(r), func(u facts.Use) bool {
			explained := m.Opened.Usable != nil && (blamed || !m.Opened.IsUsable(u.Name()))
			return u.Hung() || u.Failed() && !explained
		})
		if len(failed) == 0 {
			continue
		}
		u := failed[max(0, slices.IndexFunc(failed, func(u facts.Use) bool { return u.Last().Link != "" }))]
		return fmt.Errorf(`open failed for %s without a fault, such as %q to %s, %s after it arrived.
  %s
Either the command is wrong, or these emails do not work for so long. See %s/open.log.
If the link has a public host name, use its path: "http://127.0.0.1:$PORT/${LINK#*://*/}". For another link or code, read $MAIL_FILE`,
			Emails(len(failed)), u.Name(), u.Promise.Recipient, About(facts.AgesOf(r, u).Waited), lastTry(u), r.Fault)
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
		var waited, youngest, oldest []facts.Probe
		left = slices.DeleteFunc(left, func(f failure) bool {
			if !m.Opened.OneKind(subject, f.Name()) {
				return false
			}
			at := func(age time.Duration, atMost bool) facts.Probe {
				if f.Stepped {
					return facts.Probe{Subject: subject, Age: age, Real: min(age, f.Waited, m.Within), AtMost: atMost}
				}
				return facts.Probe{Subject: subject, Age: age, Real: age, AtMost: atMost}
			}
			margin := min(f.MinAge/10, 10*time.Second) + 2*facts.Since(f.Last().To, f.Last().From) // the probe takes time too
			waited, youngest, oldest = append(waited, at(f.Waited, false)), append(youngest, at(f.MinAge-margin, true)), append(oldest, at(f.MaxAge, false))
			return true
		})
		// Each uses up an email, so only the extremes are probed.
		own := []facts.Probe{slices.MinFunc(oldest, byAge), slices.MaxFunc(oldest, byAge)}
		if longest := slices.MaxFunc(youngest, byAge); longest.Age > known {
			own = append(own, slices.MaxFunc(waited, byAge), slices.MinFunc(youngest, byAge), longest)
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
