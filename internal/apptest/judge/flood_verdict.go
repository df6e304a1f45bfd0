package judge

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"mailproof/harness/faults"
	"mailproof/harness/verify"
	"mailproof/internal/apptest/record"
	"mailproof/reports"
)

const (
	ownQueue = "Give the emails of orders a queue and workers of their own, or a higher priority than bulk emails. " +
		"A worker that takes many bulk emails at once (prefetch, batch) must not be the only one that can send them."
	largerFlood = "Let flood order more emails: the mail server takes %s for each, and they must last until the orders have their emails"
	// leastFreeCPU is the number of unused cores below which a machine is too busy to time emails.
	leastFreeCPU = 0.15
)

// Bulk reports whether an attempt is one that no order causes.
func (m *Model) Bulk(a row) bool {
	recipient := RecipientOf(a)
	if m.usual[recipient] == nil {
		return recipient != "" && !m.staff[recipient] && !m.cancelled[recipient]
	}
	return a.DotAt != 0 && !fitsAny(m.kinds, shape(a.Subject)) // a newsletter to a customer
}

// Timed reports whether the time from an order to its emails counts. One that had to be killed has taken at least until then.
func (m *Model) Timed(o record.Order) bool {
	return (o.Failed == "" || o.Hung) && slices.ContainsFunc(m.usual[o.Email], required)
}

// setBulkAside leaves the bulk emails unchecked. An order's email that has not arrived is not lost,
// because the run ends before the flood does.
func (t *tally) setBulkAside() {
	if t.record.Flood == nil {
		return
	}
	for recipient, emails := range t.emails {
		t.emails[recipient] = slices.DeleteFunc(emails, func(e *email) bool { return t.Bulk(e.copies[0]) })
	}
	maps.DeleteFunc(t.emails, func(_ string, emails []*email) bool { return len(emails) == 0 })
	for recipient := range t.promises {
		if t.Served(t.history.of[recipient], recipient) == 0 {
			t.promises[recipient] = t.of(recipient, true)
		}
	}
}

// timing is the way of one order's emails.
type timing struct {
	record.Order
	arrived bool
	took    time.Duration // at least, unless arrived
	// ahead is the number of bulk messages that began while the emails waited. overtook is true if one began after them.
	ahead    int
	overtook bool
}

// timings returns those of the orders before the flood, and behind it.
func (t *tally) timings() (idle, behind []timing) {
	r, bulk := t.record, map[transaction]int64{}
	for _, a := range r.Rows {
		if r.Flood.From != 0 && a.From > r.Flood.From && t.Bulk(a) {
			bulk[transactionOf(a)] = a.From
		}
	}
	for _, o := range slices.DeleteFunc(slices.Clone(r.Orders), func(o record.Order) bool { return !t.Timed(o) }) {
		served := t.Served(t.history.of[o.Email], o.Email)
		end := cmp.Or(served, r.Ordered)
		own := timing{Order: o, arrived: served != 0, took: Since(end, o.From)}
		for _, began := range bulk {
			if began > o.From && began <= end {
				own.ahead++
			}
			own.overtook = own.overtook || own.arrived && began > end
		}
		if r.Flood.From == 0 || o.From < r.Flood.From {
			idle = append(idle, own)
		} else {
			behind = append(behind, own)
		}
	}
	return idle, behind
}

// p95 is the time that 95 % do not exceed, by the nearest rank. There must be a timing.
func p95(all []timing, of func(timing) time.Duration) time.Duration {
	times := make([]time.Duration, len(all))
	for i, t := range all {
		times[i] = of(t)
	}
	slices.Sort(times)
	return times[(95*len(times)+99)/100-1]
}

func (t timing) time() time.Duration { return t.took }

func (t timing) missing() bool { return !t.arrived }

func those(all []timing, are func(timing) bool) []timing {
	return slices.DeleteFunc(slices.Clone(all), func(t timing) bool { return !are(t) })
}

