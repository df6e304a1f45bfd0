package judge

import (
	"fmt"
	"slices"

	"mailproof/apptest/facts"
	"mailproof/apptest/result"
	"mailproof/internal/plural"
)

var hangExemptions = exemptions[facts.Hang]{
	{"order-waits-for-silent-server", func(r *facts.Run, h facts.Hang) bool { return r.Silence != nil || h.Waiting }},
	{"order-met-flood-of-emails", func(r *facts.Run, _ facts.Hang) bool { return r.Flood != nil }},
	// It still made attempts, something was paused or broken, or the run ended early.
	{"order-killed-before-within", func(r *facts.Run, h facts.Hang) bool { return h.Lasted() < r.Within }},
}

// checkHangs finds the orders that mailproof had to kill, long after their last reason to wait. One whose connection
// was seen to end fails the run. The others wait behind it, or leave the run undecided.
func checkHangs(r *facts.Run) []finding {
	hangs := facts.Filter(facts.Hangs(r), func(h facts.Hang) bool { return h.Hung })
	ownEnded := func(h facts.Hang) bool {
		p, met := r.CaseOf(h.Email)
		stepFailed := met && p.Fails() && p.InOrder()
		return len(h.Attempts) > 0 || stepFailed
	}
	first, certain := facts.Find(hangs, func(h facts.Hang) bool { return ownEnded(h) && hangExemptions.find(r, h) == "" })
	all := hangExemptions.findings(r, hangs, func(h facts.Hang) finding {
		class := hung
		c := cause{id: ordersHang}
		switch {
		case ownEnded(h):
			c.detail = "the order had still not ended " + About(h.Lasted()) + " after its last attempt and the fault, and mailproof killed it"
		case certain:
			c.detail = "the order made no attempt while that of " + first.Email + " hung, and mailproof killed it"
		default:
			c.detail = "the order had still not ended " + About(h.Lasted()) + " after the fault, and mailproof killed it; none of its connections was seen to end"
			class = inconclusive
		}
		return newFinding(r, class, inCase(r, h.Email, c).in(""), result.MailOrderHangs, h.Email, "", h.Attempts)
	})
	return append(withoutRepeats(all), workloadHangs(r)...)
}

// withoutRepeats counts a customer once whose order and its repeat both hang.
func withoutRepeats(all []finding) []finding {
	found := map[string]bool{}
	return facts.Filter(all, func(f finding) bool {
		if f.mail == nil {
			return true
		}
		isRepeat := found[f.mail.Recipient]
		found[f.mail.Recipient] = isRepeat || f.class == hung
		return !isRepeat
	})
}

// workloadHangs finds a workload that was killed although it cannot have been waiting for an email.
func workloadHangs(r *facts.Run) []finding {
	stillSent := slices.ContainsFunc(r.Attempts, func(a facts.Attempt) bool {
		return a.From < r.Ordered && (a.To == 0 || facts.Since(r.Ordered, a.To) < r.Within)
	})
	mayHaveWaited := r.Silence != nil || stillSent || len(r.Missing()) > 0
	if r.CutOff == 0 || mayHaveWaited {
		return nil
	}
	return []finding{{cause: cause{id: ordersHang}, class: inconclusive, n: 1}}
}

// describeHangs is the reason of a run in which orders hang, "" if none does.
func (j *judgement) describeHangs() string {
	n := sum(j.findings, hangs)
	if n == 0 {
		return ""
	}
	return fmt.Sprintf("%s had not ended long after the fault, and %s killed", plural.Count(n, "order"), plural.Word(n, "was", "were"))
}
