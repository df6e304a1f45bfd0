package provider

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
)

// ResendTagKey names the tag that carries an email's dedupe key at Resend. Webhooks and GET
// /emails/{id} return it.
const ResendTagKey = "dedupe"

// maxTaggedKey is how long a key may be to fit a tag of 256 characters.
const maxTaggedKey = 192

// ResendTag is the tag's value for a key: base64url, since tags take no colons.
// A key that is too long for it is hashed, and cannot be read back.
func ResendTag(dedupeKey string) string {
	if len(dedupeKey) > maxTaggedKey {
		sum := sha256.Sum256([]byte(dedupeKey))
		return hex.EncodeToString(sum[:16])
	}
	return base64.RawURLEncoding.EncodeToString([]byte(dedupeKey))
}

// ResendTagged returns the dedupe key in a tag, or false if [ResendTag] did not encode one there.
func ResendTagged(tag string) (dedupeKey string, ok bool) {
	b, err := base64.RawURLEncoding.DecodeString(tag)
	key := string(b)
	return key, err == nil && CheckKey(key) == nil && ResendTag(key) == tag
}
