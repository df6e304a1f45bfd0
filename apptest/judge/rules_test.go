package judge

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/fixture"
	"mailproof/apptest/record"
)

// instead replaces the email of customer 3 in the run with a fault.
func instead(plot func(*story)) func(*story) {
	return func(s *story) {
		s.orders()
		if s.confirmAll(3); s.broken() {
			plot(s)
		}
	}
}

func (s *story) refuse(transport string, code int, fault string) {
	a := s.over(transport, 3)
	a.Stored, a.Code, a.Reply, a.Fault = false, code, fmt.Sprint(code), fault
}

func (s *story) killInAttempt(n int) {
	a := s.confirm(n)
	a.Stored, a.PeerGone = false, true
	s.event("worker", application.Killed)
}

// outage breaks a service while these customers order.
func (s *story) outage(customers ...string) {
	s.Breaks = &record.Breaks{Cases: []faults.Case{{Label: "redis", Customers: customers, From: s.pass(1), To: s.pass(1)}}}
}

// slowCommit delays the only step of the third order that a proxy can see.
func (s *story) slowCommit() {
	commit := faults.Step{Process: "web", Service: application.Postgres, Name: "COMMIT"}
	s.Fault = faults.StepSlow
	s.Breaks = &record.Breaks{Steps: []faults.Step{commit}, Cases: []faults.Case{{Label: commit.Label(), Customers: []string{customer(3)}}}}
}

// queued leaves the emails of all customers but the first in their queue.
func queued(s *story) { s.orders(); s.confirm(1); s.Pending = new(customers - 1) }

// stories reach the rules and the ids that no saved record has. want is the rule, and the ids.
var stories = plots{
	"no retry after a long outage":       {"loss retries-stop", probed(new(record.RetryControl), staysQueued)},
	"a loss while the steps are learned": {"loss lost-without-fault", instead(func(s *story) { s.Skipped = "not learned"; s.pass(time.Minute) })},
	"a skipped run that did not wait":    {"not-injected", instead(func(s *story) { s.Skipped = "no child" })},
	"a loss without a witness":           {"loss lost-without-fault", instead(func(s *story) { s.Witness = "" })},
	"a loss before the first case":       {"loss lost-without-fault", instead(func(s *story) { s.outage(customer(8)) })},
	"the same with a workload": {"loss lost-without-fault", func(s *story) {
		if s.confirmAll(3); s.broken() {
			s.outage()
		}
	}},
	"a half-done order without a witness": {"no-witness", instead(func(s *story) { s.Witness, s.Orders[2].Failed, s.Committed = "", "500", []string{customer(3)} })},
	"no evidence":                         {"loss lost-unexplained", instead(func(*story) {})},
	"a retry that fails":                  {"loss retry-fails", instead(func(s *story) { s.rejectAtDot(3); s.failInsert("23505", 9, customer(3)) })},
	"a loss in an outage":                 {"loss lost-in-outage", instead(func(s *story) { s.outage(customer(3)) })},
	"an order that was not stored":        {"loss order-forgotten", instead(func(s *story) { s.outage(customer(3)); s.expect(3) })},
	"a permanent error is not awaited":    {"loss request-refused", instead(func(s *story) { s.refuse("ses", 422, ""); s.Pending = new(1) })},
	"a job that never moves":              {"loss job-not-recovered", instead(func(s *story) { s.killInAttempt(3); s.Pending = new(1); s.nextDay() })},
	"the same without a moved clock":      {"open-finding job-not-recovered", instead(func(s *story) { s.killInAttempt(3); s.Pending = new(1) })},
	"a kill that met no attempt":          {"loss lost-unexplained", instead(func(s *story) { s.event("worker", application.Killed); s.Pending = new(1); s.nextDay() })},
	"the sender hangs up":                 {"finding timeout-too-short", instead(func(s *story) { s.confirm(3).PeerGone = true; s.confirm(3) })},
	"a repeat sends again":                {"finding order-not-idempotent", instead(func(s *story) { s.confirm(3); s.resend(record.AtOnce, ""); s.confirm(1) })},
	"a retry sends nothing": {"loss seen-but-not-sent", func(s *story) {
		s.orders(1)
		if s.confirmAll(1); s.broken() {
			s.resend(record.AfterFailure, "")
		}
	}},
	"a second order sends nothing": {"loss returning-customer-skipped", instead(func(s *story) { s.confirm(3); s.comeBack("") })},
	"the queue stops": {"loss sending-stops", func(s *story) {
		if s.broken() {
			s.outage(customer(6))
		}
		s.orders()
		s.confirmAll(6, 7, 8)
	}},
	"one of two recipients": {"loss rejected-recipient-ignored", instead(func(s *story) {
		a := s.send("archive@shop.test,"+customer(3), "Order 3", "x")
		a.Stored, a.DotAt, a.Code = false, 0, 451
	})},
	"again to all recipients": {"finding all-recipients-repeated", instead(func(s *story) {
		a := s.send(customer(3)+",archive@shop.test", "Order 3", "Thank you for order 3")
		a.Stored, a.DotAt, a.Fault = false, 0, "451"
		s.confirm(3)
	})},
	"a retry that is queued twice": {"finding duplicate-unexplained", instead(func(s *story) { s.refuse("smtp", 451, "451"); s.confirm(3); s.confirm(3) })},
	"a whole batch again":          {"finding batch-repeated", instead(func(s *story) { s.refuse("smtp", 451, "451"); s.confirm(2); s.confirm(3) })},
	"a batch again after SIGTERM": {"finding no-graceful-shutdown", instead(func(s *story) {
		s.confirm(3)
		s.event("worker", application.Terminated)
		s.confirmAll()
	})},
	"again after SIGTERM":              {"finding no-graceful-shutdown", instead(func(s *story) { s.confirm(3); s.event("worker", application.Terminated); s.confirm(3) })},
	"again in an outage":               {"finding repeated-in-outage", instead(func(s *story) { s.outage(); s.confirm(3); s.confirm(3) })},
	"again without a key":              {"finding no-idempotency-key", instead(func(s *story) { s.over("resend", 3); s.over("resend", 3) })},
	"again after a lost reply":         {"finding unavoidable-duplicates", instead(func(s *story) { s.confirm(3); s.loseReply(); s.confirm(3) })},
	"arrived, and pending":             {"finding still-pending", instead(func(s *story) { s.confirm(3); s.Pending = new(1) })},
	"an empty text":                    {"finding empty-text", instead(func(s *story) { s.send(customer(3), "Order 3", "") })},
	"an order fails with its email":    {"finding orders-fail", instead(func(s *story) { s.refuse("smtp", 451, "451"); s.Orders[2].Failed, s.Orders[2].To = "500", s.Closed })},
	"an order fails by itself":         {"nothing-found", instead(func(s *story) { s.Orders[2].Failed = "500" })},
	"orders hang":                      {"open-finding orders-hang", hanging(func(*story) {})},
	"an order hangs after its attempt": {"finding orders-fail orders-hang", hanging(func(s *story) { s.confirm(3); s.loseReply() })},
	"cancel is refused":                {"cancel-refused", instead(func(s *story) { s.confirm(3); s.cancel("409") })},
	"cancel fails":                     {"cancel-failed", instead(func(s *story) { s.cancel("500"); s.confirm(3) })},
	"the grace does not pass":          {"cancel-unclear", instead(func(s *story) { s.cancel("") })},
	"a retry in another language":      {"finding email-changed", instead(func(s *story) { s.refuse("smtp", 451, "451"); s.send(customer(3), "Bestellung 3", "Danke") })},
	"a notice while a job waits":       {"open-finding email-changed", instead(func(s *story) { s.send(customer(3), "Sorry", "Later"); s.Pending = new(1) })},
	"a slow COMMIT loses the email":    {"loss job-before-commit", instead((*story).slowCommit)},
	"the same, but its job waits":      {"open-finding lost-unexplained", instead(func(s *story) { s.slowCommit(); s.Pending = new(1) })},
	"a failed COMMIT is ignored":       {"loss error-swallowed", instead(func(s *story) { s.slowCommit(); s.Fault = faults.StepFails })},
	"an outage that was not felt":      {"outage-not-felt", inOutage(time.Minute, func(s *story) { s.confirm(3) })},
	"a stranger": {"strangers", func(s *story) {
		if s.confirmAll(); s.broken() {
			s.confirm(20)
		}
	}},
	"expect prints nothing": {"no-recipient", func(s *story) {
		if s.Listed = []record.Line{}; !s.broken() {
			s.expect()
			s.confirmAll()
		}
	}},
	"a link does not work": {"finding does-not-work", opening(deadLink)},
	"a link has expired":   {"finding arrives-expired", opening(retried(time.Minute, false))},
	"open hangs":           {"open-unclear", opening(hangingOpen)},
	"slow before the flood too": {"slow-without-flood", func(s *story) {
		s.orders()
		s.pass(10 * time.Second)
		if s.each(func(n int) { a := s.confirm(n); a.StoredAt = a.To }); s.broken() {
			s.Flood = &record.Flood{From: s.Orders[4].From, FreeCPU: 1}
		}
	}},
}

