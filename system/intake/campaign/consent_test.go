package campaign

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestASkippedValueIsCountedAndQuoted(t *testing.T) {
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
		"Status":                      {"shipped", "pending", ""},
		"State":                       {"Ohio", "NO", "ON", "disabled", "enabled"},
		"Estado":                      {"NO", "ON"},
		"Tax Exempt":                  {"yes", "no"},
		"VIP":                         {"true", "false"},
		"Accepts SMS Marketing":       {"yes", "no"},
		"active_subscription":         {"true", "false"},
		"Contact: Do Not Call":        {"true"},
		"sms_marketing_consent.state": {"unsubscribed"},
		"No. Emails":                  {"1", "1", "2"},
		"Opens":                       {"0", "1"},
		"Marketing emails opened":     {"0", "1", "12"},
		"Spam complaints":             {"0", "0"},
		"Balance":                     {"550", "0.00"},
		"Country Code":                {"NO", "SI"},
		"Subscriber ID":               {"1", "a7"},
		"Fax":                         {"-", "-"},
		"Preferences page":            {"https://x.test/unsubscribe?u=1"},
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
	for _, padding := range []int{0, maxInMemory / (rows - headRows - 10)} {
		waiting := "email,Status,unused\n" + strings.Repeat("a@x.test,pending,text\n", headRows) +
			strings.Repeat("a@x.test,pending,"+strings.Repeat("x", padding)+"\n", rows-headRows) // the last ten are in a file
		for last, want := range map[string]int{"shipped": 0, "subscribed": rows, "unsubscribed": rows + 1} {
			receipt, err := dryRun(t, list(waiting+"b@x.test,"+last), nil)
			require.NoError(t, err)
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

// reached sends a list, and returns the addresses of its rows.
func reached(t *testing.T, r Request) (to []string, err error) {
	t.Helper()
	w := newWorld()
	_, err = w.service().Send(t.Context(), r)
	for _, row := range w.rows {
		to = append(to, row.Recipient)
	}
	slices.Sort(to)
	return to, err
}

func TestADoubtRefusesTheListUntilAFlagDecidesIt(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ column, wants, other string }{
		// Nothing uses these columns.
		{"GDPR Consent", "yes", "no"},
		{"Marketing", "yes", "no"},
		{"marketing_emails", "true", "false"},
		{"Subscribe to newsletter", "Yes", "No"},
		{"newsletter_subscription", "1", "0"},
		{"newsletter_subscription", "1", "2"},
		{"consent_given", "t", "f"},
		{"Consent received", "1", "0"},
		{"Would you like to receive our newsletter?", "Yes", "No"},
		{"Newsletter abonniert", "ja", "nein"},
		{"consent_withdrawn_at", "", "2026-11-30"},
		{"subscribed_at", "2026-11-30", ""},
		{"subscriber_type", "regular", "unsubscribed"},
		{"Spam Complaint", "", "yes"},
		{"Spam complaints count", "0", "2"},
		{"Email and SMS", "yes", "no"},
		{"Terms Marketing", "A", "B"},
		{"Opted out of email: One to One", "", "true"},
		{"Tags", "vip", "vip; unsubscribed"},
		{"Notes", "", "Opted out by phone on 2026-01-02"},
		{"Weekly", "t", "f"},
		{"Weekly", "1", "0"},
		{"Weekly", "x", "-"},
		{"Weekly", "✓", "✗"},
		{"Robinson", "", "x"},
		{"Stay in touch?", "Yes, please", "No thanks"},
		{"Uutiskirje", "kyllä", "ei"},
		{"deactivated", "", "03.02.2026 10:00"},
		{"deactivated", "0", "1710000000"},
		{"deleted_at", "", "2026-01-02T10:00:00Z"},
		{"Date Archived", "", "2 Jan 2026"},
		{"Gelöscht am", "", "03.02.2026"},
		// These are known, and have a value that is not.
		{"Subscription", "Pro", "Free"},
		{"Status", "confirmed", "paid"},
		{"Status", "active", "trialing"},
		{"Status", "customer", "opted out by phone"},
		{"Status", "x", ""},
		{"Status", "1", "2"},
		{"Status", "10", "30"},
		{"State", "yes", "no"},
		{"Consent", "I agree", ""},
		{"Newsletter", "Yes, please", "No, thanks"},
		{"Opt-in", "✓", ""},
		{"Subscribed", "yes", "until 2026-01-02"},
		{"Marketing Consent", "1", "-1"},
		{"Newsletter", "ja", "nee"},
		{"Unsubscribed", "", "later"},
		{"Do Not Email", "", "active"},
		{"unsubscribed_at", "never", "last week"},
	} {
		// The doubt is far below the rows that show the header.
		body := fmt.Sprintf("email,%q\n", c.column) + strings.Repeat(fmt.Sprintf("a@x.test,%q\n", c.wants), 2*headRows) + fmt.Sprintf("b@x.test,%q\n", c.other)
		to, err := reached(t, list(body))
		assert.Empty(t, to, c)
		if assert.ErrorIs(t, err, ErrInvalid, c) {
			assert.ErrorContains(t, err, fmt.Sprintf("column %q", c.column))
			assert.ErrorContains(t, err, fmt.Sprintf("%q", cmp.Or(c.other, c.wants)))
		}

		r := list(body)
		r.SendIf = []string{c.column + "=" + strings.ToUpper(c.wants)}
		to, err = reached(t, r)
		assert.NoError(t, err, c)
		assert.Equal(t, []string{"a@x.test"}, to, c)

		r = list(body)
		r.IgnoreColumns = []string{c.column}
		to, err = reached(t, r)
		assert.NoError(t, err, c)
		assert.Equal(t, []string{"a@x.test", "b@x.test"}, to, c)
	}
}

func TestTheRefusalNamesEveryDoubtAndLogsNoCell(t *testing.T) {
	t.Parallel()
	w := newWorld()
	r := list("email,Status,Weekly,Notes\na@x.test,active,yes,Zebedee unsubscribed\nb@x.test,trialing,no,see c@x.test\n")
	_, err := w.service().Send(t.Context(), r)
	for _, part := range []string{`"Status"`, `"trialing", "active"`, `"Weekly"`, `"Notes"`, "--send-if", "--ignore-column", "send_if", "ignore_column"} {
		require.ErrorContains(t, err, part)
	}
	require.NotContains(t, err.Error(), "@")
	require.Contains(t, w.log.String(), "campaign not accepted")
	require.NotContains(t, w.log.String(), "Zebedee")
}

func TestSendIfIsRefusedIfItCannotBeMeant(t *testing.T) {
	t.Parallel()
	const table = "email,Plan,Old\na@x.test,Pro,1\nb@x.test,Free,2\n"
	for _, c := range []struct{ body, condition, want string }{
		{table, "Plan", "must be COLUMN=VALUE"},
		{table, "Plna=Pro", "does not have"},
		{table, "Old=1", "is ignored"},
		{table, "Plan=Pro,Free", `It has "Pro", "Free"`},
		{"a@x.test", "Plan=Pro", "needs a table"},
		{`{"to":"a@x.test"}`, "Plan=Pro", "needs a table"},
	} {
		r := list(c.body)
		r.SendIf, r.IgnoreColumns = []string{c.condition}, []string{"old"}
		to, err := reached(t, r)
		assert.ErrorIs(t, err, ErrInvalid, c)
		assert.ErrorContains(t, err, c.want)
		assert.Empty(t, to)
	}
}

func TestAnExplicitNoStopsItsAddressInEveryRow(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		column, yes, otherRow, sendIf string
		emails                        int
	}{
		{"Accepts Marketing", "yes", "anna@bücher.test,no", "", 0},
		{"Accepts Marketing", "yes", "Anna <ANNA@xn--bcher-kva.test>,no", "", 0},
		{"Accepts Marketing", "yes", "'anna@bücher.test',no", "", 0},
		{"Status", "subscribed", "anna@bücher.test,unsubscribed", "", 0},
		{"Status", "shipped", "anna@bücher.test,blocked", "", 0},
		{"unsubscribed_at", "", "anna@bücher.test,2026-11-30", "", 0},
		{"GDPR", "agreed", "anna@bücher.test,refused", "GDPR=agreed", 0},
		{"GDPR", "agreed", "anna@bücher.test,", "GDPR=agreed", 1},
		{"Accepts Marketing", "yes", "anna@bücher.test,", "", 1},
		{"Status", "confirmed", "anna@bücher.test,cancelled", "", 1},
		{"Accepts Marketing", "yes", ",no", "", 1},
		{"Accepts Marketing", "yes", "#N/A,", "", 1},
	} {
		header, yes := "email,"+c.column+"\n", "anna@bücher.test,"+c.yes+"\n"
		for _, body := range []string{header + yes + c.otherRow, header + c.otherRow + "\n" + yes} {
			r := list(body)
			r.SendIf = strings.Fields(c.sendIf)
			receipt, err := newWorld().service().Send(t.Context(), r)
			assert.NoError(t, err, body)
			assert.Equal(t, Receipt{Campaign: r.ID, Read: 2, New: c.emails, OptedOut: 2 - c.emails}, receipt, body)
		}
	}
}

func TestAFlagThatEveryRowOverridesIsRefused(t *testing.T) {
	t.Parallel()
	const sale, crm = "https://shop.test/sale", "email,Link\na@x.test,https://crm.test/1\n"
	send := func(body string, ignored ...string) ([]Line, error) {
		r := list(body)
		r.Common.Link, r.IgnoreColumns = sale, ignored
		return judged(r)
	}
	_, err := send(crm)
	require.ErrorIs(t, err, ErrInvalid)
	require.Regexp(t, "show --link, .*--ignore-column", err)
	_, err = send(`{"to":"a@x.test","data":{"headline":"Own","text":"Own"}}`)
	require.ErrorContains(t, err, "show --headline or --text, ")

	valid, err := send(crm, "Link")
	require.NoError(t, err)
	require.Equal(t, sale, valid[0].Data.Link)
	for _, body := range []string{crm + "b@x.test,", "email,Link\na@x.test," + sale} {
		_, err = send(body)
		require.NoError(t, err, body)
	}
}

func TestALongListNeedsATemporaryFile(t *testing.T) {
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "missing"))
	to, err := reached(t, list("a@x.test"+strings.Repeat("\n", maxInMemory)))
	require.ErrorIs(t, err, ErrTempFile)
	require.Empty(t, to)
	_, err = reached(t, list("a@x.test"))
	require.NoError(t, err)
}

