package judge

import (
	"fmt"
	"slices"
	"strings"

	"mailproof/apptest/facts"
	"mailproof/harness/verify"
)

// Unclear returns an error if nothing says whether what the runs show is right or wrong.
func Unclear(l Learned) error {
	m := facts.ModelOf(l)
	if m.NamesCustomers() || len(l.Runs) < 2 {
		return nil
	}
	if len(m.Uneven[0])+len(m.Uneven[1]) > 0 {
		return runsDiffer(m)
	}
	var twice [2][]facts.Delivery
	for i := range twice {
		twice[i] = facts.Filter(m.Read(facts.Record(l.Runs[i]).Unswept()).Arrived(), func(d facts.Delivery) bool {
			id := d.Copies[0].MessageID
			return len(d.Copies) > 1 && (id == "" || id != d.Copies[1].MessageID)
		})
	}
	same := slices.EqualFunc(twice[0], twice[1], func(a, b facts.Delivery) bool { return a.Promise == b.Promise && len(a.Copies) == len(b.Copies) })
	ambiguous := len(twice[0]) > 0 && same && !m.SameEmail
	if !ambiguous || judgeAll(m, l, nil).withoutFault().Verdict == verify.Pass {
		return nil
	}
	d := twice[0][0]
	return fmt.Errorf(`in both fault-free runs, %s got %q %d times, with the same text.
If these are different emails, set same-email to a header that tells them apart (not for Resend), or use order, which gives each
order its own customer. If not, the application sends emails twice`, d.Promise.Recipient, d.Email.Subject, len(d.Copies))
}

func runsDiffer(m *facts.Model) error {
	var emails, recipients [2][]string
	everybody := true
	for i, promises := range m.Uneven {
		for _, p := range promises {
			emails[i], recipients[i] = append(emails[i], fmt.Sprintf("%s %q", p.Recipient, p.Subject)), append(recipients[i], p.Recipient)
			everybody = everybody && !slices.ContainsFunc(m.Usual[p.Recipient], func(q facts.Promise) bool { return !slices.Contains(promises, q) })
		}
	}
	if everybody && len(emails[0]) > 0 && len(emails[1]) > 0 {
		return fmt.Errorf(`the recipients differ between two fault-free runs
  only the first:  %s
  only the second: %s
Write order instead of workload: it gets its recipient in $EMAIL. Or set expect to a command that prints the recipients of a run`,
			Some(slices.Compact(recipients[0])), Some(slices.Compact(recipients[1])))
	}
	return fmt.Errorf(`two fault-free runs sent different emails
  only the first:  %s
  only the second: %s
Either the workload differs from run to run, or the application loses emails without any fault. To find out, write order
instead of workload, or set expect to a command that prints the recipients of a run`, Some(emails[0]), Some(emails[1]))
}

func Some(all []string) string { return someOf(all, ", ") }

func someOf(all []string, separator string) string {
	const shown = 3
	switch {
	case len(all) == 0:
		return "none"
	case len(all) > shown:
		return fmt.Sprintf("%s%sand %d more", strings.Join(all[:shown], separator), separator, len(all)-shown)
	}
	return strings.Join(all, separator)
}
