package judge

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/fixture"
	"mailproof/apptest/record"
)

// after lets all customers get their email. plot goes on in the run with a fault.
func after(plot func(*story)) func(*story) {
	return instead(func(s *story) { s.confirm(3); plot(s) })
}

// pendingAfter is [after], and pending counts one job.
func pendingAfter(plot func(*story)) func(*story) {
	return after(func(s *story) { plot(s); s.Pending = new(1) })
}

// orderFails fails the third order, whose email is rejected.
func orderFails(plot func(*story)) func(*story) {
	return instead(func(s *story) {
		s.refuse("smtp", 451, "451")
		s.Orders[2].Failed, s.Orders[2].To = "500", s.Closed
		plot(s)
	})
}

// afterGrace goes on long after the third customer has cancelled.
func afterGrace(plot func(*story)) func(*story) {
	return instead(func(s *story) { s.cancel(""); s.pass(2 * grace); plot(s) })
}

// exemptionStories have the name of an exemption, without which they would have a finding.
var exemptionStories = plots{
	"not-promised":         {"pass failed=1", instead(func(s *story) { s.Orders[2].Failed = "500" })},
	"on-silent-connection": {"pass", instead(func(s *story) { s.Silence = &record.Silence{Emails: 1} })},
	"handed-over":          {"pass handed-over=1", handedOver(func(s *story) { s.killInAttempt(3) })},
	"still-deferred":       {"pass", instead(func(s *story) { s.deferThird(1) })},
	"run-cut-short":        {"skipped", instead(func(s *story) { s.Skipped = "no child" })},
	"may-be-in-shared-email": {"fail unexpected=1", func(s *story) {
		s.orders()
		if s.confirmAll(3, 4); s.broken() {
			s.send(customer(3)+","+customer(4), "Order 4", "Thank you for order 3. Thank you for order 4")
		}
	}},
	"behind-slow-dead-addresses": {"pass", behindDead(time.Minute, func(*story) {})},
	"subject-only-extended":      {"pass", instead(func(s *story) { s.send(customer(3), "Sent again: Order 3", "Thank you for order 3") })},

	"pending-on-silent-connection": {"pass", pendingAfter(func(s *story) { s.Silence = &record.Silence{} })},
	"pending-outcome-unknown":      {"pass", pendingAfter((*story).loseReply)},
	"pending-may-be-missing-email": {"undecided late=1", instead(func(s *story) { s.Pending = new(1) })},
	"pending-may-be-void-order":    {"pass", pendingAfter(func(s *story) { s.Excused = []string{customer(3)} })},
	"pending-may-be-notice":        {"pass", pendingAfter(func(s *story) { s.send(staff, "Warning", "x").Stored = false })},
	"pending-already-repeated":     {"fail avoidable=1", pendingAfter(func(s *story) { s.confirm(3) })},

	"order-fails-without-fault": {"pass failed=1", func(s *story) {
		s.orders()
		s.confirmAll()
		s.Orders = append(s.Orders, record.Order{Email: customer(9), From: s.pass(1), Failed: "422"})
		a := s.confirm(9)
		a.Stored, a.Fault, s.Orders[customers].To = false, "451", s.pass(1)
	}},
	"order-met-broken-process": {"pass failed=1", orderFails(func(s *story) { s.event("web", application.Killed) })},
	"order-met-broken-step":    {"pass failed=1", orderFails(func(s *story) { s.outage(customer(3)) })},
	"order-met-flood":          {"invalid failed=1", orderFails(func(s *story) { s.Flood = &record.Flood{} })},
	"order-of-refused-address": {"pass failed=1", orderFails(func(s *story) { s.Excused = []string{customer(3)} })},
	"order-met-no-fault":       {"pass failed=1", after(func(s *story) { s.Orders[2].Failed = "500" })},

	"order-waits-for-silent-server": {"pass failed=1", hanging(func(s *story) { s.Silence = &record.Silence{} })},
	"order-met-flood-of-emails":     {"invalid failed=1", hanging(func(s *story) { s.Flood = &record.Flood{} })},
	"order-killed-before-within": {"pass failed=1", hanging(func(s *story) {
		s.Repaired = s.Closed + time.Minute.Nanoseconds()
	})},

	"cancel-not-acknowledged": {"invalid", instead(func(s *story) { s.cancel("500"); s.pass(2 * grace); s.confirm(3) })},
	"within-grace":            {"pass", instead(func(s *story) { s.cancel(""); s.confirm(3); s.pass(2 * grace) })},
	"no-body-sent":            {"pass", afterGrace(func(s *story) { a := s.confirm(3); a.Stored, a.DotAt = false, 0 })},
	"cancel-notice":           {"pass others=1", afterGrace(func(s *story) { s.send(customer(3), "Cancelled", "Sorry") })},
	"may-be-cancel-notice": {"undecided", afterGrace(func(s *story) {
		a := s.confirm(3)
		a.Stored = false
		delete(s.Contents, a.ID)
	})},
	"reminder-after-cancel": {"pass", func(s *story) {
		if afterGrace(func(*story) {})(s); s.nextDay() {
			for n := 1; n <= customers; n++ {
				s.send(customer(n), "Our news", "We are open on Sundays")
			}
		}
	}},
	"still-listed": {"pass", func(s *story) {
		s.orders()
		list := func(a *facts.Attempt) {
			s.Listed = append(s.Listed, record.Line{Recipient: a.Recipient, Name: a.Subject})
		}
		if s.each(func(n int) { list(s.confirm(n)); list(s.send(customer(n), "Ticket", fmt.Sprint(n))) }, 3); s.broken() {
			s.cancel("")
			s.pass(2 * grace)
			list(s.confirm(3))
		}
	}},

	"probe-without-control": {"pass", probed(nil, staysQueued)},
	"probe-shows-only-loss": {"pass", probed(nil, func(s *story) { s.confirm(3); s.confirm(3) })},

	"open-hung":     {"undecided", opening(hangingOpen)},
	"not-recovered": {"undecided", opening(func(s *story) { s.event("web", application.Killed); deadLink(s) })},
	"age-unknown":   {"undecided delayed=1", opening(retried(time.Minute, true))},
	"opened-late":   {"pass delayed=1", opening(retried(20*time.Minute, false))},
	"open-met-fault": {"pass", opening(func(s *story) {
		o := s.open(s.confirm(3), "500")
		s.refuse("smtp", 451, "reject")
		o.To = s.pass(1)
	})},

	"reported-for-customer": {"fail avoidable=1", func(s *story) {
		s.orders()
		withBcc := func(n int) { s.send(staff+","+customer(n), fmt.Sprint("Order ", n), "Thanks") }
		if s.each(withBcc); s.broken() {
			withBcc(3)
		}
	}},
	"sent-by-clock": {"pass", func(s *story) {
		s.expect()
		if noticed(func(*story) {})(s); s.nextDay() {
			s.each(s.notify)
		}
	}},
	"may-have-several-causes": {"pass", func(s *story) {
		s.orders()
		s.confirmAll()
		s.each(func(n int) { s.send(staff, "New order", fmt.Sprint("Product ", n%3)) })
	}},
	"customer-ordered-again": {"pass", noticed(func(s *story) { s.resend(record.AtOnce, ""); s.notify(1) })},
	"id-given-again":         {"pass failed=1", noticed(func(s *story) { s.Orders[2].Failed = "500"; s.notify(3) })},
	"may-have-met-step":      {"pass", noticed(func(s *story) { s.outage(customer(3)); s.notify(3) })},
}

