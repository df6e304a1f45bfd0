package bounce

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"mailproof/system/contract/address"
	"mailproof/system/delivery"
	"mailproof/system/dispatch/worker"
	"mailproof/system/provider"
	"mailproof/system/render"
)

// refHeader repeats the reference, for providers that replace the Message-ID.
const refHeader = "X-Message-Ref"

const sqlSecret = `-- bounce_key
SELECT secret, created_at FROM bounce_key WHERE one`

// secret makes and checks references. A reference is the part of a Message-ID before the @:
//
//	base64url(recipient's tag, signature of tag and key) "." base64url(dedupe key)
//
// It holds the key, so that it needs no index and outlives its row, and nothing of the row's id,
// so that a row that is stored again after a restore keeps its Message-ID.
type secret struct {
	key   []byte
	since time.Time // older rows have no reference
}

const (
	tagSize       = 4
	signatureSize = 14
)

var encoding = base64.RawURLEncoding

func (s *secret) sum(text string, size int) []byte {
	mac := hmac.New(sha256.New, s.key)
	_, _ = mac.Write([]byte(text)) // never fails
	return mac.Sum(nil)[:size]
}

// tag tells recipients apart: after retention, a key may be used again for somebody else.
func (s *secret) tag(recipient string) string {
	return string(s.sum("to:"+address.Canonical(recipient), tagSize))
}

func (s *secret) sign(key, tag string) string {
	return encoding.EncodeToString(append([]byte(tag), s.sum("key:"+tag+key, signatureSize)...)) + "." + encoding.EncodeToString([]byte(key))
}

// reference is one whose signature is right.
type reference struct{ text, key, tag string }

// find returns the first genuine reference among Message-IDs and values of headers.
func (s *secret) find(candidates []string) (reference, bool) {
	for _, text := range candidates {
		text, _, _ = strings.Cut(strings.Trim(text, "<> \t"), "@")
		head, tail, _ := strings.Cut(text, ".")
		signed, _ := encoding.DecodeString(head) // what does not decode fails the comparison
		key, _ := encoding.DecodeString(tail)
		tag := string(signed[:min(len(signed), tagSize)])
		if hmac.Equal([]byte(text), []byte(s.sign(string(key), tag))) {
			return reference{text, string(key), tag}, true
		}
	}
	return reference{}, false
}

// referenceShape matches the references of any installation, at the start of a Message-ID or alone.
var referenceShape = regexp.MustCompile(`^[< \t]*[\w-]{24}\.[\w-]+(@|$)`)

// Load reads the secret, which a migration has made. After it has succeeded once it does nothing.
func (s *Service) Load(ctx context.Context) error {
	if s.secret.Load() != nil {
		return nil
	}
	var read secret
	if err := s.DB.QueryRow(ctx, sqlSecret).Scan(&read.key, &read.since); err != nil {
		return fmt.Errorf("read table bounce_key: %w", err)
	}
	s.secret.Store(&read)
	return nil
}

// Renderer is [worker.Renderer] for emails with a reference. [Service.Load] must succeed before the first one.
func (s *Service) Renderer(renderIt func(render.Rendering) (provider.Message, error)) func(delivery.Row) ([]byte, error) {
	without := worker.Renderer(renderIt)
	with := worker.Renderer(func(in render.Rendering) (provider.Message, error) {
		secret := s.secret.Load()
		in.MessageID = secret.sign(in.DedupeKey, secret.tag(in.To))
		in.TrackingHeaders = s.Settings.headers(in.MessageID)
		return renderIt(in)
	})
	return func(row delivery.Row) ([]byte, error) {
		if row.CreatedAt.Before(s.secret.Load().since) {
			return without(row)
		}
		return with(row)
	}
}

// headers make the providers whose webhooks are configured return the reference in each event.
func (s Settings) headers(ref string) [][2]string {
	headers := [][2]string{{refHeader, ref}}
	if s.SendGridWebhookKey != "" { // its complaints name no Message-ID
		headers = append(headers, [2]string{"X-SMTPAPI", `{"unique_args":{"` + metadataName + `":"` + ref + `"}}`})
	}
	if s.PostmarkWebhookPassword != "" {
		for i, part := range slices.Collect(slices.Chunk([]byte(ref), maxPostmarkValue)) {
			headers = append(headers, [2]string{"X-PM-Metadata-" + postmarkField(i), string(part)})
		}
	}
	return headers
}
