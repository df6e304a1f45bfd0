package render_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/provider"
	"mailproof/system/render"
)

func TestWhatOtherTemplatesCouldRenderIsAMismatch(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, text := range map[string]string{
		"code.en.txt":             `{{define "subject"}}Code{{end}}{{define "body"}}{{.code}} {{index . "valid for"}} {{.shop.city}}{{end}}`,
		"code.en.sms":             `{{.code}}`,
		"sale.en.txt":             `{{define "subject"}}Sale{{end}}{{define "body"}}{{.coupon}} {{.Unsubscribe}}{{end}}`,
		"ticket-confirmed.en.txt": `{{define "subject"}}Ticket{{end}}{{define "body"}}Seat {{with .Seats}}{{index . 1}}{{end}}{{end}}`,
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	templates, err := render.LoadTemplates(dir)
	require.NoError(t, err)
	r, err := render.NewRenderer(render.RendererConfig{From: "shop@example.test", UnsubscribeURL: "https://example.test/out", Templates: templates})
	require.NoError(t, err)

	const address, phone = "anna@example.test", "+4915112345678"
	for name, c := range map[string]struct {
		in       render.Rendering
		mismatch bool
	}{
		"a template":            {render.Rendering{To: address, Template: "invoice"}, true},
		"a field":               {render.Rendering{To: address, Template: "code"}, true},
		"a field of index":      {render.Rendering{To: address, Template: "code", Fields: `{"code":1}`}, true},
		"a nested field":        {render.Rendering{To: address, Template: "code", Fields: `{"code":1,"valid for":2,"shop":"Ann's"}`}, true},
		"an SMS template":       {render.Rendering{To: phone, Channel: contract.SMS, Template: "invoice"}, true},
		"a field of an SMS":     {render.Rendering{To: phone, Channel: contract.SMS, Template: "code"}, true},
		"a campaign's field":    {render.Rendering{To: address, Template: "sale", Campaign: contract.CampaignData{Name: "Ann"}}, true},
		"a malformed recipient": {render.Rendering{To: "anna", Template: "invoice"}, false},
		"a ticket's own values": {render.Rendering{To: address, Template: contract.TemplateTicketConfirmed, Data: contract.EventData{Seats: []string{"A1"}}}, false},
	} {
		c.in.DedupeKey = "key"
		for _, renderIt := range []func(render.Rendering) (provider.Message, error){r.Render, r.RenderResend} {
			_, err := renderIt(c.in)
			require.Error(t, err, name)
			_, isMismatch := errors.AsType[*render.TemplateMismatchError](err)
			require.Equal(t, c.mismatch, isMismatch, "%s: %v", name, err)
		}
	}
}