// The test is not parallel, because it measures the heap of the process.
func TestLongAMillionRowsTakeLittleMemory(t *testing.T) {
	if testing.Short() {
		t.Skip("reads 100 MB several times")
	}
	const rows = 1_000_000
	body, writer := io.Pipe()
	go func() {
		out := bufio.NewWriter(writer)
		_, _ = fmt.Fprintln(out, "email,name,Accepts Marketing,Customer ID,City,Created at") // Flush repeats an error
		for i := range rows {
			_, _ = fmt.Fprintf(out, "reader%d@readers.test,Reader %[1]d,%s,%[1]d,Town %[3]x,2026-01-02 10:%02d:00\n", i, []string{"yes", "no"}[i%2], i%999, i%60)
		}
		_ = writer.CloseWithError(out.Flush())
	}()
	spool, err := newSpool(body)
	require.NoError(t, err)
	defer spool.close()
	whole := wholeList{request: list(""), spool: spool}
	var emails int
	var memory runtime.MemStats
	optedOut, err := whole.judge(t.Context(), &notes{}, func(Line) {
		if emails++; emails == rows/2 {
			runtime.GC()
			runtime.ReadMemStats(&memory)
		}
	})
	require.NoError(t, err)
	require.Equal(t, []int{rows / 2, rows / 2}, []int{emails, optedOut})
	require.Less(t, memory.HeapAlloc, uint64(32<<20))
}
