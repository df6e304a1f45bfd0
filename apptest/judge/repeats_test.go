package judge

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/fixture"
	"mailproof/apptest/record"
)

// resend runs order again for customer 1.
func (s *story) resend(when record.Occasion, failed string) {
	s.Repeats = append(s.Repeats, record.Repeat{Order: record.Order{Email: customer(1), From: s.pass(1), To: s.pass(1), Failed: failed}, When: when})
}

// comeBack lets customer 1 order in the place of customer 2.
func (s *story) comeBack(failed string) {
	s.resend(record.AfterEmail, failed)
	s.Repeats[0].InPlaceOf, s.Orders = customer(2), slices.Delete(s.Orders, 1, 2)
}

// failAtCommit makes the order of customer 1 fail at a step.
func (s *story) failAtCommit(sends bool) {
	s.Fault, s.Orders[0].Failed = faults.StepReplyLost, "500"
	own := []string{customer(1)}
	s.Breaks = &record.Breaks{
		Steps: []faults.Step{{Process: "web", Service: "postgres", Name: "COMMIT"}},
		Cases: []faults.Case{{Label: "web: COMMIT", Customers: own, Committed: own, From: s.pass(1), To: s.pass(1), Sends: sends}},
	}
}

func countsAndIDs(l Learned, r Record) string {
	f := Judge(l, r)
	said := fixture.Counts(f)
	for _, c := range f.Causes {
		said += " " + c.ID
	}
	return said
}

func TestAnOrderThatIsSentAgainIsOwedItsEmailOnce(t *testing.T) {
	type plot = []func(*story)
	var (
		email        = func(s *story) { s.confirm(1) }
		again        = func(s *story) { s.resend(record.AfterSuccess, "") }
		retry        = func(s *story) { s.resend(record.AfterFailure, "") }
		refused      = func(s *story) { s.resend(record.AfterFailure, "409") }
		fails        = func(s *story) { s.Orders[0].Failed = "500" }
		webBreaks    = func(s *story) { s.failAtCommit(false) }
		senderBreaks = func(s *story) { s.failAtCommit(true) }
		nextBreaks   = func(s *story) {
			s.send("admin@shop.test", "Notice", "")
			s.Breaks.Cases = append(s.Breaks.Cases, faults.Case{Label: "worker: COMMIT", From: s.pass(1), To: s.pass(1), Sends: true})
		}
		newRow = func(s *story) {
			subject := fmt.Sprint("Order ", 20+len(s.Rows))
			s.send(customer(1), subject, "Thank you for order 20")
			s.Listed = append(s.Listed, record.Line{Recipient: customer(1), Name: subject})
		}
	)
	for name, c := range map[string]struct {
		plot plot
		want string
	}{
		"ignored":                        {plot{email, again}, "pass"},
		"refused":                        {plot{email, refused}, "pass"},
		"sent twice":                     {plot{email, again, email}, "fail avoidable=1 order-not-idempotent"},
		"refused, but sent":              {plot{email, refused, email}, "fail avoidable=1 order-not-idempotent"},
		"expect lists both rows":         {plot{newRow, again, newRow}, "fail avoidable=1 order-not-idempotent"},
		"the retry sends it":             {plot{fails, retry, email}, "pass failed=1"},
		"the retry fails too":            {plot{fails, refused}, "pass failed=1"},
		"only marked as seen":            {plot{webBreaks, retry}, "fail lost=1 failed=1 seen-but-not-sent"},
		"the 250 was lost":               {plot{email, (*story).loseReply, fails, retry, email}, "pass unavoidable=1 failed=1"},
		"the order's step is no excuse":  {plot{webBreaks, email, retry, email}, "fail avoidable=1 failed=1 order-not-idempotent"},
		"nor is that of a later email":   {plot{webBreaks, email, nextBreaks, retry, email}, "fail avoidable=1 failed=1 others=1 order-not-idempotent"},
		"the sender could not record it": {plot{email, senderBreaks, retry, email}, "pass unavoidable=1 failed=1"},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, c.want, countsAndIDs(tell(1, Settings{}, func(s *story) {
				s.orders()
				s.confirmAll(1)
				if name == "expect lists both rows" {
					s.each(func(n int) {
						s.Listed = append(s.Listed, record.Line{Recipient: customer(n), Name: fmt.Sprint("Order ", n)})
					}, 1)
				}
				for _, do := range c.plot {
					if s.broken() {
						do(s)
					}
				}
			})))
		})
	}
}

