package support

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/holds"
	"mailproof/system/delivery/parked"
	"mailproof/system/platform/httpserver"
)

// screens returns all that tells of Anna's booking b1.
func (s site) screens() map[string]string {
	s.t.Helper()
	all := map[string]string{"the message": s.open("ticket:b1").text()}
	for _, typed := range []string{"anna@example.test", "b1", "ticket:b1"} {
		all["the search for "+typed] = s.search(typed).text()
		for _, m := range s.trace(typed).Mails {
			all["the trace of "+typed] += m.Answer
		}
	}
	require.Len(s.t, all, 7)
	return all
}

func TestEachScreenTellsOfAParkedCancellation(t *testing.T) {
	t.Parallel()
	for _, status := range []delivery.Status{delivery.Failed, delivery.Dead, delivery.Sent} {
		t.Run(string(status), func(t *testing.T) {
			t.Parallel()
			s := newSite(t)
			s.add("ticket:b1", "anna@example.test", "")
			s.attempt("ticket:b1", status, "")
			require.NoError(t, parked.Park(t.Context(), s.db, parked.Event{Topic: "t", Key: []byte("b1"), Body: []byte("{"), Reason: "undecodable", BookingID: "b1", Generation: 1}))
			require.NoError(t, holds.Adopt(t.Context(), s.db))
			for name, text := range s.screens() {
				require.Equal(t, 1, strings.Count(text, "The cancellation of booking b1 could not be handled"), "%s: %s", name, text)
				require.Regexp(t, "none can be sent or replayed.*parked event 1", text, name)
				require.NotContains(t, text, "has been cancelled", name)
			}
			require.NotContains(t, s.open("ticket:b1").actions(), "replay")

			s.do("parked", s.form(s.get("parked"), "discard"))
			require.NoError(t, holds.Release(t.Context(), s.db))
			for name, text := range s.screens() {
				require.Contains(t, text, "olga discarded it", name)
				require.NotContains(t, text, "on hold", name)
			}
		})
	}
}

func TestEachScreenTellsOfAStoredCancellation(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.add("ticket:b1", "anna@example.test", "")
	s.attempt("ticket:b1", delivery.Sent, "")
	s.cancel("b1")
	for name, text := range s.screens() {
		require.Contains(t, text, "This ticket has been cancelled.", name)
	}
}

func TestEachScreenTellsOfAParkedConfirmationAndItsCancellation(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.park("b1", `{"version":9,"booking_id":"b1","data":{"recipient":"anna@example.test"}}`)
	require.Contains(t, strings.Join(s.trace("anna@example.test").Findings, " "), "parked event 1")
	s.cancel("b1")
	for name, text := range s.screens() {
		require.Regexp(t, "It was cancelled.*could not be handled.*parked event 1", text, name)
		require.NotContains(t, text, "no request for it", name)
	}
}

func TestAMalformedAddressIsNeitherRejectedNorReplayed(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.add("ticket:b1", "anna@example.test.", "")
	s.attempt("ticket:b1", delivery.Dead, "permanent at render: malformed email address: it is not of the form name@domain")
	for name, text := range s.screens() {
		require.Regexp(t, "address is malformed, so no server was asked.*send-again --to", text, name)
		require.NotContains(t, text, "rejected", name)
	}
	require.Equal(t, []string{"discard"}, s.open("ticket:b1").actions())
	for _, advice := range s.trace("b1").Advice {
		require.NotContains(t, advice.Command, "replay")
	}

	s.add("ticket:b2", "bob@example.test", "")
	s.attempt("ticket:b2", delivery.Dead, "permanent at render: the template is missing")
	require.Contains(t, s.open("ticket:b2").text(), "no server was asked")
	require.Contains(t, s.open("ticket:b2").actions(), "replay")
}

func TestAWaitingMessageNamesThePauseAndNoPastTimeAsItsNext(t *testing.T) {
	t.Parallel()
	s := newSite(t, func(c *Config, _ *httpserver.Config) {
		c.Pause = func(lane contract.MailType) string {
			return map[contract.MailType]string{contract.TicketConfirmation: "paused, because of a test"}[lane]
		}
	})
	s.add("ticket:b1", "anna@example.test", "")
	s.attempt("ticket:b1", delivery.Failed, "")
	s.exec(`UPDATE notifications SET next_attempt_at = now() - interval '1 hour'`)
	for name, text := range s.screens() {
		require.Contains(t, text, "has been due since", name)
		isOfTheServingProcess := !strings.Contains(name, "trace")
		require.Equal(t, isOfTheServingProcess, strings.Contains(text, "Its lane is paused, because of a test."), name)
	}
	s.add("request:r1", "bob@example.test", "")
	require.NotContains(t, s.open("request:r1").text(), "paused")
}
