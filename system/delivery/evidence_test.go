package delivery

import (
	"cmp"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
)

func TestRetryAfterAnUnknownOutcomeWaitsForEvidence(t *testing.T) {
	t.Parallel()
	const (
		short, long = 10 * time.Second, time.Minute
		healthy     = `INSERT INTO log_reader (heartbeat_at, healthy_at) VALUES (now() + interval '1 day', now() + interval '1 day');`
		dead        = `INSERT INTO log_reader (heartbeat_at, healthy_at) VALUES (now() - interval '61 s', now() - interval '61 s');`
		lagging     = `INSERT INTO log_reader (heartbeat_at) VALUES (now() + interval '1 day');`
		set         = `UPDATE notifications SET `
	)
	for name, c := range map[string]struct {
		webhook bool
		sql     string
		policy  Policy
		delays  []time.Duration
		refused bool
		want    time.Duration
	}{
		"no source":                {want: short},
		"a webhook":                {webhook: true, want: long},
		"a healthy reader":         {sql: healthy, want: long},
		"a dead reader":            {sql: dead, want: short},
		"a lagging reader":         {sql: lagging, want: long},
		"a retired reader":         {sql: lagging + `UPDATE log_reader SET retired_at = now()`, want: short},
		"the backup, and a reader": {sql: healthy + set + `provider = 'backup', provider_token = 1`, want: short},
		"the backup, and a hook":   {webhook: true, sql: set + `provider = 'backup', provider_token = 1`, want: long},
		"a requested email":        {webhook: true, sql: set + `type = 'TRANSACTIONAL'`, want: long},
		"an urgent email":          {webhook: true, sql: healthy + set + `type = 'URGENT'`, want: short},
		"an SMS":                   {webhook: true, sql: healthy + set + `type = 'SMS', channel = 'SMS'`, want: short},
		"it expires meanwhile":     {webhook: true, sql: set + `expires_at = now() + interval '50 s'`, want: short},
		"it expires just after":    {webhook: true, sql: set + `expires_at = now() + interval '65 s'`, want: short},
		"it expires later":         {webhook: true, sql: set + `expires_at = now() + interval '1 day'`, want: long},
		"its own delay is longer":  {webhook: true, sql: set + `attempts = 3, attempt_limit = 5`, want: 5 * time.Minute},
		"a single delay":           {webhook: true, delays: []time.Duration{short}, want: short},
		"falling delays":           {webhook: true, delays: []time.Duration{long, short}, want: long},
		"idempotent":               {webhook: true, sql: healthy, policy: Idempotent, want: short},
		"a temporary failure":      {webhook: true, sql: healthy, refused: true, want: short},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBench(t, AtLeastOnce)
			cfg := testConfig(AtLeastOnce)
			cfg.ProviderWebhook = c.webhook
			if c.delays != nil {
				cfg.RetryDelays = c.delays
			}
			for _, mailType := range contract.MailTypes() {
				cfg.Policies[mailType] = cmp.Or(c.policy, AtLeastOnce)
			}
			store := New(b.pool, cfg)
			row := b.claim(b.ticket("42"))
			must(b.pool.Exec(t.Context(), c.sql))(t)
			var out Outcome
			if c.refused {
				out = must(store.Attempts().Transient(t.Context(), row.ID, row.Token, Refusal{Err: "451"}))(t)
			} else {
				out = must(store.Attempts().Ambiguous(t.Context(), row.ID, row.Token, "no reply"))(t)
			}
			require.Equal(t, Failed, out.Row.Status)
			require.Equal(t, c.want, out.Wait)
		})
	}
}

// interrupted returns a ticket whose attempt began a minute ago, and is FAILED or still SENDING. Its retry is 10 s ahead.
func (b bench) interrupted(status Status) Row {
	row := b.claim(b.ticket("42"))
	if status == Failed {
		must(b.Attempts().Ambiguous(b.t.Context(), row.ID, row.Token, "no reply"))(b.t)
	}
	b.exec(`UPDATE notifications SET changed_at = now() - interval '1 minute',
	  locked_until = CASE WHEN status = 'SENDING' THEN now() + interval '10 s' END,
	  next_attempt_at = CASE WHEN status = 'FAILED' THEN now() + interval '10 s' END`)
	return b.get(row.ID)
}

// withDefaultTimes returns the bench with notifyd's lease, and one policy for all types.
func (b bench) withDefaultTimes(p Policy) bench {
	cfg := testConfig(p)
	cfg.Lease = 45 * time.Second
	for _, mailType := range contract.MailTypes() {
		cfg.Policies[mailType] = p
	}
	b.Store = New(b.pool, cfg)
	return b
}

