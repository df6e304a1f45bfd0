package learn

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/record"
	"mailproof/fakes/ledger"
)

func TestARefusedRecipientIsQuotedAndOnlyAVariableGetsTheHintAboutQuotes(t *testing.T) {
	for recipient, hint := range map[string]bool{"false": false, "$EMAIL": true} {
		lines := []ledger.Line{{Kind: ledger.LineClient, Text: "rcpt TO:<" + recipient + ">"}, {Kind: ledger.LineServer, Text: "501 no address"}}
		text := refusedAddress(&facts.Record{Connections: []application.Connection{{Lines: lines}}})
		require.Contains(t, text, "<"+recipient+">")
		require.Equal(t, hint, strings.Contains(text, "single quotes"), recipient)
	}
}

func TestEmailsThatTheFileDoesNotPromiseAreQuoted(t *testing.T) {
	r := &facts.Record{
		Rows:   []ledger.Attempt{{Recipient: "ann@example.com", Subject: "Order None", Stored: true}},
		Orders: []record.Order{{Email: "customer1@example.com"}}, Listed: []record.Line{{Recipient: "ann@example.com", Name: "Order 1"}},
	}
	require.Regexp(t, `(?s)"Order 1".*"Order None".*application sends the wrong subject`, wrongCustomers(r, application.File{Expect: "x"}).Error())
	require.ErrorContains(t, wrongCustomers(r, application.File{Order: "buy"}), "Let order use $EMAIL")
	require.NotContains(t, wrongCustomers(r, application.File{Order: "buy $EMAIL"}).Error(), "Let order use")
}

func TestMistakesOfTheFileAreNamedAsTheCause(t *testing.T) {
	require.ErrorContains(t, noRecipient("id|email\n1|a@x.test", 2), `line 2 is "1|a@x.test"`)
	require.ErrorContains(t, noRecipient("", 2), "printed nothing")

	refused := nothingArrived(&facts.Record{Rows: []ledger.Attempt{{Stage: "mail"}, {Code: 550, Reply: "550 no"}}}, time.Second)
	require.Contains(t, refused, `refused an email with "550 no"`)
	require.Contains(t, nothingArrived(&facts.Record{Rows: []ledger.Attempt{{Stage: "mail"}}}, time.Second), "named no recipient")
	require.Contains(t, nothingArrived(&facts.Record{}, time.Second), "address of its mail server")
	require.Contains(t, nothingArrived(&facts.Record{Pending: new(0)}, time.Second), "address of its mail server")
	queued := nothingArrived(&facts.Record{Pending: new(10)}, time.Second)
	require.Contains(t, queued, "were queued")
	require.NotContains(t, queued, "address")
}
