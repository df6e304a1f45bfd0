package outage

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
)

func TestWhatIsAnOutage(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	threeOf := func(kinds ...contract.MailType) func(*shop) {
		return func(s *shop) {
			for i, name := range []string{"ann", "bob", "cy"} {
				s.kind = kinds[i%len(kinds)]
				s.fail(policyDown, name)
			}
		}
	}
	besideAccepted := func(kind contract.MailType) func(*shop) {
		return func(s *shop) {
			s.fail(policyDown, "ann", "bob", "cy")
			s.kind = kind
			s.accept()
		}
	}
	retriedAfterAccepted := func(reply string) func(*shop) {
		return func(s *shop) {
			ids := s.fail(reply, "ann", "bob", "cy")
			s.accept()
			for _, id := range ids {
				s.attempt(id, reply)
			}
		}
	}
	inFlight := func(s *shop) {
		for _, name := range []string{"ann", "bob", "cy"} {
			s.claim(s.email(name))
		}
	}
	for name, c := range map[string]struct {
		story    func(*shop) // a minute passes after it
		isOutage bool
	}{
		"three tickets to one domain":       {threeOf(contract.TicketConfirmation), true},
		"one email in each of three lanes":  {threeOf(contract.TicketConfirmation, contract.Urgent, contract.Transactional), true},
		"a campaign":                        {threeOf(contract.Marketing), false},
		"SMS":                               {threeOf(contract.TextMessage, contract.UrgentTextMessage), false},
		"a ticket is accepted":              {besideAccepted(contract.TicketConfirmation), false},
		"a requested email is accepted":     {besideAccepted(contract.Urgent), false},
		"only a campaign is accepted":       {besideAccepted(contract.Marketing), true},
		"only an SMS is accepted":           {besideAccepted(contract.TextMessage), true},
		"full mailboxes are tried again":    {retriedAfterAccepted(mailboxFull), false},
		"a backlog meets the next outage":   {retriedAfterAccepted(refused), true},
		"three attempts have no reply yet":  {inFlight, true},
		"many emails to two recipients":     {func(s *shop) { s.fail(policyDown, "ann", "Ann", "bob", "bob") }, false},
		"three addresses do not exist":      {func(s *shop) { s.fail(noSuchUser, "ann", "bob", "cy") }, false},
		"the content of all is rejected":    {func(s *shop) { s.fail("permanent at dot: 554 5.7.1: Spam", "ann", "bob", "cy") }, true},
		"three wait for a paused provider":  {func(s *shop) { s.fail("postponed: the provider is paused", "ann", "bob", "cy") }, false},
		"a verdict does not end the outage": {func(s *shop) { s.fail(policyDown, "ann", "bob", "cy"); s.fail(noSuchUser, "di") }, true},
		"a verdict explains a deferral":     {func(s *shop) { s.attempt(s.fail(policyDown, "ann", "bob", "cy")[0], noSuchUser) }, false},
		"a kill has interrupted three": {func(s *shop) {
			inFlight(s)
			s.exec(`UPDATE notifications SET token = token + 1`) // a takeover
		}, false},
		"three belong to a killed process": {func(s *shop) {
			inFlight(s)
			s.exec(`UPDATE notifications SET locked_until = now()`)
		}, false},
		"an email was accepted before": {func(s *shop) {
			s.accept()
			s.fail(policyDown, "ann", "bob", "cy")
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newShop(t, db)
			c.story(s)
			s.pass(time.Minute)
			require.Equal(t, c.isOutage, s.current() != nil)
			require.Equal(t, c.isOutage, len(s.stored("kind")) == 1)
			s.restart()
			require.Equal(t, c.isOutage, s.current() != nil, "a new process")
		})
	}
}

// The time is an argument here, so that a busy machine does not move the boundary.
func TestAnOutageBeginsAMinuteAfterTheFirstFailure(t *testing.T) {
	t.Parallel()
	var h history
	first := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for i, name := range []string{"ann", "bob", "cy", "ann"} {
		h.add(failure{Recipient: name, At: first.Add(time.Duration(i) * 15 * time.Second), Reply: name})
	}
	require.Nil(t, h.outage(first.Add(59*time.Second)))
	require.Equal(t, &Outage{Since: first, Duration: time.Minute, LastReply: "ann"}, h.outage(first.Add(time.Minute)))
}

func TestAnAcceptedEmailCountsThoughItIsCommittedLate(t *testing.T) {
	t.Parallel()
	s := newShop(t, newDatabase(t))
	s.fail(policyDown, "ann", "bob", "cy")
	s.pass(time.Minute)
	s.accept()
	s.exec(`UPDATE notifications SET sent_at = $1, changed_at = $1 WHERE status = 'SENT'`, s.watch.history.readUntil.Add(-time.Second))
	require.Nil(t, s.current())
}