// floodTimes compares the time from an order to its emails with allow.p95. It is zero for a run without a flood.
type floodTimes struct {
	verdict      verify.Verdict
	said         string
	idle, behind time.Duration // p95
	missing      int
}

func (t *tally) timeFlood() (f floodTimes) {
	if t.record.Flood == nil {
		return f
	}
	idle, behind := t.timings()
	f.verdict, f.said = t.judgeTimes(idle, behind)
	if len(idle) > 0 && len(behind) > 0 && t.record.Flood.Failed == "" {
		f.idle, f.behind, f.missing = p95(idle, timing.time), p95(behind, timing.time), len(those(behind, timing.missing))
	}
	return f
}

func (t *tally) judgeTimes(idle, behind []timing) (verify.Verdict, string) {
	flood, most := t.record.Flood, t.Allow.MostP95()
	switch {
	case len(idle) == 0, slices.ContainsFunc(idle, timing.missing):
		return verify.Invalid, fmt.Sprintf("before the flood, the orders failed or their emails had not arrived within %s", About(t.Within))
	case flood.Failed != "":
		return verify.Invalid, "the command failed: " + flood.Failed
	case len(behind) == 0:
		return verify.Invalid, fmt.Sprintf("no order could be timed behind the flood: no bulk email came within %s, or the orders failed (see flood.log and order.log)", About(t.Within))
	}
	before, after := p95(idle, timing.time), p95(behind, timing.time)
	missing := len(those(behind, timing.missing))
	said := fmt.Sprintf("p95 from an order to its emails: %s idle, %s%s behind the bulk emails; allowed: %s",
		tenths(before), map[bool]string{true: "more than "}[missing > 0], tenths(after), most)
	// On any machine, the orders wait for as long as the mail server takes for the bulk emails in front of them.
	certain := p95(behind, func(o timing) time.Duration {
		return time.Duration(o.ahead) * faults.FloodDelay / time.Duration(t.history.parallel)
	})
	waited := func(o timing) bool { return o.took > most && (o.ahead > 0 || o.overtook) }
	switch {
	case after > most && certain <= most && flood.FreeCPU < leastFreeCPU:
		return verify.Invalid, said + ". Not judged: the machine was too busy to time emails"
	case after > most && before > most && certain <= most:
		return verify.Undecided, said + ". The emails take longer without the flood too: raise allow.p95"
	case after > most && slices.ContainsFunc(behind, waited):
		return verify.Fail, said
	case after > most, missing > 0:
		return verify.Invalid, said + ". Not judged: the flood was not waiting, or the run ended at its limit of emails"
	case 2*len(those(behind, func(o timing) bool { return o.overtook })) < len(behind):
		return verify.Invalid, fmt.Sprintf("%s. Not judged: the flood was over too soon. "+largerFlood, said, faults.FloodDelay)
	}
	return verify.Pass, said
}

func (t *tally) checkFlood() (all []finding) {
	if t.timeFlood().verdict != verify.Fail {
		return nil
	}
	_, behind := t.timings()
	for _, o := range those(behind, func(o timing) bool { return o.took > t.Allow.MostP95() }) {
		f := t.found(slow, because(behindBulk, "it took longer than allow.p95, while bulk emails were sent", ownQueue), reports.MailDelayed, o.Email, t.usual[o.Email][0].subject, nil)
		end := reports.ApplicationMoment{Seconds: o.took.Seconds(), Kind: reports.MomentStored, Text: fmt.Sprintf("arrived, after %d bulk emails", o.ahead)}
		if !o.arrived {
			f.mail.What, f.mail.Detail = reports.MailNotArrived, "it still waited behind the bulk emails when the run ended"
			end.Kind, end.Text = reports.MomentEvent, fmt.Sprintf("not arrived, after %d bulk emails", o.ahead)
		}
		f.mail.SetMoments([]reports.ApplicationMoment{{Kind: reports.MomentEvent, Text: "the customer ordered"}, end})
		all = append(all, f)
	}
	return all
}
