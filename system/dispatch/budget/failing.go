package budget

import (
	"maps"
	"time"

	"mailproof/system/dispatch/sms"
	"mailproof/system/platform/failpoint"
)

// failingProbeGap is the time between two SMS while accepted SMS keep failing. Each such probe may be lost.
var failingProbeGap = failpoint.Value("budget.sms-probe-gap", 15*time.Second)

var (
	// After an accepted email has failed because of the account, one email is sent every accountProbeGap. That the provider
	// accepts it proves nothing, so the pause ends when no further email has failed for accountPause.
	accountProbeGap = failpoint.Value("budget.account-probe-gap", 10*time.Second)
	accountPause    = failpoint.Value("budget.account-pause", 30*time.Second)
)

// failures are the messages that the provider accepted, and that then failed because of their sender.
type failures struct {
	AccountFailedAt instant `json:",omitempty"` // the last failure of an email; 0 after accountPause
	LastProbe       instant `json:",omitempty"` // the last email that was sent in such a pause

	Failing   sms.Run     `json:",omitzero"` // with an error that holds for every country
	Countries sms.Regions `json:",omitempty"`
}

func (f *failures) expire(now instant) {
	if now > f.AccountFailedAt+accountPause {
		f.AccountFailedAt = 0
	}
	if f.Countries.Expire(now); f.Failing.Over(now) {
		f.Failing = sms.Run{}
	}
}

// laterReport is what became known of a message after the provider had accepted it.
type laterReport int

const (
	noReport laterReport = iota
	accountFailed
	delivered // this and the following are about an SMS
	senderFailed
	countryFailed
	probed // an SMS goes to a paused country
)

func (f *failures) record(e event) {
	switch e.report {
	case accountFailed:
		f.AccountFailedAt = max(f.AccountFailedAt, e.at)
	case delivered:
		f.Failing = sms.Run{}
		delete(f.Countries, e.to.Region)
	case senderFailed:
		f.Failing.Fail(e.at, e.to.Hash)
	case countryFailed:
		f.Countries.Fail(e.at, e.to)
	case probed:
		f.Countries.Admit(e.at, e.to, failingProbeGap)
	}
}

// AccountFailed notes that an accepted email failed because of the account, which pauses the account in all processes.
func (b *Budget) AccountFailed() { b.note(accountFailed, "") }

// SenderFailed notes that an accepted SMS failed because its sender can reach nobody. Several such failures in a row
// pause the account in all processes.
func (b *Budget) SenderFailed(recipient string) { b.note(senderFailed, recipient) }

// CountryFailed notes that an accepted SMS failed because the recipient's carrier refuses its sender. Several such
// failures in a row pause that country in all processes: see [Budget.Admit].
func (b *Budget) CountryFailed(recipient string) { b.note(countryFailed, recipient) }

// DeliveredTo notes that an SMS has arrived, which resets the failures of the account and of the recipient's country.
func (b *Budget) DeliveredTo(recipient string) { b.note(delivered, recipient) }

func (b *Budget) note(report laterReport, recipient string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.events = append(b.events, event{report: report, at: b.clock(), to: sms.DestinationOf(recipient)})
	b.kick()
}

// Admit returns 0 if an SMS may be sent now, and otherwise how long the SMS must wait because its country is paused.
// Admit does not wait for the database, so processes that call it at the same moment may each send a probe.
func (b *Budget) Admit(recipient string) (wait time.Duration) {
	if !b.cfg.SMS {
		return 0
	}
	to := sms.DestinationOf(recipient)
	b.mu.Lock()
	defer b.mu.Unlock()
	known, now := failures{Countries: maps.Clone(b.view.Countries)}, b.clock()
	for _, e := range b.events {
		e.at += b.offset
		known.record(e)
	}
	wait = known.Countries.Admit(now+b.offset, to, failingProbeGap)
	if wait == 0 && known.Countries[to.Region].Paused() {
		b.events = append(b.events, event{report: probed, at: now, to: to})
		b.kick()
	}
	return wait
}

func (b *Budget) isAccountPaused() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.view.AccountFailedAt > 0 && b.clock()+b.offset <= b.view.AccountFailedAt+accountPause
}
