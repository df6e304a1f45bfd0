package delivery

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"uuid"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery/rowmodel"
)

func (b bench) switchTo(r Row, provider string) string {
	b.t.Helper()
	got, err := b.Attempts().FailOver(b.t.Context(), r.ID, r.Token, provider, "")
	require.NoError(b.t, err)
	require.Equal(b.t, got, b.get(r.ID).Provider)
	return got
}

// loseReplyAt leaves a ticket with one unresolved attempt at a provider.
func (b bench) loseReplyAt(booking, provider string) Row {
	b.t.Helper()
	r := b.claim(b.ticket(booking))
	require.Equal(b.t, provider, b.switchTo(r, provider))
	out, err := b.Attempts().Ambiguous(b.t.Context(), r.ID, r.Token, "no reply")
	require.NoError(b.t, err)
	b.becomesDue(r.ID)
	return out.Row
}

func TestAnUnresolvedAttemptKeepsTheProvider(t *testing.T) {
	t.Parallel()
	for policy, moves := range map[Policy]bool{Idempotent: false, AtLeastOnce: true} {
		b := newBench(t, policy)
		for from, to := range map[string]string{"": "backup", "backup": ""} {
			killed := b.claim(b.ticket("killed" + from))
			b.switchTo(killed, from)
			b.leaseRunsOut(killed.ID)
			for _, id := range []uuid.UUID{b.loseReplyAt("lost"+from, from).ID, killed.ID} {
				r := b.claim(id)
				require.Equal(t, from, r.Provider)
				require.Equal(t, moves, b.switchTo(r, to) == to, "%s, from %q", policy, from)
				require.Equal(t, moves || from != "", b.get(id).ProviderToken > 0, "whether a copy may be at the backup")
			}
			_, err := b.Attempts().FailOver(t.Context(), killed.ID, killed.Token, to, "")
			require.ErrorIs(t, err, ErrNotHeld)
		}
	}
}

func TestARefusedAttemptLeavesNoTraceOfItsProvider(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtMostOnce)
	r := b.claim(b.ticket("b1"))
	b.switchTo(r, "backup")
	_, err := b.Attempts().Transient(t.Context(), r.ID, r.Token, Refusal{Err: "refused"})
	require.NoError(t, err)
	b.becomesDue(r.ID)
	r = b.claim(r.ID)
	require.Empty(t, r.Provider)
	require.Zero(t, r.ProviderToken)
}

func TestAClaimRecordsTheAccountOfMarketing(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtMostOnce)
	b.cfg.MarketingProvider = "marketing"
	offer := ticket("m1")
	offer.Type = contract.Marketing
	r := b.claim(b.insert(offer)[0].ID)
	require.Equal(t, "marketing", r.Provider)
	require.Positive(t, r.ProviderToken)
	require.Empty(t, b.claim(b.ticket("b1")).Provider)
}

func TestAnEarlierReleaseLeavesTheBackupsEmailsAlone(t *testing.T) {
	t.Parallel()
	b := newBench(t, Idempotent)
	earlierClaim := func(id uuid.UUID) error {
		_, err := b.one(t.Context(), strings.NewReplacer(setProvider+",", "", "$6", "$5").Replace(sqlClaim), id, b.cfg.Lease, b.policies.resendable, uuid.New(), 1)
		return err
	}
	require.NoError(t, earlierClaim(b.loseReplyAt("at the primary", "").ID))
	unresolved := b.loseReplyAt("at the backup", "backup")
	require.ErrorIs(t, earlierClaim(unresolved.ID), ErrNoRow)

	refused := b.claim(b.ticket("refused by the backup"))
	b.switchTo(refused, "backup")
	_, err := b.Attempts().Transient(t.Context(), refused.ID, refused.Token, Refusal{Err: "refused"})
	require.NoError(t, err)
	b.becomesDue(refused.ID)
	require.NoError(t, earlierClaim(refused.ID))
	require.Empty(t, b.get(refused.ID).Provider, "it sends to the primary")

	b.exec(`UPDATE notifications SET status = 'UNKNOWN', next_attempt_at = NULL WHERE id = $1`, unresolved.ID)
	out, err := b.Outcomes().ProvenAbsent(t.Context(), unresolved.ID, unresolved.Token)
	require.NoError(t, err)
	require.False(t, out.Applied)
}

// TestProvidersFollowTheModel compares the statements with rowmodel for random lives of one email.
func TestProvidersFollowTheModel(t *testing.T) {
	t.Parallel()
	for _, policy := range []Policy{Idempotent, AtLeastOnce, AtMostOnce} {
		b := newBench(t, policy)
		m := rowmodel.Model{Policy: string(policy), Attempts: uint8(b.cfg.MaxAttempts)}
		random := rand.New(rand.NewPCG(1, 2))
		for life := range 25 {
			booking := fmt.Sprint("life", life)
			id := b.ticket(booking)
			var r rowmodel.Routed
			r.Row, _ = m.Insert(r.Row)
			for step := range 14 {
				r = b.stepOfLife(m, r, id, booking, random)
				got := b.get(id)
				require.Equal(t, []any{rowmodel.Names[r.Status], r.Provider, r.BackupRejected},
					[]any{string(got.Status), got.Provider, got.BackupRejected}, "%s, life %d, step %d", policy, life, step)
			}
		}
	}
}

// stepOfLife makes one transition in Postgres, and returns the model's row after the same.
func (b bench) stepOfLife(m rowmodel.Model, r rowmodel.Routed, id uuid.UUID, booking string, random *rand.Rand) rowmodel.Routed {
	ctx, token := b.t.Context(), int64(r.Token)
	var err error
	switch choice := random.IntN(10); {
	case r.Status.Waiting():
		b.becomesDue(id)
		_, err = b.Attempts().Claim(ctx, id, uuid.New())
		r.Due = true
		r, _ = m.ClaimRouted(r)
	case r.Status == rowmodel.Dead:
		_, err = b.Resends().Replay(ctx, id, 2)
		r, _ = m.ReplayRouted(r, 2)
	case r.Status != rowmodel.Sending:
	case choice < 5:
		provider := []string{"", "backup"}[random.IntN(2)]
		_, err = b.Attempts().FailOver(ctx, id, token, provider, "refused")
		r, _ = m.SwitchProvider(r, r.Token, provider)
	case choice < 8:
		rejected := random.IntN(3) == 0
		_, err = b.Attempts().Transient(ctx, id, token, Refusal{Err: "refused", BackupRejected: rejected})
		r, _ = m.TransientRouted(r, r.Token, false, rejected)
	case choice < 9:
		_, err = b.Attempts().Ambiguous(ctx, id, token, "no reply")
		r.Row, _ = m.Ambiguous(r.Row, r.Token)
	default:
		b.cancel(booking, 1)
		r.Row, _ = m.Cancel(r.Row)
	}
	require.NoError(b.t, err)
	return r
}

func TestAFailoverKeepsTheFirstProvidersError(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtMostOnce)
	r := b.claim(b.ticket("b1"))
	_, err := b.Attempts().FailOver(t.Context(), r.ID, r.Token, "backup", "451 later")
	require.NoError(t, err)
	b.switchTo(r, "backup")
	require.Equal(t, "451 later", *b.get(r.ID).LastError)
}
