package judge

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/facts"
	"mailproof/apptest/fixture"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
)

func TestAnEmailThatHasLostItsTextFails(t *testing.T) {
	third := func(text string) func(*story) {
		return func(s *story) {
			s.orders()
			if s.confirmAll(3); s.broken() {
				s.send(customer(3), "Order 3", text)
			}
		}
	}
	plots{
		"it is empty":     {"fail unexpected=1", third(" \r\n")},
		"it only differs": {"pass", third("Sorry for the delay")},
		"the second copy is empty": {"fail unexpected=1", func(s *story) {
			s.orders()
			if s.confirmAll(); s.broken() {
				s.loseReply()
				s.send(customer(customers), fmt.Sprint("Order ", customers), "")
			}
		}},
		"it never has a text": {"pass", func(s *story) {
			s.orders()
			s.confirmAll()
			s.each(func(n int) { s.send(customer(n), "Your code is "+s.code(), "") })
		}},
		"a notice of another kind is empty": {"fail unexpected=1", after(func(s *story) { s.send(customer(3), "Something went wrong", "") })},
		"the same from an application that also says things in subjects": {"pass others=1", func(s *story) {
			s.orders()
			s.each(func(n int) { s.send(customer(n), "Your order is confirmed", "") })
			if s.broken() {
				s.send(customer(3), "Something went wrong", "")
			}
		}},
		"a retry has no subject either":  {"fail unexpected=1", after(func(s *story) { s.loseReply(); s.send(customer(3), "", "") })},
		"the same in place of the email": {"fail unexpected=1", instead(func(s *story) { s.rejectAtDot(3); s.send(customer(3), "", "") })},
		"the same for a failed order": {"fail unexpected=1 failed=1", func(s *story) {
			s.orders(3)
			s.expect(map[bool]int{true: 3}[s.broken()])
			if s.confirmAll(3); s.broken() {
				s.send(customer(3), "", "")
			}
		}},
		"the same in a run that was cut short": {"fail unexpected=1", after(func(s *story) { s.send(customer(3), "", ""); s.Skipped = "no child" })},
	}.judge(t, Settings{})
	emptyRetry := Judge(tell(1, Settings{}, instead(func(s *story) { s.rejectAtDot(3); s.send(customer(3), "", "") })))
	require.EqualValues(t, emptyText, emptyRetry.Causes[0].ID)
	alwaysEmpty, _ := tell(1, Settings{}, func(s *story) { s.orders(); s.each(func(n int) { s.send(customer(n), "", "") }) })
	require.Equal(t, "fail unexpected=8", fixture.Counts(Conclude(alwaysEmpty, nil).Faults[0]))
	require.Contains(t, Judge(tell(1, Settings{}, third("Sorry"))).Notes[0], "1 email had a text that was not seen")
}

func TestEachFindingHasItsOwnEvidence(t *testing.T) {
	l, r := tell(1, Settings{WithinWritten: true}, func(s *story) {
		s.orders()
		if s.confirmAll(3, 5); s.broken() {
			s.confirm(4)
			s.pass(2 * time.Minute)
			s.confirm(5)
			s.confirm(5)
		}
	})
	var got []string
	for _, found := range Conclude(l, []Record{r}).Distinct() {
		f := found.Example
		require.Equal(t, "1 of 8 not arrived, 2 avoidable duplicates, 1 arrived late", found.Faults[0].Counts())
		got = append(got, fmt.Sprintf("%d %s, advice %d, longer %t", len(f.Emails), f.Groups()[0].What, len(f.Advice), f.LongerCommand+f.Reason != ""))
	}
	require.Equal(t, []string{
		"1 not arrived, advice 4, longer true", "2 duplicated, avoidable, advice 4, longer false", "1 arrived late, advice 3, longer false",
	}, got)
}

func TestTheEmailsOfAFindingAddUp(t *testing.T) {
	f := result.Fault{Emails: []result.Mail{{Detail: "a"}, {Detail: "a"}, {Detail: "b"}}}
	require.Contains(t, result.Finding{Example: f}.Rest(), "1 more with another timeline, 3 in all")
}

func TestAdviceNamesARefusalBesideAnAcceptedRecipient(t *testing.T) {
	for to, partial := range map[string]bool{"archive@shop.test," + customer(3): true, customer(3): false} {
		f := Judge(tell(1, Settings{}, func(s *story) {
			s.orders()
			if s.confirmAll(3); s.broken() {
				a := s.send(to, "Order 3", "x")
				a.Stored, a.DotAt, a.Code = false, 0, 451
			}
		}))
		require.Equal(t, partial, strings.Contains(strings.Join(f.Advice, " "), "raise no error"), to)
	}
}

func TestAFindingWithoutAFaultSpeaksOfWhatTheFileHas(t *testing.T) {
	l, _ := tell(1, Settings{}, func(s *story) { s.orders(); s.confirm(1) })
	f := Conclude(l, nil).Faults[0]
	require.Empty(t, f.Emails[0].Name)
	require.Equal(t, "No fault was injected.", f.Circumstances())
	require.Equal(t, "Without any fault, 7 emails did not arrive.", f.Causes[0].Finding)
	require.Contains(t, strings.Join(f.Advice, " "), "The file names no processes")
}

func TestAnEmailThatArrivedIsNeverCalledLost(t *testing.T) {
	l, r := tell(1, Settings{}, stories["a retry in another language"].plot)
	f := Judge(l, r)
	require.Equal(t, "fail unexpected=1", fixture.Counts(f))
	require.Regexp(t, "Order 3.*Bestellung 3|Thank you.*Danke", f.Emails[0].Detail)
	require.Contains(t, fmt.Sprint(f.Emails[0].Moments), "attempt 2")
	require.True(t, facts.ModelOf(l).View((*facts.Record)(&r)).Missing, "it may be a notice, so the run waits")
	plots{
		"a notice, and then the email": {"pass others=1", instead(func(s *story) { s.send(customer(3), "Sorry", "Later"); s.confirm(3) })},
		"more words, and another text": {"fail unexpected=1", instead(func(s *story) { s.send(customer(3), "Order 3 failed", "Sorry") })},
		"no subject": {"fail unexpected=1", func(s *story) {
			s.expect()
			instead(func(s *story) { s.send(customer(3), "", "Thank you for order 3") })(s)
		}},
		"an email of another known kind": {"fail lost=1 others=1", func(s *story) {
			s.orders()
			s.each(func(n int) { s.send(customer(n), "Invoice", "Please pay") })
			if s.confirmAll(3); s.broken() {
				s.send(customer(3), "Invoice", "It is overdue")
			}
		}},
		"another code than expect printed": {"fail unexpected=1", func(s *story) {
			s.each(func(n int) {
				s.Listed = append(s.Listed, record.Line{Recipient: customer(n), Name: "Code " + s.code()})
				if s.broken() && n == 3 {
					s.send(customer(n), "Code "+s.code(), "Hello")
				} else {
					s.send(customer(n), s.Listed[n-1].Name, "Hello")
				}
			})
		}},
	}.judge(t, Settings{})
}
