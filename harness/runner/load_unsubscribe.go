package runner

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"time"

	"mailproof/fakes/decode"
	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/internal/sleep"
)

const (
	// FaultUnsubscribe names the fault in which readers of a campaign unsubscribe.
	FaultUnsubscribe = "readers-unsubscribe"
	// linkReaders use their link: two of three unsubscribe, and the others only open it.
	linkReaders = 9
	// waitingFor is how long the second campaign waits, while its readers unsubscribe.
	waitingFor = 2 * time.Second
)

// reader has received a marketing email.
type reader struct{ address, key, link string }

// unsubscribe is [faults.Site.Unsubscribe]. Those who stay must get both later campaigns, and those
// who leave must get their ticket.
func (env *Env) unsubscribe(ctx context.Context, id string) (faults.Witness, error) {
	readers, err := env.readersOfMarketing(ctx, id)
	if err != nil || len(readers) == 0 {
		return faults.Witness{}, err
	}
	waiting, later := NewMarketing(env, id+".waiting", "", 0), NewMarketing(env, id+".later", "", 0)
	for _, r := range readers {
		waiting.Add(r.address)
		later.Add(strings.ToUpper(r.address))
	}
	waiting.SendAfter = time.Now().Add(waitingFor)
	if _, err := waiting.HandOver(ctx, time.Time{}); err != nil {
		return faults.Witness{}, err
	}
	var left []Booking
	draw := env.Rand(id)
	for i, r := range readers {
		o, leaves := evidence.Op{Name: string(Ask), Key: r.key}, i%3 < 2
		if leaves {
			o.Name, o.Recipient = evidence.OpUnsubscribe, r.address
			left = append(left, Booking{ID: DrawUUID(draw), Recipient: r.address})
		}
		if err := env.Customer().Operate(ctx, o, func(ctx context.Context, o *evidence.Op) {
			env.Parts.Campaigns.UseLink(ctx, o, r.link, leaves)
		}); err != nil {
			return faults.Witness{}, err
		}
	}
	if _, err := later.HandOver(ctx, time.Time{}); err != nil {
		return faults.Witness{}, err
	}
	NewClients(env.Target, evidence.Now, env.Record).Drive(ctx, evidence.Now(), left, nil)
	return faults.Witness{Text: fmt.Sprintf("%d of %d recipients used the link of their email to unsubscribe", len(left), len(readers)), Count: len(left)}, nil
}

// readersOfMarketing submits a campaign of its own, unless the emails of another one have arrived. It waits
// for enough readers, but no longer than [whenBound].
func (env *Env) readersOfMarketing(ctx context.Context, id string) ([]reader, error) {
	if len(env.readers()) == 0 {
		if _, err := NewMarketing(env, id, "leaver", linkReaders).HandOver(ctx, time.Time{}); err != nil {
			return nil, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, whenBound)
	defer cancel()
	for {
		if readers := env.readers(); len(readers) == linkReaders || !sleep.For(ctx, PollEvery) {
			return readers, nil
		}
	}
}

// readers returns the first ones in the ledger. An email without a link has a finding of its own.
func (env *Env) readers() (all []reader) {
	seen := map[string]bool{}
	for _, a := range env.Mail.Ledger() {
		if len(all) == linkReaders || !a.Stored || seen[strings.ToLower(a.Recipient)] || !strings.HasSuffix(a.Recipient, "@subscribers.test") || !strings.HasPrefix(a.Key, "campaign:") {
			continue
		}
		raw, _ := env.kept(a.ID)
		if link, err := url.Parse(strings.Trim(decode.Header(decode.Email(raw).Header.Get("List-Unsubscribe")), "<> ")); err == nil && link.Path != "" {
			all, seen[strings.ToLower(a.Recipient)] = append(all, reader{a.Recipient, a.Key, link.RequestURI()}), true
		}
	}
	return all
}
