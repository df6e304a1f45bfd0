package judge

import (
	"fmt"
	"slices"

	"mailproof/apptest/facts"
	"mailproof/harness/verify"
)

// rule gives a run its verdict. It also returns the reason, unless the findings are the reason.
type rule struct {
	name    string
	verdict verify.Verdict
	applies func(*judgement) (reason string, ok bool)
}

// rules decide the verdict of a run: the first one that applies.
var rules = []rule{
	{"loss", verify.Fail, (*judgement).lost},
	{"not-injected", verify.SkippedRun, (*judgement).notInjected},
	{"finding", verify.Fail, (*judgement).failed},
	{"flood-not-timed", verify.Invalid, floodIs(verify.Invalid)},
	{"no-witness", verify.Invalid, (*judgement).noWitness},
	{"no-recipient", verify.Invalid, (*judgement).noRecipient},
	{"loss-in-doubt", verify.Invalid, (*judgement).lossInDoubt},
	{"slow-without-flood", verify.Undecided, floodIs(verify.Undecided)},
	{"open-finding", verify.Undecided, (*judgement).undecided},
	{"outage-not-felt", verify.SkippedRun, (*judgement).outageResult},
	{"open-unclear", verify.Undecided, (*judgement).openUnclear},
	{"strangers", verify.Invalid, (*judgement).strangersGotEmails},
	{"cancel-refused", verify.SkippedRun, (*judgement).cancelRefused},
	{"cancel-failed", verify.Invalid, (*judgement).cancelFailed},
	{"cancel-unclear", verify.Undecided, (*judgement).cancelUnclear},
	{"nothing-found", verify.Pass, func(*judgement) (string, bool) { return "", true }},
}

func (j *judgement) decide() (first rule, reason string) {
	for _, first = range rules {
		if reason, ok := first.applies(j); ok {
			return first, reason
		}
	}
	return first, ""
}

// limit is how much of some classes a run may have in all.
type limit struct {
	name    string
	max     facts.Limit
	classes []class
}

// limits has each class once, the worst first.
func limits(m *facts.Model) []limit {
	return []limit{
		{"unexpected emails", m.Allow.Unexpected, []class{unwanted}},
		{"missing emails", m.Allow.Lost, []class{absent, overdue}},
		{"unusable emails", 0, []class{unusable}},
		{"hung orders", 0, []class{hung}},
		{"avoidable duplicates", m.Allow.Avoidable, []class{avoidable, willRepeat}},
		{"queued-twice duplicates", m.Allow.QueuedTwice, []class{queuedTwice}},
		{"unavoidable duplicates", m.Allow.Unavoidable, []class{unavoidable}},
		{"copies after a long wait", facts.NoLimit, []class{afterLongWait}},
		{"failed orders", m.MaxFailedOrders(), []class{failedOrder}},
		{"slow emails", 0, []class{slow}},
		{"open questions", 0, []class{inconclusive}},
	}
}

// weigh gives each finding its verdict. The baseline comes first, and allow limits what is left.
func (j *judgement) weigh() {
	doubted := doubtOfLoss(j.Run) != ""
	for i, f := range j.findings {
		if f.class == afterLongWait { // no entry is needed to accept it
			continue
		}
		if f.class != absent || !doubted {
			j.findings[i].known = j.knownAs(f)
		}
	}
	for _, l := range limits(j.Model) {
		counts := func(f finding) bool { return f.known == nil && slices.Contains(l.classes, f.class) }
		certain := func(f finding) bool { return counts(f) && !f.inDoubt() }
		exceeded, certainly := l.max.Exceeded(sum(j.findings, counts)), l.max.Exceeded(sum(j.findings, certain))
		for i := range j.findings {
			switch f := &j.findings[i]; {
			case !slices.Contains(l.classes, f.class):
			case f.known != nil, !exceeded:
				f.verdict = verify.Pass
			case f.class == absent && doubted:
				f.verdict = verify.Invalid
			case certainly && certain(*f):
				f.verdict = verify.Fail
			default:
				f.verdict = verify.Undecided
			}
		}
	}
}

