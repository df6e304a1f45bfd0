package targets

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/base"
	"mailproof/fakes/decode"
	"mailproof/fakes/resendapi"
	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/system/contract"
	"mailproof/system/provider"
	"mailproof/system/render"
)

// A search draws a language, a file and a transport together only now and then. A model that is wrong
// for one of them fails a correct system by chance.
func TestModelOfNotificationsAgreesWithWhatEachServerKeeps(t *testing.T) {
	t.Parallel()
	templates, err := render.LoadTemplates("templates")
	require.NoError(t, err)
	renderer, err := render.NewRenderer(render.RendererConfig{From: "tickets@example.test", Templates: templates})
	require.NoError(t, err)

	server, err := smtp.Start(smtp.Options{})
	require.NoError(t, err)
	defer func() { require.NoError(t, server.Close()) }()
	overSMTP, err := provider.NewSMTPSender(provider.SMTPConfig{Addr: server.Addr(), Names: []string{"test"}})
	require.NoError(t, err)
	requireNotifications(t, modelOf(PipelineConfig{}), renderer.Render, overSMTP, server.Fake, server.Mail)

	api, err := resendapi.Start(resendapi.Options{})
	require.NoError(t, err)
	defer func() { require.NoError(t, api.Close()) }()
	overHTTP, err := provider.NewResendSender(provider.ResendConfig{URL: api.URL, APIKey: "re_test", UserAgents: []string{"test"}})
	require.NoError(t, err)
	requireNotifications(t, modelOf(PipelineConfig{ResendURL: api.URL}), renderer.RenderResend, overHTTP, api.Fake, api.Mail)
}

func requireNotifications(
	t *testing.T, p *Model, renderEmail func(render.Rendering) (provider.Message, error), sender provider.EmailSender, fake *base.Fake, kept func(int64) ([]byte, bool),
) {
	defer func() { require.NoError(t, sender.Close()) }()
	for i := range 200 {
		n := Notification{Key: fmt.Sprint("k", i), To: "ann@customers.test", Attachment: i % 2 * 3000}
		name, code, locale := n.fields()
		data, err := json.Marshal(map[string]string{"name": name, "code": code})
		require.NoError(t, err)
		in := render.Rendering{Template: CodeTemplate, DedupeKey: n.DedupeKey(), To: n.To, Locale: locale, Fields: contract.Fields(data), Date: time.Now()}
		if file, content := n.file(); n.Attachment > 0 {
			in.Attachments = []contract.Attachment{{Filename: file, ContentType: pdf, Content: content}}
		}
		message, err := renderEmail(in)
		require.NoError(t, err)
		_, err = sender.Send(t.Context(), message, nil)
		require.NoError(t, err)
		attempt := fake.Ledger()[i]
		raw, _ := kept(attempt.ID)
		got, want := decode.Email(raw), p.notification(n)
		parts := got.Parts
		for _, file := range got.Attachments {
			parts = []string{evidence.AttachmentPart(file.Name, file.Type, file.Data)}
		}
		require.Empty(t, got.Problems)
		require.Equal(t, strings.ToLower(fmt.Sprint(want.Parts)), strings.ToLower(fmt.Sprint(parts)), locale)
		require.Equal(t, want.Headers["Subject"], attempt.Subject)
		require.Equal(t, want.Text, strings.ReplaceAll(got.Text, "\r\n", "\n"))
		require.Equal(t, want.HTML != nil, got.HasHTML)
	}
}

func modelOf(cfg PipelineConfig) *Model { return newModel(cfg, ticketsSender) }
