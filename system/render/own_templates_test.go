package render_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/render"
)

func TestAnOwnTemplateReplacesTheBuiltInOneInAllLocales(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		folder             files
		fallback           string
		emailWants, smsHas string
	}{
		{files{"ticket-confirmed.en.txt": textFile("s", "own")}, "", "own", "b1"},
		{files{"ticket-confirmed.de.txt": textFile("s", "own"), "ticket-confirmed.en.txt": textFile("s", "other")}, "de_DE", "own", "b1"},
		{files{"ticket-confirmed.en.sms": "own"}, "", "b1", "own"},
	} {
		templates, err := render.LoadTemplatesWithFallback(c.folder.write(t), c.fallback)
		require.NoError(t, err)
		r, err := render.NewRenderer(render.RendererConfig{From: "a@example.org", Templates: templates})
		require.NoError(t, err)
		for _, locale := range []string{"", "vi", "vi-VN", "fr", "../x"} {
			in := render.Rendering{Template: contract.TemplateTicketConfirmed, BookingID: "b1", Data: contract.EventData{Locale: locale}}
			assert.Contains(t, content(t, r, in).Text, c.emailWants, locale)
			in.Channel = contract.SMS
			assert.Contains(t, content(t, r, in).Text, c.smsHas, locale)
		}
	}
}

func TestATicketThatCouldBeWrongStopsTheStart(t *testing.T) {
	t.Parallel()
	ticket := func(markup string) files {
		return files{"ticket-confirmed.en.txt": textFile("s", "b"), "ticket-confirmed.en.html": markup}
	}
	for _, c := range []struct {
		folder         files
		fallback, want string
	}{
		{files{"ticket-confirmed.de.txt": textFile("s", "b")}, "", "FALLBACK_LOCALE to one of: de"},
		{files{"ticket-confirmed.de.sms": "b"}, "", "add the file ticket-confirmed.en.sms"},
		{files{"reset.de.txt": textFile("s", "b")}, "de", "add the file ticket-confirmed.de.txt"},
		{files{"ticket-confirmed.en.html": "<p>"}, "", "needs a .txt file"},
		{ticket(`<a href="{{.Event}}">`), "", "no scheme"},
		{ticket(`<img src="{{.Event}}">`), "", "no scheme"},
		{ticket(`<q cite="{{.Event}}">`), "", "scheme is not allowed"},
		{ticket(`<a href="{{printf "myshop://t/%s" .BookingID}}">`), "", "link-schemes"},
		{ticket(`<a href="{{printf "https://shop.test/?n=%s" .Name}}">`), "", "urlquery"},
		{ticket(`<p style="font-family:{{.Name}}">`), "", "CSS"},
	} {
		_, err := render.LoadTemplatesWithFallback(c.folder.write(t), c.fallback)
		assert.ErrorContains(t, err, c.want, fmt.Sprint(c.folder))
	}
}
