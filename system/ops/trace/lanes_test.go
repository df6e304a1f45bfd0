package trace

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/delivery"
	"mailproof/system/dispatch/dlq"
)

func row(key, mailType, status string) Mail {
	return Mail{Mail: dlq.Mail{DedupeKey: key, EventID: key, Status: status}, Type: mailType, Generation: 1}
}

func findings(r Report) string { return strings.Join(explain(r), "\n") }

func TestChannelsAndRemindersOfABookingAreNoDefect(t *testing.T) {
	mails := []Mail{
		row("request:early", "SMS", "SENT"), row("ticket:b:sms", "SMS", "SENT"), row("ticket:b", "TICKET_CONFIRMATION", "SENT"),
		row("request:late", "SMS", "SENT"),
	}
	require.NotContains(t, findings(Report{BookingID: "b", Mails: mails}), "defect")
	mails = append(mails, row("ticket:b:1700", "TICKET_CONFIRMATION", "SENT"))
	require.Contains(t, findings(Report{BookingID: "b", Mails: mails}), "(ticket:b and ticket:b:1700)")
}

func TestFindingsNameOnlyWhatExists(t *testing.T) {
	require.NotContains(t, findings(Report{Mails: []Mail{row("request:reset", "URGENT", "DEAD")}}), "booking")
	tombstone := row("ticket:o1", "TICKET_CONFIRMATION", "CANCELLED")
	tombstone.EventID = ""
	for _, mails := range [][]Mail{nil, {tombstone}, {row("ticket:o1", "TICKET_CONFIRMATION", "UNKNOWN")}} {
		for _, cancel := range []*delivery.BookingCancel{nil, {Generation: 1}} {
			require.NotRegexp(t, "(?i)notifyd|bookingd", findings(Report{BookingID: "o1", Mails: mails, Cancel: cancel, monolith: true}))
		}
	}
}

func TestTheCountOfTicketsFitsTheTable(t *testing.T) {
	mails := []Mail{row("ticket:b", "TICKET_CONFIRMATION", "SENT"), row("request:r", "URGENT", "SENT"), row("ticket:b:v2", "TICKET_CONFIRMATION", "SENT")}
	mails[2].Generation = 2
	require.Contains(t, findings(Report{BookingID: "b", Mails: mails}), "2 of the 3 rows are the tickets of 2 generations")
}
