package targets

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/system/render"
)

func folderOf(t *testing.T, files map[string]string) string {
	t.Helper()
	folder := t.TempDir()
	for name, content := range files {
		require.NoError(t, os.WriteFile(filepath.Join(folder, name), []byte(content), 0o600))
	}
	return folder
}

func TestTheUsersTemplatesLieBesideThoseOfTheHarness(t *testing.T) {
	t.Parallel()
	const text = `{{define "subject"}}Hi{{end}}{{define "body"}}Thanks{{end}}`
	own, err := ReadUserTemplates(folderOf(t, map[string]string{
		"invoice.de.txt": text, "invoice.de.html": "<p>Caf&eacute;</p>", "ticket-confirmed.en.sms": "Booked", "link-schemes": "myshop\n",
		"README.txt": "{{", "offer.en.txt~": "{{", ".offer.en.txt": "{{", "secrets.env": "hidden",
	}))
	require.NoError(t, err)
	require.Equal(t, []string{"invoice", evidence.SMSTemplate(ticketTemplate)}, own.Names)
	require.Subset(t, own.Words, []string{"thanks", "café", "booked"})

	cfg := PipelineConfig{LogDir: t.TempDir(), UserTemplates: own}
	require.NoError(t, cfg.writeTemplates())
	require.Equal(t, cfg.templateDir(), cfg.Variables()["NOTIFYD_TEMPLATES"])
	for _, file := range []string{"invoice.de.txt", "link-schemes", InvoiceTemplate + ".en.txt"} {
		require.FileExists(t, filepath.Join(cfg.templateDir(), file))
	}
	require.NoFileExists(t, filepath.Join(cfg.templateDir(), "secrets.env"))
	_, err = render.LoadTemplates(cfg.templateDir())
	require.NoError(t, err)

	_, err = ReadUserTemplates(folderOf(t, map[string]string{"notes.md": ""}))
	require.ErrorContains(t, err, "has no file")
	_, err = ReadUserTemplates(folderOf(t, map[string]string{CodeTemplate + ".en.txt": text}))
	require.ErrorContains(t, err, "rename the file")
}

func TestTheUsersLayoutComesWithItsImages(t *testing.T) {
	t.Parallel()
	folder := folderOf(t, map[string]string{
		"reset.en.txt": `{{define "subject"}}Hi{{end}}{{define "body"}}Thanks{{end}}`, "reset.en.html": `{{template "layout" .}}`,
		"_layout.html": `{{define "layout"}}<img src="./images/our%20logo.gif">Imprint{{end}}`, "unused.gif": "GIF89a",
	})
	require.NoError(t, os.Mkdir(filepath.Join(folder, "images"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(folder, "images", "our logo.gif"), []byte("GIF89a"), 0o600))
	own, err := ReadUserTemplates(folder)
	require.NoError(t, err)
	require.Equal(t, []string{"reset"}, own.Names)
	require.Contains(t, own.Words, "imprint")

	cfg := PipelineConfig{LogDir: t.TempDir(), UserTemplates: own}
	require.NoError(t, cfg.writeTemplates())
	require.NoFileExists(t, filepath.Join(cfg.templateDir(), "unused.gif"))
	_, err = render.LoadTemplates(cfg.templateDir())
	require.NoError(t, err)
}

func TestANotificationAsksForTheUsersMessageAsWritten(t *testing.T) {
	t.Parallel()
	const message = `"template":"refund","locale":"de","data":{"items":[{"what":"Zoë's map"}],"total":19.90},` +
		`"attachments":[{"filename":"qr.png","content":"AQI=","content_id":"qr"}]`
	n := Notification{Key: "k", To: "anna@customers.test"}
	require.NoError(t, json.Unmarshal([]byte("{"+message+"}"), &n.UserMessage))
	request, err := json.Marshal(n.request())
	require.NoError(t, err)
	require.JSONEq(t, `{"key":"k","to":"anna@customers.test",`+message+`}`, string(request))
	require.Contains(t, string(request), "19.90")

	want := modelOf(PipelineConfig{}).notification(n)
	require.Equal(t, "refund", want.Template)
	require.Subset(t, want.Values, []string{"Zoë's map", "19.90"})
	require.Equal(t, []string{evidence.FileSum([]byte{1, 2})}, want.Files)
}

func TestTheModelsFollowTheUsersFallbackLocale(t *testing.T) {
	t.Parallel()
	for locale, language := range map[string]string{"": "vi", "fr": "vi", "EN_gb": "en", "vi-VN": "vi"} {
		require.Equal(t, language, wordingOf(localeShown(locale, "vi")).language, locale)
	}
	require.Equal(t, "en", wordingOf(localeShown("fr", "de")).language)
}
