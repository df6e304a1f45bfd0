package judge

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/facts"
	"mailproof/fakes/ledger"
)

// hangUp ends an attempt at MAIL, so before it has a recipient.
func (s *story) hangUp() {
	from := s.pass(time.Millisecond)
	s.Rows = append(s.Rows, facts.Attempt{
		ID: int64(len(s.Rows) + 1), Session: from, Transport: "smtp", From: from, To: s.pass(time.Millisecond),
		Fault: "mail:421", Code: 421, Reply: "421 closing", ReplyWritten: true,
	})
}

func TestATimelineShowsAFaultThatNamedNoRecipient(t *testing.T) {
	const (
		hungUp  = `an attempt, for this or another email, failed before it named a recipient: not stored, reply "421 closing"`
		resumed = "the mail server stopped refusing connections"
	)
	refuse := func(s *story) {
		s.Fault = "refused"
		s.Repaired = s.pass(8 * time.Second)
	}
	nothing := func(*story) {}
	for name, c := range map[string]struct {
		beforeOrders, beforeEmails, afterEmails func(*story)
		first                                   string
	}{
		"a hang-up while the email waited": {nothing, (*story).hangUp, nothing, hungUp},
		"a hang-up before its order":       {(*story).hangUp, nothing, nothing, "attempt 1"},
		"a hang-up after its last copy":    {nothing, nothing, (*story).hangUp, "attempt 1"},
		"an outage while the email waited": {nothing, refuse, nothing, resumed},
		"an outage before its order":       {refuse, nothing, nothing, "attempt 1"},
	} {
		l, r := tell(1, Settings{}, func(s *story) {
			if !s.broken() {
				s.orders()
				s.confirmAll()
				return
			}
			c.beforeOrders(s)
			s.orders()
			c.beforeEmails(s)
			s.confirmAll()
			s.confirm(3)
			c.afterEmails(s)
		})
		moments := Judge(l, r).Causes[0].Emails[0].Moments
		require.True(t, strings.HasPrefix(moments[0].Text, c.first), "%s: %v", name, moments)
		require.Contains(t, moments[len(moments)-1].Text, "attempt 2", name)
	}
}

func TestTheTimelineOfAMissingEmailCoversItsWait(t *testing.T) {
	l, r := tell(1, Settings{}, func(s *story) {
		if !s.broken() {
			s.orders()
			s.confirmAll()
			return
		}
		s.breakSteps("web: INSERT orders", "web: INSERT outbox", "worker: DELETE outbox")
		s.confirm(1)
		s.confirm(3)
		s.step(facts.Horizon)
		s.pass(time.Minute)
	})
	moments := Judge(l, r).Causes[0].Emails[0].Moments
	clock := moments[len(moments)-2]
	end := moments[len(moments)-1]
	require.Equal(t, "the application's clock had been moved forward by 25 h", clock.Text)
	require.Equal(t, "the run ended", end.Text)
	require.InDelta(t, 60, end.Seconds-clock.Seconds, 0.01)
}

func TestNoSingleGapBetweenCopiesStandsForAll(t *testing.T) {
	one := copyPattern{pairs: 1, atOnce: 1, gaps: []time.Duration{3 * time.Second}}
	require.Equal(t, "The copies were sent side by side, and began 3.00 s apart.", one.String())
	several := copyPattern{pairs: 3, atOnce: 2, gaps: []time.Duration{0, time.Second, time.Minute}}
	require.Equal(t, "The copies were sent side by side for 2 of 3 extra copies, and began 0.00 to 60.00 s apart (median 1.00 s).", several.String())
	require.Equal(t, "0.02 and 1.57 s apart", apart([]time.Duration{20 * time.Millisecond, 1570 * time.Millisecond}))
}

func TestAnotherEmailToTheSameCustomerCountsAsBetweenTwoCopies(t *testing.T) {
	receipt := func(id int64) facts.Attempt { return facts.Attempt{ID: id, From: id, Recipient: "ann@shop.test"} }
	own := []facts.Attempt{receipt(1), receipt(2), receipt(4)}
	ticket := facts.Attempt{ID: 3, From: 3, Recipient: "ann@shop.test"}
	for want, all := range map[string][]facts.Attempt{"no other email between": own, "other emails between": append(own, ticket)} {
		r := facts.ModelOf(Learned{}).Read(&facts.Record{Rows: all})
		var p copyPattern
		p.add(r, own, own[0], own[2])
		require.Contains(t, p.String(), want)
	}
}

func TestADuplicateAtResendDoesNotClaimThatTheFirstAttemptHadAKey(t *testing.T) {
	l, r := tell(1, Settings{}, withWorker("resend", func(s *story) {
		s.by("worker", "resend", 3)
		s.loseReply()
		s.by("worker", "resend", 3)
		s.by("worker", "resend", 4)
	}))
	require.Equal(t, "the two attempts did not share an Idempotency-Key", Judge(l, r).Causes[0].Emails[0].Detail)
}

func TestATimelineShowsThatTheLaterCopyHadWaitedForItsGreeting(t *testing.T) {
	email := Judge(tell(1, Settings{}, withWorker("smtp", func(s *story) {
		held := s.connect("worker", 0)
		s.pass(time.Second)
		s.by("worker", "smtp", 3)
		c := &s.Connections[held-1]
		c.Lines = append(c.Lines, ledger.Line{At: s.pass(1), Kind: ledger.LineServer, Text: "220 ready"})
		s.on(held, "smtp", 3)
		s.by("worker", "smtp", 4)
	}))).Causes[0].Emails[0]
	require.Len(t, email.Moments, 3)
	require.Regexp(t, `attempt 2 .* 1\.01 s`, email.Moments[0].Text)
	require.Contains(t, email.Detail, "had waited for its greeting")
}

func TestATimelineTellsAResetFromAClose(t *testing.T) {
	require.Contains(t, describe(facts.Attempt{To: 1, Fault: "rcpt:reset"}), "reset the connection")
	require.Contains(t, describe(facts.Attempt{To: 1, Fault: "rcpt:drop"}), "closed the connection")
}

func TestARunWithFewerOrdersThanUsualSaysSo(t *testing.T) {
	for _, leftOut := range []int{0, 1} {
		f := Judge(tell(1, Settings{}, func(s *story) {
			for n := 1; n <= customers; n++ {
				if !s.broken() || n <= customers-leftOut {
					s.order(n, "")
					s.confirm(n)
				}
			}
		}))
		require.Equal(t, leftOut > 0, strings.Contains(strings.Join(f.Notes, " "), "orders were placed"), f.Notes)
	}
}