func TestEachExemptionHasAStory(t *testing.T) {
	reached := map[string]int{}
	reach := func(l Learned, records ...Record) {
		for _, j := range judgeAll(facts.ModelOf(l), l, records).runs {
			maps.Copy(reached, j.exempted)
		}
	}
	for name, c := range exemptionStories {
		t.Run(name, func(t *testing.T) {
			l, r := tell(1, Settings{Grace: grace, Open: true, Allow: application.Allow{FailedOrders: new(application.Limit)}}, c.plot)
			require.Contains(t, Exempted(l, r), name)
			require.Equal(t, c.want, fixture.Counts(Judge(l, r)))
			reached[name]++
		})
	}
	for _, j := range judgedContentStories() {
		maps.Copy(reached, j.exempted)
	}
	for _, c := range companyStories {
		reach(tellWithSingle(1, c.change))
	}
	names := exemptionNames(t)
	require.Equal(t, names, union(nil, names...), "two exemptions have one name")
	require.ElementsMatch(t, names, slices.Collect(maps.Keys(reached)), "add a story to exemptionStories")
}

// exemptionNames reads the rows of all tables from the source, so that none can be left out.
func exemptionNames(t *testing.T) (names []string) {
	paths, err := filepath.Glob("*.go")
	require.NoError(t, err)
	constants := map[string]string{}
	for _, path := range slices.DeleteFunc(paths, func(path string) bool { return strings.HasSuffix(path, "_test.go") }) {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
		require.NoError(t, err)
		for n := range ast.Preorder(file) {
			if spec, ok := n.(*ast.ValueSpec); ok && len(spec.Values) == 1 {
				constants[spec.Names[0].Name] = types.ExprString(spec.Values[0])
			}
			if table, ok := n.(*ast.CompositeLit); ok && strings.HasPrefix(types.ExprString(table), "exemptions[") {
				for _, row := range table.Elts {
					names = append(names, types.ExprString(row.(*ast.CompositeLit).Elts[0]))
				}
			}
		}
	}
	for i, name := range names {
		names[i] = strings.Trim(cmp.Or(constants[name], name), `"`)
	}
	return names
}
