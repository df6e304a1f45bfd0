package judge

import (
	"cmp"
	"fmt"
	"slices"

	"mailproof/apptest/facts"
	"mailproof/apptest/result"
	"mailproof/harness/verify"
)

// judgeSingleOrder returns nil if the test has no such run, or if that run cannot show whether the email comes.
func judgeSingleOrder(m *facts.Model, l Learned) *judgement {
	hasRun := l.Alone != nil && l.Alone.Fault == facts.SingleOrder
	if !hasRun || l.Alone.Skipped != "" || len(l.Alone.Orders) == 0 {
		return nil
	}
	r := facts.Record(*l.Alone)
	if m.LacksEmails(&r) && r.Ordered == 0 { // earlier releases did not wait for within
		return nil
	}
	r.Text = "a single customer orders, and nothing is broken"
	return judgeRun(m, &r)
}

// checkSingleOrder replaces [checks] in the run with a single order. A digest may wait for more orders, and one of
// several emails may be about other customers. So it is a loss only if no email has come and none is pending.
func checkSingleOrder(r *facts.Run) (all []finding) {
	if !r.LacksEmails(r.Record) {
		return nil
	}
	customer := r.Orders[0].Email
	nothingWaits := r.Record.Pending != nil && *r.Record.Pending == 0
	c := because(lostWithoutFault, "its order succeeded, and nobody else ordered in this run").as(missingSingleOrder)
	for _, d := range r.Missing() {
		if d.Promise.Recipient != customer {
			continue
		}
		f := findingIn(r, d, absent, c, result.MailNotArrived)
		f.mayCome = !nothingWaits || len(r.Emails[customer]) > 0
		f.waits = f.mayCome
		all = append(all, f)
	}
	return all
}

// uncomparedKinds says for which kinds of email no single order has shown the right content, "" if there is none.
func uncomparedKinds(m *facts.Model, l Learned) string {
	if len(l.OthersAlone) == 0 {
		return ""
	}
	left := m.UnsampledKinds()
	if len(left) == 0 {
		return ""
	}
	why := fmt.Sprintf("at most %d customers order alone", facts.MaxSingleOrders)
	if len(facts.AloneCustomers(m.AloneEmails)) <= len(l.OthersAlone) {
		failed, _ := facts.Find(l.OthersAlone, func(r Record) bool { return r.Skipped != "" })
		why = cmp.Or(failed.Skipped, "a single order got no email in time")
	}
	return fmt.Sprintf("whether emails like those of %s depend on who else has ordered (%s)", nameCustomers(left), why)
}

// BlocksFaults reports whether something is wrong without a fault that would be blamed on each fault. What only a
// single order shows would not.
func BlocksFaults(withoutFaults result.Application) bool {
	return slices.ContainsFunc(withoutFaults.Faults, func(f result.Fault) bool {
		return f.Name != facts.SingleOrder && f.Verdict != verify.Pass
	})
}
