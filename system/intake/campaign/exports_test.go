package campaign

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/mail"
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
		{"Marketing Consent", "1", "-1"},
		{"Email Marketing Status", "subscribed", "pending"},
		{"Newsletter", "ja", "nee"},
		{"Unsubscribed", "NaN", "later"},
		{"Do Not Email", "", "active"},
		{"UNSUB_TIME", "0000-00-00 00:00:00", "2026-01-02"},
		{"unsubscribed_at", "never", "last week"},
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

func newsTemplate(t *testing.T) *mail.Templates {
	t.Helper()
	dir := t.TempDir()
	const news = `{{define "subject"}}News{{end}}{{define "body"}}{{.Name}} {{optional . "first_name"}} {{optional . "city"}} {{.Unsubscribe}}{{end}}`
	require.NoError(t, os.WriteFile(filepath.Join(dir, "news.en.txt"), []byte(news), 0o600))
	templates, err := mail.LoadTemplates(dir)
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
		"email,name\na@x.test,None None":                       {},
		"email,name,City\na@x.test,Nan Null,NA":                {Name: "Nan Null", Fields: `{"city":"NA"}`},
		`{"to":"a@x.test","data":{"name":"undefined"}}`:        {},
	} {
		r := request(body)
		r.Template, r.templates = "news", templates
		l, err := openLines(r, &notes{})
		require.NoError(t, err, body)
		one, err := l.next()
		require.NoError(t, err, body)
		assert.Equal(t, want, one.Data, body)
	}
}

func TestWarningsAboutAnExport(t *testing.T) {
	t.Parallel()
	templates := newsTemplate(t)
	for _, c := range []struct{ body, warning string }{
		{"email,Weekly\na@x.test,t\nb@x.test,NULL\nc@x.test,f", `"Weekly" has only yes and no`},
		{"email,SMS Opt Out\na@x.test,true", `"SMS Opt Out" has only yes and no`},
		{"email,Weekly\n" + strings.Repeat("a@x.test,\n", headRows) + "b@x.test,x", `"Weekly" has only yes and no`},
		{"email,No. Emails\n" + strings.Repeat("a@x.test,1\n", headRows) + "b@x.test,2", ""},
	} {
		r := list(c.body)
		r.Template = "news"
		receipt, err := dryRun(t, r, templates)
		require.NoError(t, err, c.body)
		assert.Zero(t, receipt.OptedOut, c.body)
		var warnings string
		for _, warning := range r.Report.Warnings {
			if !strings.Contains(warning, "not in the emails") {
				warnings += warning
			}
		}
		assert.Contains(t, warnings, c.warning)
		assert.Equal(t, c.warning == "", warnings == "", warnings)
	}
}

func dryRun(t *testing.T, r Request, templates *mail.Templates) (Receipt, error) {
	r.DryRun = true
	return New(Config{Templates: templates}).Send(t.Context(), r)
}
