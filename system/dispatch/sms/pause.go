package sms

import (
	"hash/crc32"
	"maps"
	"slices"
	"strings"
	"time"
)

const (
	// PauseThreshold is how many recipients must fail in a row for a pause.
	PauseThreshold = 5
	// RunLifetime ends a run without further failures, because some carriers report no delivery.
	RunLifetime = 2 * time.Minute
	// maxRemembered limits the size of a run. The oldest entries are forgotten first.
	maxRemembered = 256
)

// Destination is what is kept of a recipient.
type Destination struct {
	Region string // "+49", "+1 CA" or "example.com"
	Hash   uint16 // too short to identify the recipient
}

// DestinationOf returns the destination of an email address or a phone number.
func DestinationOf(recipient string) Destination {
	recipient = strings.ToLower(recipient)
	hash := uint16(crc32.ChecksumIEEE([]byte(recipient)))
	if at := strings.LastIndexByte(recipient, '@'); at >= 0 {
		return Destination{Region: recipient[at+1:], Hash: hash}
	}
	return Destination{Region: countryOf(recipient), Hash: hash}
}

// Run is a series of failures without a success between them. Earlier releases read and write its first
// three fields, and pad or cut Recipients to five entries.
type Run struct {
	Recipients []uint16
	Count      int           // of different recipients
	At         time.Duration // of the last failure

	Probed, ProbedFresh time.Duration `json:",omitzero"` // or when the pause began
}

func (r Run) remembered() []uint16 { return r.Recipients[:min(r.Count, len(r.Recipients))] }

// Has reports whether the recipient has failed in this run.
func (r Run) Has(recipient uint16) bool { return slices.Contains(r.remembered(), recipient) }

// Paused reports whether the run is long enough for a pause.
func (r Run) Paused() bool { return r.Count >= PauseThreshold }

// Over reports that the last failure is older than [RunLifetime].
func (r Run) Over(now time.Duration) bool { return now > r.At+RunLifetime }

// Fail adds a failure. Copies of r do not change.
func (r *Run) Fail(now time.Duration, recipient uint16) {
	if r.At = now; r.Has(recipient) {
		return
	}
	kept := r.remembered()
	r.Recipients = append(slices.Clone(kept[max(0, len(kept)+1-maxRemembered):]), recipient)
	r.Count++
	if r.Count == PauseThreshold {
		r.Probed, r.ProbedFresh = now, now
	}
}

// Regions decides whom a run of undelivered SMS holds back: no more than it gives evidence about. It holds the run of
// each region that has one. The zero value has none.
//
// Failures of one recipient pause nothing. Those of [PauseThreshold] recipients in a row pause their country. Only a
// success there, or time, ends that pause. A paused country gets probes, and a message that has failed never takes the
// turn of one that has not.
//
// It has no clock and no lock, and is stored as JSON. All times are those of the caller's clock.
type Regions map[string]Run

// Fail adds a failure to the run of its region.
func (rs *Regions) Fail(now time.Duration, to Destination) {
	if rs.Expire(now); *rs == nil {
		*rs = Regions{}
	}
	run := (*rs)[to.Region]
	run.Fail(now, to.Hash)
	(*rs)[to.Region] = run
}

// Expire forgets the runs that are over.
func (rs Regions) Expire(now time.Duration) {
	maps.DeleteFunc(rs, func(_ string, r Run) bool { return r.Over(now) })
}

// Admit returns 0 if a message may be sent now, be it as a probe, and else how long it must wait. A recipient that has not
// failed waits for gap since the last such probe, and one that has for twice as long since the last probe of either kind.
func (rs Regions) Admit(now time.Duration, to Destination, gap time.Duration) (wait time.Duration) {
	run := rs[to.Region]
	if !run.Paused() || run.Over(now) {
		return 0
	}
	turn := run.ProbedFresh + gap
	if run.Has(to.Hash) {
		turn = run.Probed + 2*gap
	}
	if turn > now {
		return turn - now
	}
	run.Probed = now
	if !run.Has(to.Hash) {
		run.ProbedFresh = now
	}
	rs[to.Region] = run
	return 0
}