func TestOnlyAClaimUnderTheDotRuleIsTakenFromItsLease(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	id := b.ticket("42")
	earlierClaim := strings.Replace(sqlClaim, "dot_token = n.token + 1,", "", 1)
	require.NotEqual(t, sqlClaim, earlierClaim)
	b.exec(`UPDATE notifications SET attempt_limit = 10`)
	for _, isEarlierRelease := range []bool{true, false, true, true, false} {
		b.leaseRunsOut(id)
		if isEarlierRelease {
			must(b.one(t.Context(), earlierClaim, id, testLease, b.policies.resendable, uuid.New(), "", 1))(t)
			b.leaseRuns(id)
		} else {
			b.claim(id)
		}
		b.exec(`UPDATE notifications SET changed_at = now() - interval '1 minute'`)
		out := must(b.Outcomes().AbsentBeforeRetry(t.Context(), id, Sending, b.get(id).Version))(t)
		require.Equal(t, !isEarlierRelease, out.Applied)
	}
}

func TestEitherTheWorkerOrTheReaderWins(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(bench, Row){
		"the worker extends its lease": func(b bench, r Row) {
			must(b.Attempts().Extend(t.Context(), r.ID, r.Token))(b.t)
			b.exec(`UPDATE notifications SET changed_at = $1`, r.ChangedAt)
		},
		"the worker goes to the backup": func(b bench, r Row) { b.switchTo(r, "backup") },
		"the dot window is not over":    func(b bench, _ Row) { b.exec(`UPDATE notifications SET changed_at = now() + interval '1 hour'`) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBench(t, AtMostOnce)
			row := b.interrupted(Sending)
			change(b, row)
			require.False(t, must(b.Outcomes().AbsentBeforeRetry(t.Context(), row.ID, Sending, row.Version))(t).Applied)
		})
	}

	b := newBench(t, AtMostOnce)
	row := b.interrupted(Sending)
	require.True(t, must(b.Outcomes().AbsentBeforeRetry(t.Context(), row.ID, Sending, row.Version))(t).Applied)
	_, err := b.Attempts().Extend(t.Context(), row.ID, row.Token)
	require.ErrorIs(t, err, ErrNotHeld)
	require.Equal(t, 1, b.number(`SELECT count(*) FROM failed_attempts WHERE outcome = 'interrupted'`))
	require.Equal(t, 1, b.claim(row.ID).Unresolved)
}

func TestWhichRetriesAwaitEvidence(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		set    string
		policy Policy
		waits  bool
	}{
		"a ticket":                {waits: true},
		"marketing":               {set: `type = 'MARKETING'`, waits: true},
		"it expires tomorrow":     {set: `expires_at = now() + interval '1 day'`, waits: true},
		"it would expire":         {set: `expires_at = now() + interval '110 s'`},
		"an urgent email":         {set: `type = 'URGENT'`},
		"an attempt at a backup":  {set: `provider = 'backup', provider_token = token`},
		"it has waited its limit": {set: `changed_at = now() - interval '5 minutes'`},
		"idempotent":              {policy: Idempotent},
	} {
		for _, status := range []Status{Failed, Sending} {
			t.Run(name+"/"+string(status), func(t *testing.T) {
				t.Parallel()
				b := newBench(t, AtLeastOnce).withDefaultTimes(cmp.Or(c.policy, AtLeastOnce))
				before := b.interrupted(status)
				b.exec(`UPDATE notifications SET ` + cmp.Or(c.set, `type = type`))
				held := must(b.Outcomes().AwaitEvidence(t.Context(), []uuid.UUID{before.ID}))(t)
				if !c.waits {
					require.Empty(t, held)
					return
				}
				require.Len(t, held, 1)
				require.Equal(t, before.Version, held[0].Version)
				require.Equal(t, before.ChangedAt, held[0].ChangedAt)
				require.GreaterOrEqual(t, cmp.Or(held[0].LockedUntil, held[0].NextAttemptAt).Sub(before.ChangedAt), 2*time.Minute)
				require.Equal(t, 1, b.number(`SELECT count(*) FROM notifications WHERE coalesce(locked_until, next_attempt_at) <= now() + interval '1 minute'`),
					"a dead reader releases the retry within a minute")
				require.LessOrEqual(t, b.refusedClaim(before.ID).Wait, 10*time.Second, "the message comes back soon after that")
			})
		}
	}
}

func TestARetryAwaitsEvidenceForFiveMinutesAtMost(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce).withDefaultTimes(AtLeastOnce)
	id := b.interrupted(Failed).ID
	b.exec(`UPDATE notifications SET changed_at = now() - interval '230.001 s'`)
	held := must(b.Outcomes().AwaitEvidence(t.Context(), []uuid.UUID{id}))(t)
	require.Len(t, held, 1)
	lastPoll := 10 * time.Second
	require.Equal(t, 5*time.Minute, held[0].NextAttemptAt.Sub(held[0].ChangedAt)+lastPoll)
}
