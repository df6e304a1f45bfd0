package budget

import (
	"hash/crc32"
	"slices"
	"time"
)

const (
	// failingRun is for how many recipients in a row the sender must fail before sending pauses.
	failingRun = 5
	// failingProbeGap is the time between two SMS during that pause. Each of them may be lost.
	failingProbeGap = 15 * time.Second
	// failingFor ends a run without further failures, because some carriers report no delivery.
	failingFor = 2 * time.Minute
)

// failing is a run of SMS that the provider accepted, and that then failed because of their sender.
type failing struct {
	Recipients [failingRun]uint16 // hashes, too short to identify a number
	Count      int
	At         instant // of the last failure
}

func (f *failing) paused() bool { return f.Count >= failingRun }

func (f *failing) add(at instant, recipient uint16) {
	if f.At = at; !f.paused() && !slices.Contains(f.Recipients[:f.Count], recipient) {
		f.Recipients[f.Count] = recipient
		f.Count++
	}
}

func (f *failing) age(now instant) {
	if now > f.At+failingFor {
		*f = failing{}
	}
}

// SenderFailed notes that an accepted SMS failed because of its sender. A run of these pauses all processes.
func (b *Budget) SenderFailed(recipient string) {
	b.note(event{Reply: Reply{Kind: senderFailed}, recipient: uint16(crc32.ChecksumIEEE([]byte(recipient)))})
}

// Delivered notes that an SMS has arrived, which ends such a run.
func (b *Budget) Delivered() { b.note(event{Reply: Reply{Kind: delivered}}) }

func (b *Budget) note(e event) {
	b.mu.Lock()
	defer b.mu.Unlock()
	e.at = b.clock()
	b.events = append(b.events, e)
	b.kick()
}
