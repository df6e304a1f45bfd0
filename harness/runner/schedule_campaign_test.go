package runner

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/ledger"
	"mailproof/fakes/script"
	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/targets"
	"mailproof/harness/verify/scenariocheck"
)

// heldUpload accepts a campaign when the test says so.
type heldUpload struct {
	accept chan struct{}
}

func (heldUpload) Stop(context.Context, string) evidence.OpOutcome { return evidence.OpOK }

func (u heldUpload) Submit(context.Context, targets.CampaignRequest) (targets.CampaignResult, evidence.OpOutcome, error) {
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
		env := &Env{campaigns: system, Mail: mail, Stored: func() int { return 0 }}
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

// ruleCount is a mail server that only counts its rules.
type ruleCount struct {
	attemptFeed
	rules atomic.Int32
}

func (r *ruleCount) AddRule(rule script.Rule) (string, error) {
	r.rules.Add(1)
	return rule.ID, nil
}

func (r *ruleCount) RemoveRule(string) bool { return r.rules.Add(-1) >= 0 }

func TestTheMailServerSlowsDownOnlyWhileSendingKeepsUpWithTheUpload(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		system := heldUpload{accept: make(chan struct{})}
		mail := &ruleCount{attemptFeed: attemptFeed{attempts: make(chan ledger.Attempt)}}
		defer close(mail.attempts)
		env := &Env{campaigns: system, Mail: mail, Stored: func() int { return 0 }}
		env.Record = func(evidence.Record) {}
		campaign := newCampaignToEnd(env, Schedule{Marketing: 10})
		injected := make(chan error, 1)
		go func() { injected <- campaign.Inject(t.Context()) }()

		var rules []int32
		for _, key := range campaign.keys[:5] {
			mail.attempts <- ledger.Attempt{Stored: true, Key: key}
			time.Sleep(time.Second)
			rules = append(rules, mail.rules.Load())
		}
		close(system.accept)
		require.NoError(t, <-injected)
		require.Equal(t, []int32{0, 0, 0, 1, 1}, rules)
		require.Zero(t, mail.rules.Load(), "no ticket meets the delay")
	})
}

func TestAFaultWaitsForItsShareOfTheCampaignOrOfTheBacklog(t *testing.T) {
	t.Parallel()
	for due, f := range map[int64]Scheduled{50: {Progress: 0.5}, 70: {Progress: 0.5, OfBacklog: true}} {
		synctest.Test(t, func(t *testing.T) {
			campaign := newCampaignToEnd(&Env{}, Schedule{Marketing: 100})
			campaign.backlog = 60
			campaign.stored.Store(due - 1)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			require.ErrorIs(t, campaign.awaitProgress(ctx, f), context.DeadlineExceeded)
			campaign.stored.Store(due)
			require.NoError(t, campaign.awaitProgress(ctx, f))
		})
	}
}

func TestAWholeCampaignLimitsTheP95ByDefault(t *testing.T) {
	t.Parallel()
	s, err := Schedule{Variant: "at-most-once", WholeCampaign: true}.Scenario(ownSchedule)
	require.NoError(t, err)
	require.Equal(t, 5*time.Second, s.Sample().p95Limit)
	require.Contains(t, s.Sample().Checks, scenariocheck.AllTicketsFast)
}
