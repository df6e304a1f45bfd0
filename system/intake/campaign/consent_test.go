package campaign

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAnUnknownValueIsCountedAndQuoted(t *testing.T) {
	t.Parallel()
	r := list("email,Status\na@x.test,inactive\nb@x.test,Abgemeldet\nc@x.test,inactive\nd@x.test,active\n")
	receipt, err := dryRun(t, r, nil)
	require.NoError(t, err)
	require.Equal(t, Receipt{Campaign: r.ID, Read: 4, New: 1, OptedOut: 3}, receipt)
	require.Contains(t, fmt.Sprint(r.Report.Warnings), `line 2 and 1 more: skipped: column "Status" is "inactive"`)
	require.Contains(t, fmt.Sprint(r.Report.Warnings), `line 3: skipped: column "Status" is "Abgemeldet"`)
}

func TestColumnsAboutSomethingElseStopNoRow(t *testing.T) {
	t.Parallel()
	for column, cells := range map[string][]string{
		"Status":                         {"shipped", "pending", ""},
		"State":                          {"Ohio", "NO", "ON", "disabled", "enabled"},
		"Tax Exempt":                     {"yes", "no"},
		"gdpr_ok":                        {"no"},
		"Contact: Do Not Call":           {"true"},
		"Opted out of email: One to One": {"true"},
		"sms_marketing_consent.state":    {"unsubscribed"},
	} {
		body := "email," + column
		for i, cell := range cells {
			body += fmt.Sprintf("\n%d@x.test,%s", i, cell)
		}
		receipt, err := dryRun(t, list(body), nil)
		require.NoError(t, err, column)
		assert.Equal(t, len(cells), receipt.New, column)
	}
}

func TestAColumnIsRecognisedWithTheNameOfItsRecordOrTopic(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ column, refuses, allows string }{
		{"Contact: Email Opt Out", "1", "0"},
		{"Contact.HasOptedOutOfEmail", "true", "false"},
		{"customer.accepts_marketing", "false", "true"},
		{"Opted out of email: Marketing Information", "true", ""},
		{"email_marketing_consent.state", "unsubscribed", "subscribed"},
		{"emailMarketingConsent.marketingState", "NOT_SUBSCRIBED", "SUBSCRIBED"},
		{"subscriptions.email.marketing.consent", "UNSUBSCRIBED", "SUBSCRIBED"},
		{"List Status", "unsubscribed", "subscribed"},
	} {
		got, err := readAll(list(fmt.Sprintf("email,%s\nb@x.test,%s\na@x.test,%s\n", c.column, c.refuses, c.allows)))
		require.NoError(t, err, c.column)
		assert.Equal(t, []string{"a@x.test||H|T"}, got, c.column)
	}
}

func TestTheLastRowOfAStatusDecidesAboutTheFirst(t *testing.T) {
	t.Parallel()
	const rows = 3 * headRows
	for _, padding := range []int{0, maxHeadBytes / (rows - headRows - 10)} {
		waiting := "email,Status,unused\n" + strings.Repeat("a@x.test,pending,text\n", headRows) +
			strings.Repeat("a@x.test,pending,"+strings.Repeat("x", padding)+"\n", rows-headRows) // the last ten are spooled
		for last, want := range map[string]int{"shipped": 0, "subscribed": rows, "unsubscribed": rows + 1} {
			r := list(waiting + "b@x.test," + last + "\nnobody")
			receipt, err := dryRun(t, r, nil)
			require.ErrorContains(t, err, fmt.Sprintf("invalid lines: 1, the first is line %d:", rows+3))
			assert.Equal(t, rows+1, receipt.Read, last)
			assert.Equal(t, want, receipt.OptedOut, last)
		}
		r := list("")
		r.Lines = &breaking{strings.NewReader(waiting)}
		got, err := readAll(r)
		require.ErrorIs(t, err, ErrBody)
		require.Empty(t, got)
	}
}

func TestExportsGiveTheirSubscribers(t *testing.T) {
	t.Parallel()
	for name, body := range map[string]string{
		"Mailchimp": `"Email Address","First Name","Last Name",MEMBER_RATING,OPTIN_TIME,CONFIRM_TIME,CC,REGION,Status,TAGS` + "\n" +
			`b@x.test,Bob,,1,,"2025-01-02 10:00:00",no,,non-subscribed,` + "\n" +
			`a@x.test,Anna,Müller,2,"2025-01-02 10:00:00","2025-01-02 10:00:00",de,BE,subscribed,"""VIP"""`,
		"Shopify": "Customer ID,First Name,Last Name,Email,Accepts Email Marketing,Default Address Province Code,Accepts SMS Marketing,Total Orders,Tax Exempt\n" +
			"'71,Bob,,b@x.test,no,ON,yes,0,no\n'72,Anna,Müller,a@x.test,yes,,no,1,no\n",
		"Excel": bom + "Name;E-Mail;State;Newsletter\r\nBob;b@x.test;Bayern;FALSCH\r\nAnna Müller;a@x.test;Berlin;WAHR\r\n;;;\r\n",
	} {
		got, err := readAll(list(body))
		require.NoError(t, err, name)
		assert.Equal(t, []string{"a@x.test|Anna Müller|H|T"}, got, name)
	}
}
