package render

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"

	"mailproof/system/contract"
	"mailproof/system/provider"
)

type resendTag struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// RenderResend makes the same email for the Resend API: Message.Bytes is the JSON
// body of the request, stored and sent byte for byte. The key is not among the
// email's headers as Idempotency-Key: Resend does not read it there (OB-05).
// X-Dedupe-Key is for logs and people.
func (r *Renderer) RenderResend(in Rendering) (provider.Message, error) {
	return r.render(in, r.composeResend)
}

func (r *Renderer) composeResend(in Rendering, p parts) ([]byte, error) {
	headers := map[string]string{
		"Auto-Submitted":             "auto-generated", // RFC 3834
		contract.MailHeaderDedupeKey: in.DedupeKey,
	}
	for _, h := range p.listHeaders() {
		headers[h[0]] = h[1]
	}
	var out bytes.Buffer
	enc := json.NewEncoder(&out)
	enc.SetEscapeHTML(false)
	// The order of the fields is that on the wire.
	err := enc.Encode(struct {
		From    string            `json:"from"`
		To      []string          `json:"to"`
		ReplyTo string            `json:"reply_to,omitempty"`
		Subject string            `json:"subject"`
		HTML    string            `json:"html,omitempty"`
		Text    string            `json:"text"`
		Headers map[string]string `json:"headers"` // encoding/json sorts the names
		Tags    []resendTag       `json:"tags"`
		Files   []file            `json:"attachments,omitempty"`
	}{
		From: mailbox{r.fromName, r.from}.plain(), To: []string{p.to.plain()}, ReplyTo: p.replyTo.plain(),
		Subject: p.subject, HTML: p.markup, Text: p.text,
		Headers: headers,
		Tags:    []resendTag{{provider.ResendTagKey, provider.ResendTag(in.DedupeKey)}},
		Files:   slices.Concat(p.images, p.files),
	})
	if err != nil {
		return nil, fmt.Errorf("compose: %w", err)
	}
	return bytes.TrimSuffix(out.Bytes(), []byte{'\n'}), nil
}
