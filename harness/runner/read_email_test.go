package runner

import (
	"fmt"
	"mime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

func TestTheWholeEmailIsCompared(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	want := &evidence.Email{
		Headers: map[string]string{
			"From": "shop@example.test", "To": "Zoë <" + evidence.TheRecipient + ">", "Subject": "Vé", "Cc": "",
			"X-Dedupe-Key": evidence.TheKey, "Content-Type": "multipart/alternative",
		},
		Parts: []string{"text/plain; charset=utf-8", "text/html; charset=utf-8"},
		Text:  "Hello <Zoë>,\nPaid: 90.00 EUR\n",
		HTML:  []string{"lang=en", "Hello <Zoë>,", "[https://example.test/?a=1&key=" + evidence.TheKeyInURL + "]Stop"},
	}
	right := strings.ReplaceAll(fmt.Sprintf(`From: <shop@example.test>
To: =?utf-8?q?Zo=C3=AB?= <zoe@customers.test>
Subject: %s
Date: %s
X-Dedupe-Key: ticket:b1
Content-Type: multipart/alternative; boundary=b

--b
Content-Type: text/plain; charset=UTF-8

Hello <Zoë>,
Paid: 90.00 EUR

--b
Content-Type: text/html; charset=UTF-8

<html lang="en"><p>Hello &lt;Zoë&gt;,</p>
<p><a href="https://example.test/?a=1&amp;key=ticket%%3Ab1">Stop</a></p></html>
--b--
`, mime.QEncoding.Encode("utf-8", "Vé"), now.Format(time.RFC1123Z)), "\n", "\r\n")
	for _, c := range []struct{ old, changed, found string }{
		{"", "", ""},
		{"Date:", "X-Mailer: any\r\nDate:", ""},
		{"Date:", "Cc: eve@customers.test\r\nDate:", `header Cc of attempt 1 has "eve@customers.test"`},
		{"Date:", "Subject: more\r\nDate:", "header Subject"},
		{"=?utf-8?q?Zo=C3=AB?= ", "", "header To"},
		{"2026", "2025", "the date"},
		{"alternative", "mixed", "header Content-Type"},
		{"plain; charset=UTF-8", "plain; charset=US-ASCII", "the list of parts"},
		{"90.00", "9", `has "Paid: 9 EUR", and the request asks for "Paid: 90.00 EUR"`},
		{"EUR\r\n", "EUR\r\nSeats: R7\r\n", "Seats: R7"},
		{`"en"`, `"vi"`, "lang=vi"},
		{"&lt;Zoë&gt;", "<Zoë>", "the HTML"},
		{"&lt;Zoë", "&amp;lt;Zoë", "the HTML"},
		{"%3Ab1", "%3Ab2", "the HTML"},
	} {
		a := evidence.Attempt{ID: 1, Transport: "smtp", Key: "ticket:b1", Sender: "shop@example.test", Recipient: "zoe@customers.test", Subject: "Vé", From: 2, DotAt: 2, To: 2, Stored: true}
		readEmail(&a, func(int64) ([]byte, bool) { return []byte(strings.Replace(right, c.old, c.changed, 1)), true })
		h := evidence.FromRecords([]evidence.Record{
			{T: 1, Kind: evidence.KindMeta, Meta: &evidence.Meta{Scenario: "s", Policy: "at-most-once", Server: "plain", Wall: now, Invariants: []string{"content-and-recipient"}}},
			evidence.Op{Name: "confirm", Booking: "b1", Key: a.Key, Recipient: a.Recipient, Intended: 1, Call: 1, Return: 1, Outcome: evidence.OpOK, Email: want}.Record(),
			{T: 2, Kind: evidence.KindAttempt, Attempt: &a},
			{T: 3, Kind: evidence.KindFinal, Final: &evidence.Final{}},
		})
		res := verify.Evaluate(verify.NewEvidence(h, verify.ColumnsOf(h)), nil)
		if c.found == "" {
			require.Empty(t, res.Findings, c.changed)
			continue
		}
		require.Len(t, res.Findings, 1, c.changed)
		require.Contains(t, res.Findings[0].Text, c.found)
	}
}
