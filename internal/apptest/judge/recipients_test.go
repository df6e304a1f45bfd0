package judge

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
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
	require.Equal(t, "after about 5 h on the fake clock, 5 s of real time", Judge(l, r).Emails[0].Detail)
}
