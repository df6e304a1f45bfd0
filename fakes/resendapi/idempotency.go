package resendapi

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"time"
)

// Compare says when two requests with one key are the same.
type Compare string

// Resend does not document how it compares. A client that passes under
// CompareBytes passes under both.
const (
	CompareBytes     Compare = "bytes"
	CompareCanonical Compare = "canonical" // by the meaning of the JSON
)

// Scope says what an idempotency key is unique within.
type Scope string

// Resend's documentation names the HTTP method and the endpoint.
const (
	ScopeEndpoint   Scope = "endpoint"
	ScopeCredential Scope = "credential" // the endpoint and the API key
)

// Idempotency chooses what Resend does not document about idempotency keys.
type Idempotency struct {
	// Lifetime of a key after its reply; default 24 hours, as documented. At exactly that age it has ended.
	Lifetime time.Duration
	// Compare is CompareBytes by default.
	Compare Compare
	// Scope is ScopeEndpoint by default.
	Scope Scope
	// ValidationReservesKey makes a request whose email is refused (400, 403, 422) keep its key: the same
	// request gets the same refusal, and a corrected one 409. By default a refusal leaves the key free.
	ValidationReservesKey bool
	// CompareFirst answers another payload with invalid_idempotent_request even while the first request
	// runs. By default any payload gets concurrent_idempotent_requests then.
	CompareFirst bool
}

func (i *Idempotency) defaults() error {
	i.Lifetime = cmp.Or(i.Lifetime, 24*time.Hour)
	i.Compare = cmp.Or(i.Compare, CompareBytes)
	i.Scope = cmp.Or(i.Scope, ScopeEndpoint)
	switch {
	case i.Lifetime < 0:
		return fmt.Errorf("the lifetime of keys, %s, is negative", i.Lifetime)
	case i.Compare != CompareBytes && i.Compare != CompareCanonical:
		return fmt.Errorf("payloads are compared by %s or %s, not by %q", CompareBytes, CompareCanonical, i.Compare)
	case i.Scope != ScopeEndpoint && i.Scope != ScopeCredential:
		return fmt.Errorf("keys are scoped by %s or %s, not by %q", ScopeEndpoint, ScopeCredential, i.Scope)
	}
	return nil
}

type digest = [sha256.Size]byte

// maxCanonical bounds the brackets and commas of a body that is compared by its meaning, because
// each can become 100 bytes in memory. A body with more is compared by its bytes.
const maxCanonical = 1 << 20

// payload is the digest by which a body is compared; sent is the digest of its bytes.
func (how Compare) payload(body []byte, sent digest) digest {
	var v any
	if how != CompareCanonical || countElements(body) > maxCanonical || json.Unmarshal(body, &v) != nil {
		return sent
	}
	batch, ok := v.([]any)
	if !ok {
		batch = []any{v}
	}
	for _, m := range batch {
		canonical(m)
	}
	return sha256.Sum256(marshal(v)) // marshal sorts the names
}

func countElements(body []byte) (n int) {
	for _, c := range body {
		if c == ',' || c == '[' || c == '{' {
			n++
		}
	}
	return n
}

// canonical removes the empty fields of an email, and writes one address as a list of one.
func canonical(v any) {
	m, _ := v.(map[string]any)
	for name, field := range m {
		_, single := field.(string)
		switch {
		case empty(field):
			delete(m, name)
		case single && slices.Contains([]string{"to", "cc", "bcc", "reply_to"}, name):
			m[name] = []any{field}
		}
	}
}

func empty(v any) bool {
	switch v := v.(type) {
	case string:
		return v == ""
	case []any:
		return len(v) == 0
	case map[string]any:
		return len(v) == 0
	}
	return v == nil
}
