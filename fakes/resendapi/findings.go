package resendapi

import (
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"sync"
	"time"

	"mailproof/fakes/ledger"
)

// The findings: what a client does that a careful client does not do. They are
// written into the ledger and change no reply.
const (
	// FindingKeyInMail means that the key is among the email's own headers, where the API does not look for it.
	FindingKeyInMail = ledger.FindingKeyInMail
	// FindingNewKey means that the same email came before, with another key or without one.
	FindingNewKey = ledger.FindingNewKey
	// FindingNoKey means that the same email came before, and this attempt has no key.
	FindingNoKey = ledger.FindingNoKey
	// FindingChangedPayload means that the key was used for another payload (409).
	FindingChangedPayload = ledger.FindingChangedPayload
	// FindingChangedBytes means that only the bytes of the payload differ. A server that compares bytes answers 409.
	FindingChangedBytes = ledger.FindingChangedBytes
	// FindingLate means that the key came again after its lifetime, so the email was sent again.
	FindingLate = ledger.FindingLate
)

// sightingWindow is how long an email is remembered.
const sightingWindow = 24 * time.Hour

// sightings remembers with which key each email came last.
type sightings struct {
	mu    sync.Mutex
	last  map[digest]sighting // by the email's contents
	sweep int                 // how many there may be before old ones are removed
	max   int                 // above it all are forgotten; 0 for no limit
}

type sighting struct {
	key string // with its scope; "" for none
	at  time.Duration
}

// swap remembers a sighting and returns the one before it, if that is recent.
func (s *sightings) swap(contents digest, now sighting) (before sighting, recent bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := func(_ digest, x sighting) bool { return now.at-x.at >= sightingWindow }
	if len(s.last) > s.sweep {
		maps.DeleteFunc(s.last, old)
		s.sweep = 2*len(s.last) + 1000
	}
	before, seen := s.last[contents]
	if s.max > 0 && len(s.last) >= s.max {
		clear(s.last)
	}
	s.last[contents] = now
	return before, seen && !old(contents, before)
}

func (s *sightings) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.last)
}

// contents is equal for emails with the same sender, recipients, subject and texts.
func (m *mail) contents() digest {
	h := sha256.New()
	_, _ = fmt.Fprintf(h, "%q %q %q %q %q %d %d ", m.From, m.To, m.Cc, m.Bcc, m.Subject, len(m.HTML), len(m.Text))
	_, _ = io.WriteString(h, m.HTML)
	_, _ = io.WriteString(h, m.Text)
	if m.Template != nil {
		_, _ = h.Write(marshal(m.Template))
	}
	return digest(h.Sum(nil))
}

// inspect notes the findings about the emails of a request that was read whole.
func (c *call) inspect() {
	now := sighting{at: c.s.engine.Now()}
	if c.key != "" {
		now.key = c.scope()
	}
	for _, m := range c.mails {
		if len(m.rows) == 0 {
			continue // so that the limit of the ledger bounds the sightings too
		}
		if len(m.header("Idempotency-Key"))+len(m.header("X-Idempotency-Key"))+len(m.header("Resend-Idempotency-Key")) > 0 {
			c.find(FindingKeyInMail)
		}
		switch before, recent := c.s.sightings.swap(m.contents(), now); {
		case recent && now.key == "":
			c.find(FindingNoKey)
		case recent && now.key != before.key:
			c.find(FindingNewKey)
		}
	}
}

// find notes a finding in all rows of the request.
func (c *call) find(name string) {
	for _, r := range c.Rows {
		r.Find(name)
	}
}
