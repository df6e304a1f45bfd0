package campaign

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// imported returns the addresses that an import takes, and all that it says.
func imported(a AddressList, list string) (taken, said string) {
	var report Report
	a.Lines = strings.NewReader(list)
	err := a.Read(context.Background(), &report, func(address string) error { taken += address; return nil })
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
		{"deactivated", "0", "1710000000", false},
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
		"email,Statut\na@x.test,Désabonné",
	} {
		taken, said := imported(AddressList{}, list)
		assert.Equal(t, "a@x.test", taken, "%s: %s", list, said)
	}
}

func TestImportIgnoresOnlyTheNamedColumns(t *testing.T) {
	t.Parallel()
	const list = "email,VIP,Status\na@x.test,yes,gone"
	for ignored, want := range map[string]string{"vip": "", "Status": "", "vip Status": "a@x.test"} {
		taken, said := imported(AddressList{IgnoreColumns: strings.Fields(ignored)}, list)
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
			taken, said = imported(AddressList{IgnoreColumns: []string{c.name}}, list)
			assert.Contains(t, taken, "stays", said)
		}
	}
}

func TestImportKnowsAStatusByItsValuesAlone(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		column, stays, left string
		pairs               int
	}{
		{"Standing", "Still subscribed", "Gone", 1},
		{"Standing", "Fine", "Opted out by phone", 1},
		{"Type", "subscriber", "unsubscribed", 1},
		{"Weekly", "t", "f", 1},
		{"Weekly", "in", "out", 1},
		{"Weekly", "✓", "✗", 1},
		{"Weekly", "yes", "ask later", 1},
		{"Stan", "aktywny", "nieaktywny", 1},
		{"Tila", "tilattu", "peruttu", 2},
		{"配信", "希望", "停止", 2},
		{"f7", "2", "3", 2},
		{"f7", "", "U", 2},
	} {
		for _, list := range []string{
			"email," + c.column + strings.Repeat("\nstays@x.test,"+c.stays+"\nleft@x.test,"+c.left, c.pairs),
			strings.Repeat(fmt.Sprintf(`{"email":"stays@x.test",%q:%q}`+"\n"+`{"email":"left@x.test",%[1]q:%[3]q}`+"\n", c.column, c.stays, c.left), c.pairs),
		} {
			taken, said := imported(AddressList{}, list)
			assert.Empty(t, taken, list)
			assert.Contains(t, said, fmt.Sprintf("--ignore-column %q", c.column))
		}
	}
	taken, said := imported(AddressList{}, "email,Gender,City,State,Source,Company,Notes,Reason,When,Ref,Shop\n"+
		"a@x.test,male,Austin,TX,web,Active Ltd,asked to unsubscribe,manual,2026-01-02,k,main\nb@x.test,female,Gary,IN,app,,,spam,2026-01-03,l,main\n"+
		"c@x.test,male,Austin,TX,web,,,manual,2026-01-02,m,main\nd@x.test,female,Gary,IN,app,,,spam,2026-01-03,o,main")
	assert.Equal(t, 4, strings.Count(taken, "@"), said)
}

func TestImportJudgesAColumnByItsLastRowToo(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		column, stays, left string
		understood          bool
	}{
		{"email_disabled", "false", "true", true},
		{"email_disabled", "", "true", true},
		{"Hard Bounce", "", "yes", false},
		{"Hard Bounce", "", "2026-01-02", false},
		{"Spam Complaint", "", "x", false},
		{"bounce_count", "0", "3", false},
		{"left_at", "", "2026-01-02", false},
		{"deactivated", "", "03.02.2026 10:00", false},
		{"Group", "", "gone", false},
	} {
		for _, list := range []string{
			"email," + c.column + strings.Repeat("\nstays@x.test,"+c.stays, 300) + strings.Repeat("\nleft@x.test,"+c.left, 2),
			strings.Repeat(fmt.Sprintf(`{"email":"stays@x.test",%q:%q}`+"\n", c.column, c.stays), 300) +
				strings.Repeat(fmt.Sprintf(`{"email":"left@x.test",%q:%q}`+"\n", c.column, c.left), 2),
		} {
			taken, said := imported(AddressList{}, list)
			if c.understood {
				assert.Equal(t, "left@x.testleft@x.test", taken, c)
				continue
			}
			assert.Empty(t, taken, c)
			assert.Contains(t, said, fmt.Sprintf("%q", c.left), c)
			assert.Contains(t, said, fmt.Sprintf("--ignore-column %q", c.column), c)
		}
	}
}

func TestImportNamesEveryColumnInDoubt(t *testing.T) {
	t.Parallel()
	_, said := imported(AddressList{}, "email,Weekly,Daily\na@x.test,yes,no\nb@x.test,no,no")
	assert.Contains(t, said, `--ignore-column "Weekly"`)
	assert.Contains(t, said, `--ignore-column "Daily"`)
}

func TestImportSuppressesOnlyForAnExplicitRefusal(t *testing.T) {
	t.Parallel()
	for column, cells := range map[string][]string{
		"Status":                  {"pending", "unconfirmed", "inactive", "cancelled", "", "non-subscribed", "0", "withdrawn"},
		"Email Marketing Consent": {"NEVER_SUBSCRIBED", "-1", "2026-01-02", "UNSUBSCRIBED"},
		"unsubscribed_at":         {"0001-01-01T00:00:00Z", "1970-01-01 00:00:00", "2026-01-02"},
	} {
		list := "email," + column
		for _, cell := range cells[:len(cells)-1] {
			list += "\nstays@x.test," + cell
		}
		taken, said := imported(AddressList{}, list+"\nleft@x.test,"+cells[len(cells)-1])
		assert.Equal(t, "left@x.test", taken, said)
	}
}

func TestImportTakesNothingOfAListThatItCannotReadToTheEnd(t *testing.T) {
	t.Parallel()
	taken, said := imported(AddressList{}, "email,Weekly"+strings.Repeat("\nstays@x.test,", 2*headRows)+"\na@x.test,\"open\nleft@x.test,no")
	assert.Empty(t, taken)
	assert.Contains(t, said, "nothing was changed")
}