// has reports whether a finding has this verdict, and one of the classes if any is given.
func (j *judgement) has(v verify.Verdict, classes ...class) bool {
	return slices.ContainsFunc(j.findings, func(f finding) bool { return f.verdict == v && (classes == nil || slices.Contains(classes, f.class)) })
}

// lost needs no witness: a promised email must arrive, whether the fault took effect or not.
func (j *judgement) lost() (string, bool) { return "", j.has(verify.Fail, absent) }

func (j *judgement) notInjected() (string, bool) {
	found := j.has(verify.Fail) || j.has(verify.Undecided) || j.has(verify.Invalid)
	return j.Skipped, j.Skipped != "" && !found
}

func (j *judgement) failed() (reason string, ok bool) {
	switch {
	case j.has(verify.Fail, willRepeat):
		reason = fmt.Sprintf("all emails arrived, and their sender could know it, but it will send %d of them again", j.PendingJobs())
	case j.has(verify.Fail, hung):
		reason = j.describeHangs()
	case j.has(verify.Fail, slow):
		reason = timeFlood(j.Run).reason
	case j.has(verify.Fail, failedOrder):
		reason = fmt.Sprintf("%d of %d orders failed with the mail server, more than allow permits", sum(j.findings, of(failedOrder)), len(j.Orders))
	}
	_, noEffect := j.noWitness()
	return reason, j.has(verify.Fail) && !noEffect
}

func floodIs(v verify.Verdict) func(*judgement) (string, bool) {
	return func(j *judgement) (string, bool) {
		times := timeFlood(j.Run)
		return times.reason, times.verdict == v
	}
}

func (j *judgement) noWitness() (string, bool) {
	r := j.Run
	return "the fault had no effect: no email was being sent at that moment", r.Witness == "" && r.Skipped == "" && !r.FaultFree()
}

func (j *judgement) noRecipient() (string, bool) {
	return "expect printed no recipient, so a lost email would not be noticed", len(j.Deliveries) == 0 && j.OrdersFailed() == 0
}

func (j *judgement) lossInDoubt() (string, bool) { return doubtOfLoss(j.Run), j.has(verify.Invalid) }

// doubtOfLoss says why the application may not be to blame for missing emails, "" if it is. A request that
// the fake refuses in each run, while all emails arrive, was not for them.
func doubtOfLoss(r *facts.Run) string {
	if r.WorkloadFailed != "" && r.Processes && !r.Expect {
		return "the workload failed, so emails may be missing that were never ordered. " + r.WorkloadFailed
	}
	for _, request := range r.Unanswered {
		if r.FaultFree() || !slices.Contains(r.UsuallyUnserved, request) {
			return fmt.Sprintf("%s did not arrive, but the fake may be to blame. %s", Emails(len(r.Missing())), request)
		}
	}
	return ""
}

func (j *judgement) undecided() (reason string, ok bool) {
	if text := j.describeHangs(); text != "" {
		reason = text + ": the application may hang"
	} else if slices.ContainsFunc(j.findings, keepsFailing) {
		reason = "no order succeeded within " + About(j.Within) + " after the fault"
	}
	return reason, j.has(verify.Undecided)
}

func keepsFailing(f finding) bool { return f.id == ordersKeepFailing && f.verdict != verify.Pass }

func hangs(f finding) bool { return f.id == ordersHang && f.verdict != verify.Pass }

func (j *judgement) strangersGotEmails() (string, bool) {
	if len(j.Strangers) == 0 {
		return "", false
	}
	return fmt.Sprintf(`%s arrived at recipients who got none without a fault, such as %s. Nothing says whether they were ordered.
Write order instead of workload, or set expect to a command that prints the emails of a run. If they only come late, raise quiet (%s)`,
		Emails(len(j.Strangers)), j.Strangers[0].Recipient, j.Quiet), true
}
