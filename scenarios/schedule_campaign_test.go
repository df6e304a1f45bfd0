package scenarios

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/ledger"
	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/targets"
)

// heldUpload is a system that accepts a campaign when the test says so.
type heldUpload struct {
	targets.Target
	campaigner
	accept chan struct{}
}

func (heldUpload) CampaignKey(id, recipient string) string { return "campaign:" + id + ":" + recipient }

func (heldUpload) StopCampaign(context.Context, string) evidence.OpOutcome { return evidence.OpOK }

func (u heldUpload) CampaignWhy(context.Context, targets.CampaignRequest) (targets.CampaignResult, evidence.OpOutcome, error) {
	<-u.accept
	return targets.CampaignResult{}, evidence.OpOK, nil
}

type attemptFeed struct {
	faults.WatchedMailServer
	attempts chan ledger.Attempt
}

func (f attemptFeed) Subscribe(context.Context) <-chan ledger.Attempt { return f.attempts }

// Otherwise the mutant one-queue passes whole-flood.
func TestCustomersBeginOnceTheWholeCampaignIsAccepted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		system := heldUpload{accept: make(chan struct{})}
		mail := attemptFeed{attempts: make(chan ledger.Attempt)}
		defer close(mail.attempts)
		env := &Env{Target: system, Mail: mail, Stored: func() int { return 0 }}
		env.Record = func(evidence.Record) {}
		campaign := newCampaignToEnd(env, Schedule{Marketing: 10})
		injected := make(chan error, 1)
		go func() { injected <- campaign.Inject(t.Context()) }()

		mail.attempts <- ledger.Attempt{Stored: true, Key: campaign.keys[0]}
		synctest.Wait()
		beganEarly := len(injected) > 0
		close(system.accept)
		require.NoError(t, <-injected)
		require.False(t, beganEarly)
		require.Equal(t, 9, campaign.backlog)
	})
}
