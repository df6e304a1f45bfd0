package judge

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/fixture"
	"mailproof/apptest/record"
	"mailproof/harness/verify"
)

func TestTheOtherRecipientOfAnEmailMustNotGetItAgain(t *testing.T) {
	for attempts := 1; attempts <= 3; attempts++ {
		l, r := tell(1, Settings{}, func(s *story) {
			s.orders()
			s.each(func(n int) { s.send("partner-"+customer(n)+","+customer(n), fmt.Sprint("Order ", n), "Thanks") }, 3)
			for i := 0; s.broken() && i < attempts; i++ {
				s.Excused = []string{customer(3)}
				s.send("partner-"+customer(3), "Order 3", "Thanks")
			}
		})
		require.Equal(t, attempts-1, Judge(l, r).Avoidable)
	}
}

func TestAnEmailThatAlwaysComesTwiceWithAnotherLinkIsNoted(t *testing.T) {
	l, _ := tell(1, Settings{}, drafts(func(s *story, n int, _ *draft, _ draft) { s.post(s.draft(n)) }))
	require.Contains(t, fmt.Sprint(Conclude(l, nil).Notes), `customer1@example.com gets "Order 1" twice`)
	l, _ = tell(1, Settings{}, drafts(func(*story, int, *draft, draft) {}))
	require.Empty(t, Conclude(l, nil).Notes)
}

func TestARetryWithoutARecipientIsNamed(t *testing.T) {
	l, r := tell(1, Settings{}, func(s *story) {
		s.orders()
		if s.confirmAll(3); s.broken() {
			first := s.confirm(3)
			first.Stored, first.Code, first.Fault = false, 451, "dot:451"
			retry := s.send("", "", "")
			retry.Stored, retry.Code = false, 0
		}
	})
	require.Contains(t, Judge(l, r).Emails[0].Detail, "without a recipient")
}

func TestADelayOnTheFakeClockNamesTheRealTime(t *testing.T) {
	l, r := tell(1, Settings{}, func(s *story) {
		s.orders()
		if s.confirmAll(3); s.broken() {
			s.step(5 * time.Hour)
			s.confirm(3)
		}
	})
	require.Equal(t, "after 5 s of real time, and up to 5 h on the fake clock", Judge(l, r).Emails[0].Detail)
}

const staff = "anna@books.test"

func (s *story) notify(n int) { s.send(staff, fmt.Sprint("New order ", n), "Have a look") }

// noticed tells the staff of each order. plot goes on in the run with a fault.
func noticed(plot func(*story)) func(*story) {
	return func(s *story) {
		s.orders()
		s.confirmAll()
		if s.each(s.notify); s.broken() {
			plot(s)
		}
	}
}

func TestNobodyGetsOneEmailTwiceWithoutACause(t *testing.T) {
	names := strings.Fields("Ann Bob Cleo Dan Eve Finn Gus Hal")
	for name, send := range map[string]func(s *story, n int){
		"staff":                    (*story).notify,
		"a name in the subject":    func(s *story, n int) { s.send(staff, "New order from "+names[n-1], "Have a look") },
		"a watcher of the order":   func(s *story, n int) { s.send("watcher-"+customer(n), fmt.Sprint("Comment on ", n), "Hello") },
		"staff, with a new link":   func(s *story, n int) { s.send(staff, fmt.Sprint("Pack ", n), "See http://x.test/"+s.token()) },
		"a guest, with a new code": func(s *story, n int) { s.send("guest-"+customer(n), "Invitation", "Enter "+s.code()) },
		"all watchers alike":       func(s *story, n int) { s.send("watcher-"+customer(n), "New comment", "Hello") },
	} {
		twice := func(between func(*story)) func(*story) {
			return func(s *story) {
				s.orders()
				s.confirmAll()
				if s.each(func(n int) { send(s, n) }); s.broken() {
					between(s)
					send(s, customers)
				}
			}
		}
		f := Judge(tell(1, Settings{}, twice(func(*story) {})))
		require.Regexp(t, "^fail avoidable=1", fixture.Counts(f), name)
		f = Judge(tell(1, Settings{}, twice((*story).loseReply)))
		require.Regexp(t, "^pass unavoidable=1", fixture.Counts(f), name)
	}
}

func TestStaffMustNotGetEachNoticeTwiceWithoutAFault(t *testing.T) {
	l, _ := tell(1, Settings{}, func(s *story) { noticed(func(*story) {})(s); s.each(s.notify) })
	require.Equal(t, "fail avoidable=8", fixture.Counts(Conclude(l, nil).Faults[0]))
}

func TestASubscriberMustNotGetABulkEmailTwice(t *testing.T) {
	for addresses, copies := range map[int]int{20: 0, 18: 2, 1: 0} {
		f := Judge(tell(1, Settings{}, after(func(s *story) {
			s.Flood = &record.Flood{From: s.pass(1)}
			for i := range 20 {
				s.send(fmt.Sprintf("reader%d@example.com", i%addresses), "News", "Hello")
			}
		})))
		require.Equal(t, copies, f.Avoidable, "%d addresses", addresses)
		require.Equal(t, copies > 0, f.Verdict == verify.Fail)
	}
}
