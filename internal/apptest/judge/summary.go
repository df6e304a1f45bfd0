package judge

import (
	"fmt"
	"slices"
	"strings"

	"mailproof/harness/verify"
	"mailproof/reports"
)

// summary is the last line: how many findings there are, the worst, and all that was accepted. It is "" if
// nothing happened to a customer.
func (t test) summary(result reports.Application) string {
	found := slices.DeleteFunc(result.Distinct(), func(f reports.ApplicationFinding) bool { return f.ID == "" })
	known, noun := result.Known(), "finding"
	if len(t.Baseline) > 0 {
		noun = "new finding"
	}
	var text []string
	if len(found) > 0 {
		text = append(text, worstOf(found, noun))
	}
	if len(found) > 0 && slices.ContainsFunc(known, func(k reports.ApplicationFinding) bool { return k.ID == found[0].ID }) {
		where := found[0].Example.Name
		if slices.ContainsFunc(found[0].Example.Accepted, func(c reports.ApplicationCause) bool { return c.Known && c.ID == found[0].ID }) {
			where += ", at another step"
		}
		text = append(text, "It is new under "+where+".")
	}
	if len(known) > 0 {
		text = append(text, "The baseline accepts "+worstOf(known, "known finding"))
	}
	if text = union(text, t.allowed(), t.failedOrders(), t.missedBefore()); len(text) == 0 {
		return ""
	}
	switch {
	case slices.ContainsFunc(result.Faults, func(f reports.ApplicationFault) bool {
		return len(f.Causes) == 0 && f.Verdict != verify.Pass && f.Verdict != verify.SkippedRun
	}):
		text = append(text, "Not every fault could be evaluated.")
	case len(found) == 0 && len(known) > 0:
		text = append(text, "No new finding.")
	}
	return strings.Join(text, " ")
}

func worstOf(all []reports.ApplicationFinding, noun string) string {
	if len(all) == 1 {
		return fmt.Sprintf("1 %s: %s", noun, all[0].Text)
	}
	return fmt.Sprintf("%d %ss. The worst: %s", len(all), noun, all[0].Text)
}

// allowed counts the findings of some classes that allow has accepted.
func (j *judgement) allowed(classes ...class) int {
	return sum(j.findings, func(f finding) bool {
		return f.verdict == verify.Pass && f.known == nil && slices.Contains(classes, f.class)
	})
}

func (t test) allowed() string {
	var text []string
	for _, l := range limits(t.model) {
		n, where := 0, []string(nil)
		for _, j := range t.runs {
			if own := j.allowed(l.classes...); own > 0 {
				n, where = n+own, union(where, j.FaultName())
			}
		}
		if n == 1 {
			l.name = strings.TrimSuffix(l.name, "s")
		}
		if n > 0 && l.classes[0] != unavoidable && l.classes[0] != failedOrder {
			text = append(text, fmt.Sprintf("%d %s (%s)", n, l.name, Some(where)))
		}
	}
	if len(text) == 0 {
		return ""
	}
	return "Accepted by allow: " + strings.Join(text, ", ") + "."
}

// failedOrders names the run in which the mail server has made most orders fail.
func (t test) failedOrders() (text string) {
	worst := 0
	for _, j := range t.runs {
		if n := j.allowed(failedOrder); n > worst {
			worst, text = n, fmt.Sprintf("%d of %d orders failed when the mail server did (%s): send from a queue.", n, len(j.Orders), j.Fault)
		}
	}
	return text
}

// missedBefore names the faults whose repeat lacks fewer emails than the run that it replaces.
func (t test) missedBefore() string {
	n, where := 0, []string(nil)
	for _, j := range t.runs {
		if more := j.MissedBefore - sum(j.findings, of(absent)); more > 0 {
			n, where = n+more, append(where, j.Fault)
		}
	}
	return MissedAtFirst(n, where)
}

// MissedAtFirst is the sentence about emails that only the first of two runs has lacked.
func MissedAtFirst(n int, where []string) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprintf("%s had not arrived in a first run (%s). Its repeat did not show that: it was a delay, or a rare loss.", Emails(n), Some(where))
}
