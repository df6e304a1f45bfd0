package apptest

import (
	"strings"
	"testing"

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