func TestEachRuleAndEachDefectHasItsEvidence(t *testing.T) {
	var reached []string
	reach := func(j *judgement) string {
		names := []string{j.rule.name}
		for _, c := range j.report().Causes {
			names = append(names, c.ID)
		}
		reached = union(reached, names...)
		return strings.Join(names, " ")
	}
	for name, c := range stories {
		t.Run(name, func(t *testing.T) {
			l, r := tell(1, Settings{Grace: grace, Open: true}, c.plot)
			l.Settings.Expect, l.Settings.Allow = l.Runs[0].Listed != nil, application.Allow{FailedOrders: new(application.Limit)}
			require.Equal(t, c.want, reach(judgeRun(facts.ModelOf(l), (*facts.Record)(&r))))
		})
	}
	unsent, _ := tell(1, Settings{}, queued)
	require.Equal(t, "loss queued-not-sent", reach(judgeAll(facts.ModelOf(unsent), unsent, nil).runs[0]))
	for _, j := range judgedContentStories() {
		reach(j)
	}
	eachSavedCase(t, func(_ string, s fixture.Saved) {
		for _, j := range judgeAll(facts.ModelOf(s.Learned), s.Learned, s.Records).runs {
			reach(j)
		}
	})
	all := IDs()
	for _, r := range rules {
		all = append(all, r.name)
	}
	require.ElementsMatch(t, all, reached)
}

func TestTheWorstFindingIsFirstAndInTheLastLine(t *testing.T) {
	l, twice := tell(1, Settings{}, stories["a whole batch again"].plot)
	_, stops := tell(1, Settings{}, stories["the queue stops"].plot)
	result := Conclude(l, []Record{twice, stops})
	worst := result.Distinct()[0]
	require.EqualValues(t, sendingStops, worst.ID)
	require.Regexp(t, "^2 .*"+regexp.QuoteMeta(worst.Text), result.Headline())
}
