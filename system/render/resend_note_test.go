package render

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/provider"
)

func loadFiles(t *testing.T, files map[string]string) (*Templates, error) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	return LoadTemplates(dir)
}

func sentAgain(t *testing.T, files map[string]string, in Rendering) []byte {
	t.Helper()
	templates, err := loadFiles(t, files)
	require.NoError(t, err)
	r, err := NewRenderer(RendererConfig{From: "shop@example.test", Templates: templates})
	require.NoError(t, err)
	in.DedupeKey, in.ResendNote = "k:resend:1", true
	m, err := r.RenderResend(in)
	require.NoError(t, err)
	return m.Bytes
}

func emailSentAgain(t *testing.T, files map[string]string, template, locale string) (email struct{ Text, HTML string }) {
	t.Helper()
	require.NoError(t, json.Unmarshal(sentAgain(t, files, Rendering{Template: template, Locale: locale, To: "ann@example.test"}), &email))
	return email
}

const shortEmail = `{{define "subject"}}Hi{{end}}{{define "body"}}Hello{{end}}`

func TestNoteHasTheLanguageOfItsEmail(t *testing.T) {
	files := map[string]string{
		"hi.en.txt": shortEmail, "hi.pt-BR.txt": shortEmail, "hi.zh-Hant-TW.txt": shortEmail, "hi.is.txt": shortEmail,
		"hi.de.txt": shortEmail + "\n{{define \"resend-note\"}}\nHast du das schon? <Dann> ignoriere es.\n{{end}}\n", "hi.de.html": "<p>Hallo</p>",
	}
	for locale, want := range map[string]string{
		"pt_PT": notes["pt"], "zh": traditionalChineseNote, "is": notes["en"], "de-AT": "Hast du das schon? <Dann> ignoriere es.",
		"fr": notes["en"], // there is no French template, so the email is English
	} {
		require.Equal(t, want+"\n\nHello", emailSentAgain(t, files, "hi", locale).Text, locale)
	}
	require.Contains(t, emailSentAgain(t, files, "hi", "de").HTML, "&lt;Dann&gt;")
	require.Empty(t, emailSentAgain(t, files, "hi", "en").HTML, "plain text stays plain")

	ticket := emailSentAgain(t, files, contract.TemplateTicketConfirmed, "vi")
	require.True(t, strings.HasPrefix(ticket.Text, notes["vi"]), ticket.Text)
	require.Contains(t, ticket.HTML, notes["vi"])
}

func TestNoteIsTheFirstThingInAnyHTML(t *testing.T) {
	for _, c := range [][2]string{
		{"", "<p>Hello</p>"},
		{"<!DOCTYPE html>", "<table><tr><td>Hello</td></tr></table>"},
		{"<html><head><style>p{margin:0}</style></head>", "Hello</html>"},
		{`<HTML><BODY title="a > b" STYLE="margin:0">`, "Hello</BODY></HTML>"},
		{`<head><style>a::after{content:"<body>"}</style></head><!--[if mso]><body class="mso"><![endif]--><body>`, "Hello</body>"},
		{"<title>Vé İİ</title><body\n  id=\"b\"\n>", "Hello"},
	} {
		got := emailSentAgain(t, map[string]string{"hi.en.txt": shortEmail, "hi.en.html": c[0] + c[1]}, "hi", "").HTML
		require.True(t, strings.HasPrefix(got, c[0]+`<p dir="auto"`), got)
		require.True(t, strings.HasSuffix(got, notes["en"]+"</p>"+c[1]), got)
	}
}

func TestNoteNeverCostsAnSMS(t *testing.T) {
	long := strings.Repeat("a", provider.MaxSMS)
	for text, want := range map[string]string{"Code 1": notes["de"] + "\n\nCode 1", long: long} {
		got := sentAgain(t, map[string]string{"hi.de.sms": text}, Rendering{Template: "hi", Channel: contract.SMS, To: "+4915112345678"})
		require.Equal(t, want, string(got))
	}
}

func TestNoteWithAFieldIsRefusedAtTheStart(t *testing.T) {
	_, err := loadFiles(t, map[string]string{"hi.en.txt": shortEmail + `{{define "resend-note"}}Again, {{.name}}{{end}}`})
	require.ErrorContains(t, err, "hi.en.txt:1")
	require.ErrorContains(t, err, "can show no field")
}
