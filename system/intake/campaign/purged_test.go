package campaign

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/delivery"
)

// purgedDatabase is the database of a dry run.
type purgedDatabase struct{ allSuppressed }

func (purgedDatabase) ExistingKeys(context.Context, []string) ([]string, error) { return nil, nil }

func (purgedDatabase) CampaignPurged(context.Context, string) (bool, error) { return true, nil }

func TestAPurgedCampaignIsRefusedBeforeItsListIsRead(t *testing.T) {
	t.Parallel()
	for _, dryRun := range []bool{false, true} {
		w, r := newWorld(), five()
		w.purged = true
		r.DryRun = dryRun
		receipt, err := w.service(func(c *Config) { c.Suppressions = purgedDatabase{} }).Send(t.Context(), r)
		require.ErrorIs(t, err, delivery.ErrCampaignPurged)
		require.Zero(t, receipt.Read)
	}
}

func TestPurgedUnderWay(t *testing.T) {
	t.Parallel()
	w := newWorld()
	w.hooks["publish"] = func() { w.purged = true }
	_, err := w.service().Send(t.Context(), five())
	require.ErrorIs(t, err, delivery.ErrCampaignPurged)
	require.Len(t, w.rows, 2)
}

func TestThePurgedCampaignsStateSaysSo(t *testing.T) {
	t.Parallel()
	require.Contains(t, stateOf("spring", delivery.CampaignState{Purged: true}).Warning, "retention")
}
