package campaign

import (
	"context"
	"fmt"
	"time"

	"mailproof/system/contract"
	"mailproof/system/delivery"
)

// Suppressions finds the keys whose address must get no marketing: see [delivery.Campaigns.InsertSuppressed].
type Suppressions interface {
	SuppressedKeys(ctx context.Context, keys []string) ([]string, error)
	InsertSuppressed(ctx context.Context, campaignID string, keys []string) (found []string, made int, err error)
}

// leaveOutSuppressed keeps the data of suppressed readers out of the database, and returns how many rows
// it made instead. Whoever is suppressed after it is left out by the claim.
func (in *intake) leaveOutSuppressed(ctx context.Context, rows []delivery.NewRow) (made int, err error) {
	store := in.service.cfg.Suppressions
	if store == nil {
		return 0, nil
	}
	keys := make([]string, len(rows))
	for i, r := range rows {
		keys[i] = r.DedupeKey
	}
	var found []string
	err = in.service.step(ctx, "leave out suppressed addresses", func(ctx context.Context) (err error) {
		found, made, err = store.InsertSuppressed(ctx, in.request.ID, keys)
		return err
	})
	in.count(func(r *Receipt) { r.Suppressed = in.suppressed.add(found) })
	return made, err
}

// maxDistinct bounds the memory of a call.
const maxDistinct = 100_000

// distinct counts keys, each once. Beyond maxDistinct it no longer notices a repeat of a new one.
type distinct struct {
	seen  map[string]bool
	count int
}

// add returns the count so far.
func (d *distinct) add(keys []string) int {
	if d.seen == nil {
		d.seen = map[string]bool{}
	}
	for _, k := range keys {
		if d.seen[k] {
			continue
		}
		if d.count++; len(d.seen) < maxDistinct {
			d.seen[k] = true
		}
	}
	return d.count
}

const (
	tallyBatch   = 1000
	tallyTimeout = 5 * time.Second
)

// keyFinder has the optional methods of [Suppressions], which [delivery.Campaigns] has.
type keyFinder interface {
	ExistingKeys(ctx context.Context, keys []string) ([]string, error)
	CampaignPurged(ctx context.Context, id string) (bool, error)
}

// tally counts what the addresses of a dry run would become. Without a database the lines are still checked.
type tally struct {
	store Suppressions // nil: no address is known or suppressed
	notes *notes
	keys  []string

	all, existing, suppressed distinct
}

// isPurged reports that a real call would be refused. If the database does not answer, flush says so.
func (t *tally) isPurged(ctx context.Context, campaignID string) bool {
	finder, ok := t.store.(keyFinder)
	if !ok {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, tallyTimeout)
	defer cancel()
	purged, _ := finder.CampaignPurged(ctx, campaignID)
	return purged
}

func (t *tally) add(ctx context.Context, campaignID, address string) {
	t.keys = append(t.keys, contract.CampaignKey(campaignID, address))
	if len(t.keys) == tallyBatch {
		t.flush(ctx)
	}
}

func (t *tally) flush(ctx context.Context) {
	keys := t.keys
	t.keys = nil
	t.all.add(keys)
	if t.store == nil || len(keys) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, tallyTimeout)
	defer cancel()
	suppressed, err := t.store.SuppressedKeys(ctx, keys)
	var existing []string
	if finder, ok := t.store.(keyFinder); ok && err == nil {
		existing, err = finder.ExistingKeys(ctx, keys)
	}
	if err != nil {
		t.notes.add(fmt.Sprint("the suppressed addresses are not counted, and the known ones count as new: ", err))
		*t = tally{notes: t.notes, all: t.all}
		return
	}
	t.suppressed.add(suppressed)
	t.existing.add(existing)
}
