package campaign

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/render"
)

func TestOptedOutReadersAreSkippedAndCounted(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ column, stays, left string }{
		{"unsubscribed", "f", "t"},
		{"unsubscribed", `\N`, "1.0"},
		{"unsubscribed", "0.00E+00", "1.00E+00"},
		{"subscribed", "T", "F"},
		{"subscribed_to_emails", "true", "false"},
		{"HasOptedOutOfEmail", "false", "true"},
		{"Do Not Contact", "0", "1"},
		{"Email_Opt_Out__c", "", "TRUE"},
		{"Unsubscribed from all email", "NULL", "Yes"},
		{"Do not allow Bulk Emails", "Allow", "Do Not Allow"},
		{"email_unsubscribed_at", `\N`, "2026-01-02"},
		{"Status", "active", "Do not contact"},
		{"state", "Ohio", "unsubscribed"},
		{"Marketing contact status", "Marketing contact", "Non-marketing contact"},
		{"Marketing contact status", "Marketing contact", ""},
		{"Accepts Email Marketing", "yes", "no"},
		{"accepts_marketing", "true", ""},
		{"accepts_marketing", "true", "NULL"},
		{"accepts_marketing", "true", `\N`},
		{"Marketing Consent", "granted", "withdrawn"},
		{"Email Marketing Status", "subscribed", "pending"},
		{"UNSUB_TIME", "0000-00-00 00:00:00", "2026-01-02"},
		{"Status", "subscribed", "cleaned"},
		{"Status", "subscribed", ""},
		{"Status", "1", "0"},
		{"Status", "gold", "blocked"},
		{"State", "active", "inactive"},
		{"Consent", "yes", "no"},
		{"Newsletter", "true", "false"},
		{"Opt-in", "1", "0"},
		{"Subscription", "active", "blocked"},
		{"Opt-out date", "", "2026-01-02"},
		{"Status", "confirmed", "unconfirmed"},
		{"Status", "active", "cancelled"},
		{"Subscribed", "2026-09-03 20:19:04", ""},
		{"Subscribed", "3.9.2026", "0000-00-00 00:00:00"},
		{"Subscribed", "9/3/26 8:19 PM", "no"},
		{"Unsubscribed", "0001-01-01T00:00:00Z", "2026-09-03T20:19:04.000Z"},
		{"email_disabled", "false", "true"},
	} {
		w := newWorld()
		for _, dryRun := range []bool{true, false} {
			r := list(fmt.Sprintf("email,%s\nleft@x.test,%s\nstays@x.test,%s\n", c.column, c.left, c.stays))
			r.DryRun = dryRun
			receipt, err := w.service().Send(t.Context(), r)
			require.NoError(t, err, c)
			assert.Equal(t, Receipt{Campaign: r.ID, Read: 2, New: 1, OptedOut: 1}, receipt, c)
			assert.Contains(t, fmt.Sprint(r.Report.Warnings), fmt.Sprintf("line 2: skipped: column %q", c.column))
			assert.NotContains(t, fmt.Sprint(r.Report.Warnings), "line 3")
		}
		assert.Len(t, w.rows, 1, c)
		assert.Contains(t, w.rows, contract.CampaignKey(list("").ID, "stays@x.test"), c)
	}
}

func TestAListInWhichAllHaveOptedOutIsValid(t *testing.T) {
	t.Parallel()
	receipt, err := dryRun(t, list("email,unsubscribed\na@x.test,t\n"), nil)
	require.NoError(t, err)
	require.Equal(t, 1, receipt.OptedOut)
}

func TestImportReadsTheValuesOfPostgres(t *testing.T) {
	t.Parallel()
	for _, body := range []string{
		"email,unsubscribed\nstays@x.test,f\nleft@x.test,t",
		"email,subscribed\nstays@x.test,t\nunknown@x.test,\\N\nleft@x.test,f",
		"email,Status,unsubscribed,Do Not Contact\nleft@x.test,cleaned,f,0",
	} {
		taken, said := imported(AddressList{}, body)
		assert.Equal(t, "left@x.test", taken, said)
	}
}

func newsTemplate(t *testing.T) *render.Templates {
	t.Helper()
	dir := t.TempDir()
	const news = `{{define "subject"}}News{{end}}{{define "body"}}{{.Name}} {{optional . "first_name"}} {{optional . "city"}} {{.Unsubscribe}}{{end}}`
	require.NoError(t, os.WriteFile(filepath.Join(dir, "news.en.txt"), []byte(news), 0o600))
	templates, err := render.LoadTemplates(dir)
	require.NoError(t, err)
	return templates
}

func TestMarksOfMissingValuesAreEmptyCells(t *testing.T) {
	t.Parallel()
	templates := newsTemplate(t)
	for body, want := range map[string]contract.CampaignData{
		"email,first_name,last_name\na@x.test,Ann,NULL":        {Name: "Ann", Fields: `{"first_name":"Ann"}`},
		"email,first_name,City\na@x.test,None,None":            {Fields: `{"city":"None"}`},
		"email,name,City,link,text\na@x.test,\\N,NaN,NULL,\\N": {},
		"email,name\na@x.test,#1001":                           {},
		"email,name\na@x.test,#EU1001":                         {},
		"email,First Name,Last Name\na@x.test,Ann,-":           {Name: "Ann", Fields: `{"first_name":"Ann"}`},
		"0171 234 <a@x.test>":                                  {},
		"email,name\na@x.test,None None":                       {},
		"email,name,City\na@x.test,Nan Null,NA":                {Name: "Nan Null", Fields: `{"city":"NA"}`},
		`{"to":"a@x.test","data":{"name":"undefined"}}`:        {},
	} {
		r := request(body)
		r.Template, r.templates = "news", templates
		valid, err := judged(r)
		require.NoError(t, err, body)
		assert.Equal(t, want, valid[0].Data, body)
	}
}

func dryRun(t *testing.T, r Request, templates *render.Templates) (Receipt, error) {
	r.DryRun = true
	return New(Config{Templates: templates}).Send(t.Context(), r)
}
