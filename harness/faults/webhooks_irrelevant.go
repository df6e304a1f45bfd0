package faults

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"time"

	"mailproof/internal/sleep"
)

// webhooksIrrelevant posts webhooks that must change nothing. It aims them at emails that the mail API has not stored, which
// would become SENT, and at a few stored ones, which would bounce.
func webhooksIrrelevant(s Site, p Params) Outage {
	return Outage{Target: "webhooks", Inject: func(ctx context.Context) (Witness, error) {
		posted, aimed := 0, map[int64]bool{}
		for end := time.Now().Add(p.Lasts); time.Now().Before(end) && sleep.For(ctx, 300*time.Millisecond); {
			for _, a := range s.Mail.Ledger() {
				if a.Open() || a.Key == "" || aimed[a.ID] || a.Stored && a.ID%50 != 0 {
					continue
				}
				aimed[a.ID] = true
				for _, hook := range irrelevant(a.Key, s.Webhooks.Secret) {
					if _, final := s.Webhooks.post(hook.header, hook.body); final {
						posted++
					}
				}
			}
		}
		return counted(posted, "webhooks that say nothing were acknowledged"), ctx.Err()
	}}
}

type signedHook struct {
	header http.Header
	body   []byte
}

func irrelevant(key, secret string) []signedHook {
	event := func(kind, id, key string) string {
		return fmt.Sprintf(`{"type":%q,"data":{"email_id":%q,"tags":[{"name":"dedupe","value":%q}]}}`, kind, id, base64.RawURLEncoding.EncodeToString([]byte(key)))
	}
	now, bounce := time.Now().Unix(), event("email.bounced", "forged", key)
	return []signedHook{
		sign(secret, fmt.Sprint(now), event("email.scheduled", "not-sent", key)),
		sign(secret, fmt.Sprint(now), event("email.bounced", "", key)),
		sign(secret, fmt.Sprint(now), event("email.bounced", "of-another-sender", key+":other")),
		sign(secret, fmt.Sprint(now), bounce[:len(bounce)-1]),
		sign(secret, fmt.Sprint(now-600), bounce),
		sign(secret, fmt.Sprint(now+600), bounce),
		sign(secret, "now", bounce),
		{http.Header{}, []byte(bounce)},
	}
}

// sign does what Svix does for Resend.
func sign(secret, at, body string) signedHook {
	key, _ := base64.StdEncoding.DecodeString(strings.TrimPrefix(secret, "whsec_")) // the fake made it
	mac := hmac.New(sha256.New, key)
	_, _ = fmt.Fprintf(mac, "msg_1.%s.%s", at, body) // never fails
	return signedHook{http.Header{
		"Svix-Id": {"msg_1"}, "Svix-Timestamp": {at}, "Svix-Signature": {"v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))},
	}, []byte(body)}
}
