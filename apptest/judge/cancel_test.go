package judge

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/fixture"
	"mailproof/apptest/record"
)

const grace = 5 * time.Second

// cancel lets customer 3 cancel.
func (s *story) cancel(failed string) {
	s.Cancels = append(s.Cancels, record.Cancel{Email: customer(3), From: s.pass(1), To: s.pass(1), Failed: failed})
}

func (s *story) event(process, what string) {
	s.Events = append(s.Events, application.Event{At: s.pass(1), Process: process, What: what})
}

func TestVerdictOnCancellations(t *testing.T) {
	late := func(s *story) { s.cancel(""); s.pass(grace + time.Second) }
	drawn := func(s *story, n int) { s.send(customer(n), "Order for "+s.letters(), "Code "+s.letters()) }
	for name, c := range map[string]struct {
		usual func(s *story, n int) // the order's email; nil for confirm
		then  func(s *story)        // all but customer 3 have theirs
		want  string
	}{
		"nothing is sent":              {then: late, want: "pass"},
		"sent after the grace":         {then: func(s *story) { late(s); s.confirm(3) }, want: "fail unexpected=1"},
		"sent again after the arrival": {then: func(s *story) { s.confirm(3); late(s); s.confirm(3) }, want: "fail unexpected=1 avoidable=1"},
		"begun within the grace, stored long after it": {want: "pass", then: func(s *story) {
			s.cancel("")
			s.pass(grace - time.Second)
			a := s.confirm(3)
			a.StoredAt = s.pass(time.Minute)
			a.To = a.StoredAt
		}},
		"the grace stands still while a process is down": {want: "pass", then: func(s *story) {
			s.event("relay", application.Killed)
			late(s)
			s.event("relay", "started")
			s.pass(grace - time.Second)
			s.confirm(3)
			s.pass(grace)
		}},
		"the grace goes on after a pause": {want: "fail unexpected=1", then: func(s *story) {
			s.cancel("")
			s.pass(grace - time.Second)
			s.event("worker", application.Paused)
			s.pass(time.Minute)
			s.event("worker", application.Resumed)
			s.pass(2 * time.Second)
			s.confirm(3)
		}},
		"a process never comes back": {want: "undecided", then: func(s *story) { s.event("relay", application.Ended+"1"); late(s); s.confirm(3) }},
		"a notice":                   {want: "pass others=1", then: func(s *story) { late(s); s.send(customer(3), "Order 3 was cancelled", "Sorry") }},
		"a notice with the subject of the order": {want: "pass others=1", then: func(s *story) {
			s.confirm(3)
			late(s)
			s.send(customer(3), "Order 3", "We have cancelled it")
		}},
		"a notice, and the order's email too": {want: "fail unexpected=1 others=1", then: func(s *story) {
			late(s)
			s.send(customer(3), "Order 3", "We have cancelled it")
			s.confirm(3)
		}},
		"a new code is no notice": {
			usual: func(s *story, n int) { s.send(customer(n), "Code "+s.code(), "Enter "+s.code()) },
			then:  func(s *story) { late(s); s.send(customer(3), "Code "+s.code(), "Enter "+s.code()) }, want: "fail unexpected=1",
		},
		"subject and text differ each time": {usual: drawn, then: func(s *story) { late(s); drawn(s, 3) }, want: "undecided others=1"},
		"but the same bytes were tried before": {usual: drawn, want: "fail unexpected=1", then: func(s *story) {
			a := s.send(customer(3), "Order for KLM", "Code MLK")
			a.Stored, a.Code, a.BodyHash = false, 451, "same"
			late(s)
			s.send(customer(3), "Order for KLM", "Code MLK").BodyHash = "same"
		}},
		"expect that ignores cancellations allows nothing": {want: "fail unexpected=1", then: func(s *story) { late(s); s.confirm(3); s.expect() }},
		"expect leaves out who got the email in time":      {want: "pass", then: func(s *story) { s.confirm(3); late(s); s.expect(3) }},
		"cancel fails while the email waits":               {want: "invalid", then: func(s *story) { s.cancel("exit status 22"); s.pass(time.Minute); s.confirm(3) }},
		"cancel is refused after the email":                {want: "skipped", then: func(s *story) { s.confirm(3); s.cancel("exit status 22") }},
		"cancel cannot be run":                             {want: "invalid", then: func(s *story) { s.confirm(3); s.cancel("not found"); s.Cancels[0].Broken = true }},
		"another customer's email is dropped": {want: "fail lost=1", then: func(s *story) {
			late(s)
			s.Rows = s.Rows[1:]
		}},
	} {
		t.Run(name, func(t *testing.T) {
			l, r := tell(1, Settings{Grace: grace}, func(s *story) {
				s.orders()
				s.each(func(n int) {
					if c.usual == nil {
						s.confirm(n)
					} else {
						c.usual(s, n)
					}
				}, 3)
				if s.broken() {
					c.then(s)
				}
			})
			f := Judge(l, r)
			require.Equal(t, c.want, fixture.Counts(f), f.Said())
		})
	}
}

func TestExpectMayKeepTheReceiptOfACancelledOrder(t *testing.T) {
	for sent, want := range map[string]string{"Receipt": "pass", "Ticket": "fail unexpected=1"} {
		l, r := tell(1, Settings{Grace: grace}, func(s *story) {
			s.orders()
			s.each(func(n int) {
				for _, what := range []string{"Receipt", "Ticket"} {
					s.send(customer(n), fmt.Sprint(what, " ", n), what)
					s.Listed = append(s.Listed, record.Line{Recipient: customer(n), Name: fmt.Sprint(what, " ", n)})
				}
			}, 3)
			if s.broken() {
				s.cancel("")
				s.pass(time.Minute)
				s.send(customer(3), sent+" 3", sent)
				s.Listed = append(s.Listed, record.Line{Recipient: customer(3), Name: "Receipt 3"})
			}
		})
		require.Equal(t, want, fixture.Counts(Judge(l, r)), sent)
	}
}