func TestAReturningCustomerGetsAReminderForEachOrder(t *testing.T) {
	for copies, want := range map[int]string{2: "pass", 4: "fail avoidable=2 reminder-repeated"} {
		require.Equal(t, want, countsAndIDs(tell(1, Settings{}, func(s *story) {
			remind := func(n int) { s.send(customer(n), "Reminder", "Please pay") }
			s.orders()
			if s.confirmAll(2); s.broken() {
				s.comeBack("")
				s.confirm(1)
			}
			if s.nextDay() {
				s.each(remind, 2)
			}
			for i := 1; s.broken() && i < copies; i++ {
				remind(1)
			}
		})))
	}
}

func TestAReturningCustomerIsOwedEachEmailAgain(t *testing.T) {
	names := []string{"", "Ann", "Bob", "Cy", "Di", "Ed", "Flo", "Gus", "Hal"}
	for kind, write := range map[string]func(s *story, who, n int) (subject, text string){
		"constant": func(*story, int, int) (string, string) { return "Receipt", "Thanks" },
		"of the order": func(_ *story, _, n int) (string, string) {
			return fmt.Sprint("Order ", n), fmt.Sprint("https://shop.test/orders/", 7000000+n)
		},
		"of the customer": func(_ *story, who, _ int) (string, string) {
			return "Thank you, " + names[who], "https://shop.test/account/" + customer(who)
		},
		"a name from $N": func(_ *story, _, n int) (string, string) { return "Receipt", "Hello " + names[n] + ", thank you" },
		"random":         func(s *story, _, _ int) (string, string) { return "Your code", "Code: " + s.code() },
	} {
		for _, c := range []struct {
			emails       int
			failed, want string
		}{
			{1, "", "pass"},
			{0, "409", "pass"},
			{0, "", "fail lost=1 returning-customer-skipped"},
			{2, "", "fail avoidable=1 duplicate-unexplained"},
		} {
			t.Run(kind+": "+c.want, func(t *testing.T) {
				l, r := tell(1, Settings{}, func(s *story) {
					send := func(who, n int) { subject, text := write(s, who, n); s.send(customer(who), subject, text) }
					ship := func(who int) { s.send(customer(who), "Shipped", "On its way") }
					s.orders()
					s.each(func(n int) { send(n, n); ship(n) }, 2)
					if s.broken() {
						s.comeBack(c.failed)
						for range c.emails {
							send(1, 2)
						}
						ship(1)
					}
				})
				require.Equal(t, c.want, countsAndIDs(l, r))
			})
		}
	}
}

func TestOnlyTheSecondEmailOfAReturningCustomerMustWork(t *testing.T) {
	for failed, want := range map[string]string{"": "pass", "404": "fail unusable=1"} {
		l, r := tell(1, Settings{Open: true}, opening(func(s *story) {
			s.open(s.confirm(3), "")
			s.Opens[0].Failed = "404" // its token was replaced
			s.comeBack("")
			s.Rows[1].Stored = false
			second := s.send(customer(1), "Order 2", "Thank you for order 2")
			require.Equal(t, 2, facts.NumberFor((*facts.Record)(&s.Record).Repeats, (*facts.Record)(&s.Record).Opens, *second))
			s.open(second, failed)
		}))
		require.Equal(t, want, fixture.Counts(Judge(l, r)))
	}
}
