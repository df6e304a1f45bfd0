package campaign

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// imported returns the addresses that an import takes, and all that it says.
func imported(a AddressList, list string) (taken, said string) {
	var report Report
	a.Lines = strings.NewReader(list)
	err := a.Read(&report, func(address string) error { taken += address; return nil })
	return taken, fmt.Sprint(err, report.BadLines, report.Warnings)
}

func TestImportNeverTakesASubscriber(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		column, stays, left string
		understood          bool
	}{
		{"Email Marketing Consent", "SUBSCRIBED", "UNSUBSCRIBED", true},
		{"Consent", "yes", "no", true},
		{"Subscription", "subscribed", "unsubscribed", true},
		{"Newsletter", "true", "false", true},
		{"Opt-in", "1", "0", true},
		{"unsubscribed_at", "0000-00-00 00:00:00", "2026-01-02", true},
		{"Opt-out date", "N/A", "2 Jan 2026", true},
		{"State", "active", "cancelled", false},
		{"State", "current", "former", false},
		{"Mailing permission", "A", "B", false},
		{"SMS Status", "unsubscribed", "unsubscribed", false},
		{"Do not email", "", "x", false},
		{"Uutiskirje", "1", "0", false},
		{"Weekly", "TRUE", "FALSE", false},
	} {
		taken, said := imported(AddressList{}, fmt.Sprintf("Email,Name,%s\nstays@x.test,A,%s\nleft@x.test,B,%s\n", c.column, c.stays, c.left))
		assert.NotContains(t, taken, "stays", c)
		assert.Equal(t, c.understood, taken == "left@x.test", c)
		assert.Contains(t, said, c.column)
		for _, object := range []string{`{"email":"stays@x.test",%q:%q}`, `{"email":"stays@x.test","more":{%q:%q}}`} {
			taken, said = imported(AddressList{}, fmt.Sprintf(object, c.column, c.stays))
			assert.Empty(t, taken, c)
			assert.Contains(t, said, c.column)
		}
	}
	for _, list := range []string{
		"email,Group\n" + strings.Repeat("left@x.test,\n", headRows) + "stays@x.test,subscribed",
		"email,Group\n" + strings.Repeat("left@x.test,unsubscribed\n", headRows) + "stays@x.test,gold",
		"email,Group\nstays@x.test,member\nleft@x.test,unsubscribed",
		"email,\nstays@x.test,yes",
		"stays@x.test, subscribed",
	} {
		taken, _ := imported(AddressList{}, list)
		assert.NotContains(t, taken, "stays", list)
	}
}

func TestImportTakesListsWithOtherColumns(t *testing.T) {
	t.Parallel()
	for _, list := range []string{
		"Subscriber ID,Subscriber,First Name,Country,Language\n1,a@x.test,Si,NO,ja",
		"email,City,State\na@x.test,Austin,Texas",
		"email,State\na@x.test,TX",
		"email,Event\na@x.test,unsubscribe",
		"email,Accepts Email Marketing,Accepts SMS Marketing,Tax Exempt\na@x.test,no,yes,no",
		"email,OPTIN_TIME,UNSUB_TIME\na@x.test,2025-01-01,2026-01-01",
		"email,Statut\na@x.test,D\xe9sabonn\xe9",
	} {
		taken, said := imported(AddressList{}, list)
		assert.Equal(t, "a@x.test", taken, "%s: %s", list, said)
	}
}

func TestImportIgnoresOnlyTheNamedColumns(t *testing.T) {
	t.Parallel()
	const list = "email,VIP,Status\na@x.test,yes,gone"
	for ignored, want := range map[string]string{"vip\n": "", "Status\n": "", "vip\nStatus\n": "a@x.test"} {
		taken, said := imported(AddressList{IgnoreColumns: ignored}, list)
		assert.Equal(t, want, taken, said)
		assert.Equal(t, want == "", strings.Contains(said, "--ignore-column"), said)
	}
}

func TestRowWithoutAnAddressIsNotBlamedOnItsStatus(t *testing.T) {
	t.Parallel()
	_, said := imported(AddressList{}, "email,Status\na@x.test,cleaned\nTotal,")
	assert.Contains(t, said, "malformed email address")
}

func TestImportJudgesAMemberByAllItsValues(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, stays, left string }{
		{"Group", `,"Group":"customer"`, `"unsubscribed"`},
		{"Phase", `,"Phase":"engaged"`, `"churned"`},
		{"member_state", `,"member_state":"a"`, `"b"`},
		{"left_at", `,"left_at":null`, `"2026-01-02"`},
		{"unsubscribed", ``, `true`},
		{"dnc", ``, `true`},
	} {
		stays, left := `{"email":"stays@x.test"`+c.stays+`}`, fmt.Sprintf(`{"email":"left@x.test",%q:%s}`, c.name, c.left)
		for _, list := range []string{stays + "\n" + left, "[" + stays + "," + left + "]", strings.Repeat(left+"\n", headRows) + stays} {
			taken, said := imported(AddressList{}, list)
			assert.NotContains(t, taken, "stays", c)
			assert.Contains(t, said, c.name)
			taken, said = imported(AddressList{IgnoreColumns: c.name + "\n"}, list)
			assert.Contains(t, taken, "stays", said)
		}
	}
}

func TestCampaignOnlyWarnsOfColumnsThatWereNeverARefusal(t *testing.T) {
	t.Parallel()
	for column, cell := range map[string]string{"Consent": "no", "Newsletter": "false", "Opt-in": "0", "Subscription": "blocked", "Opt-out date": "2026-01-02"} {
		r := list("email," + column + "\na@x.test," + cell)
		receipt, err := Check(r, nil)
		assert.NoError(t, err)
		assert.Equal(t, 1, receipt.Read)
		assert.Contains(t, fmt.Sprint(r.Report.Warnings), fmt.Sprintf("%q may say that the recipient wants no marketing", column))
	}
}
