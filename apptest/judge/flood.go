package judge

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"mailproof/apptest/facts"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
	"mailproof/harness/verify"
	"mailproof/internal/percentile"
)

const (
	largerFlood = "Let flood order more emails: the mail server takes %s for each, and they must last until the orders have their emails"
	// minFreeCPU is the number of unused cores below which a machine is too busy to time emails.
	minFreeCPU = 0.15
)

// p95 is the time that 95 % do not exceed, by the nearest rank. There must be a timing.
func p95(all []timing, of func(timing) time.Duration) time.Duration {
	times := make([]time.Duration, len(all))
	for i, t := range all {
		times[i] = of(t)
	}
	slices.Sort(times)
	return percentile.Of(times, 0.95)
}

func took(t timing) time.Duration { return t.Took }

func notArrived(t timing) bool { return !t.Arrived }

// floodTimes compares the time from an order to its emails with allow.p95. It is zero for a run without a flood.
type floodTimes struct {
	verdict      verify.Verdict
	reason       string
	idle, behind time.Duration // p95
	missing      int
}

func timeFlood(r *facts.Run) (f floodTimes) {
	if r.Flood == nil {
		return f
	}
	idle, behind := timings(r)
	f.verdict, f.reason = judgeTimes(r, idle, behind)
	if len(idle) > 0 && len(behind) > 0 && r.Flood.Failed == "" {
		f.idle, f.behind, f.missing = p95(idle, took), p95(behind, took), len(facts.Filter(behind, notArrived))
	}
	return f
}

func judgeTimes(r *facts.Run, idle, behind []timing) (verify.Verdict, string) {
	flood, maxP95 := r.Flood, r.Allow.MostP95()
	switch {
	case len(idle) == 0, slices.ContainsFunc(idle, notArrived):
		return verify.Invalid, fmt.Sprintf("before the flood, the orders failed or their emails had not arrived within %s", About(r.Within))
	case flood.Failed != "":
		return verify.Invalid, "the command failed: " + flood.Failed
	case len(behind) == 0:
		return verify.Invalid, fmt.Sprintf("no order could be timed behind the flood: no bulk email came within %s, or the orders failed (see flood.log and order.log)", About(r.Within))
	}
	before, after := p95(idle, took), p95(behind, took)
	missing := len(facts.Filter(behind, notArrived))
	text := fmt.Sprintf("p95 from an order to its emails, with no process killed: %s idle, %s%s behind the bulk emails; allowed: %s",
		tenths(before), either(missing > 0, "more than ", ""), tenths(after), maxP95)
	// On any machine, the orders wait for as long as the mail server takes for the bulk emails in front of them.
	certain := p95(behind, func(o timing) time.Duration {
		return time.Duration(o.Ahead) * facts.BulkSendTime / time.Duration(r.Parallel)
	})
	waited := func(o timing) bool { return o.Took > maxP95 && (o.Ahead > 0 || o.Overtook) }
	switch {
	case after > maxP95 && certain <= maxP95 && flood.FreeCPU < minFreeCPU:
		return verify.Invalid, text + ". Not judged: the machine was too busy to time emails"
	case after > maxP95 && before > maxP95 && certain <= maxP95:
		return verify.Undecided, text + ". The emails take longer without the flood too: raise allow.p95"
	case after > maxP95 && slices.ContainsFunc(behind, waited):
		return verify.Fail, text
	case after > maxP95, missing > 0:
		return verify.Invalid, text + ". Not judged: the flood was not waiting, or the run ended at its limit of emails"
	case 2*len(facts.Filter(behind, func(o timing) bool { return o.Overtook })) < len(behind):
		return verify.Invalid, fmt.Sprintf("%s. Not judged: the flood was over too soon. "+largerFlood, text, facts.BulkSendTime)
	}
	return verify.Pass, text
}

func checkFlood(r *facts.Run) (all []finding) {
	if timeFlood(r).verdict != verify.Fail {
		return nil
	}
	_, behind := timings(r)
	for _, o := range facts.Filter(behind, func(o timing) bool { return o.Took > r.Allow.MostP95() }) {
		f := newFinding(r, slow, because(behindBulk, "it took longer than allow.p95, while bulk emails were sent"), result.MailDelayed, o.Email, r.Usual[o.Email][0].Subject, nil)
		end := result.Moment{Seconds: o.Took.Seconds(), Kind: result.MomentStored, Text: fmt.Sprintf("arrived, after %d bulk emails", o.Ahead)}
		if !o.Arrived {
			f.mail.What, f.mail.Detail = result.MailNotArrived, "it still waited behind the bulk emails when the run ended"
			end.Kind, end.Text = result.MomentEvent, fmt.Sprintf("not arrived, after %d bulk emails", o.Ahead)
		}
		f.mail.SetMoments([]result.Moment{{Kind: result.MomentEvent, Text: "the customer ordered"}, end})
		all = append(all, f)
	}
	return all
}

// timing is the way of one order's emails.
type timing struct {
	record.Order
	Arrived bool
	Took    time.Duration // at least, unless arrived
	// Ahead is the number of bulk messages that began while the emails waited. Overtook is true if one began after them.
	Ahead    int
	Overtook bool
}

// timings returns those of the orders before the flood, and behind it.
func timings(r *facts.Run) (idle, behind []timing) {
	bulk := map[facts.Transaction]int64{}
	for _, a := range r.Rows {
		if r.Flood.From != 0 && a.From > r.Flood.From && r.Bulk(a) {
			bulk[facts.TransactionOf(a)] = a.From
		}
	}
	for _, o := range facts.Filter(r.Orders, func(o record.Order) bool { return r.Timed(o) }) {
		served := r.Served(r.AttemptsTo[o.Email], o.Email)
		end := cmp.Or(served, r.Ordered)
		own := timing{Order: o, Arrived: served != 0, Took: facts.Since(end, o.From)}
		for _, began := range bulk {
			if began > o.From && began <= end {
				own.Ahead++
			}
			own.Overtook = own.Overtook || own.Arrived && began > end
		}
		if r.Flood.From == 0 || o.From < r.Flood.From {
			idle = append(idle, own)
		} else {
			behind = append(behind, own)
		}
	}
	return idle, behind
}
