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
	CountSuppressed(ctx context.Context, keys []string) (int, error)
	InsertSuppressed(ctx context.Context, campaignID string, keys []string) (found, made int, err error)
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
	var found int
	err = in.service.step(ctx, "leave out suppressed addresses", func(ctx context.Context) (err error) {
		found, made, err = store.InsertSuppressed(ctx, in.request.ID, keys)
		return err
	})
	in.count(func(r *Receipt) { r.Suppressed += found })
	return made, err
}

const (
	tallyBatch   = 1000
	tallyTimeout = 5 * time.Second
)

// tally counts the suppressed lines of a dry run. Without a database the lines are still checked.
type tally struct {
	store Suppressions // nil: nothing is counted
	notes *notes
	keys  []string
	found int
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
		return t.found
	}
	ctx, cancel := context.WithTimeout(ctx, tallyTimeout)
	defer cancel()
	found, err := t.store.CountSuppressed(ctx, t.keys)
	t.keys, t.found = t.keys[:0], t.found+found
	if err != nil {
		t.notes.add(fmt.Sprint("the suppressed addresses are not counted: ", err))
		t.store, t.found = nil, 0
	}
	return t.found
}
