package campaign

import (
	"context"
	"fmt"
	"time"

	"mailproof/system/contract"
	"mailproof/system/delivery"
)

// Suppressions finds the keys whose address must get no marketing: see [delivery.Store.InsertSuppressed].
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

// tally counts the suppressed addresses of a dry run. Without a database the lines are still checked.
type tally struct {
	store Suppressions // nil: nothing is counted
	notes *notes
	keys  []string
	found distinct
}

func (t *tally) add(ctx context.Context, campaignID, address string) {
	if t.store == nil {
		return
	}
	if t.keys = append(t.keys, contract.CampaignKey(campaignID, address)); len(t.keys) == tallyBatch {
		t.flush(ctx)
	}
}

// flush returns the count so far.
func (t *tally) flush(ctx context.Context) int {
	if t.store == nil || len(t.keys) == 0 {
		return t.found.count
	}
	ctx, cancel := context.WithTimeout(ctx, tallyTimeout)
	defer cancel()
	found, err := t.store.SuppressedKeys(ctx, t.keys)
	t.keys = t.keys[:0]
	if err != nil {
		t.notes.add(fmt.Sprint("the suppressed addresses are not counted: ", err))
		t.store, t.found = nil, distinct{}
	}
	return t.found.add(found)
}
