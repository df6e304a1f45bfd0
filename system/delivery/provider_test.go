package delivery

import (
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
)

func (b bench) switchTo(r Row, provider string) string {
	b.t.Helper()
	got, err := b.SwitchProvider(b.t.Context(), r.ID, r.Token, provider)
	require.NoError(b.t, err)
	require.Equal(b.t, got, b.get(r.ID).Provider)
	return got
}

// loseReplyAt leaves a ticket with one unresolved attempt at a provider.
func (b bench) loseReplyAt(booking, provider string) Row {
	b.t.Helper()
	r := b.claim(b.ticket(booking))
	require.Equal(b.t, provider, b.switchTo(r, provider))
	out, err := b.Ambiguous(b.t.Context(), r.ID, r.Token, "no reply")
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
			_, err := b.SwitchProvider(t.Context(), killed.ID, killed.Token, to)
			require.ErrorIs(t, err, ErrNotHeld)
		}
	}
}

func TestARefusedAttemptLeavesNoTraceOfItsProvider(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtMostOnce)
	r := b.claim(b.ticket("b1"))
	b.switchTo(r, "backup")
	_, err := b.Transient(t.Context(), r.ID, r.Token, Refusal{Err: "refused"})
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
		_, err := b.one(t.Context(), strings.Replace(sqlClaim, setProvider+",", "", 1), id, b.cfg.Lease, b.resendable, uuid.New())
		return err
	}
	require.NoError(t, earlierClaim(b.loseReplyAt("at the primary", "").ID))
	unresolved := b.loseReplyAt("at the backup", "backup")
	require.ErrorIs(t, earlierClaim(unresolved.ID), ErrNoRow)

	refused := b.claim(b.ticket("refused by the backup"))
	b.switchTo(refused, "backup")
	_, err := b.Transient(t.Context(), refused.ID, refused.Token, Refusal{Err: "refused"})
	require.NoError(t, err)
	b.becomesDue(refused.ID)
	require.NoError(t, earlierClaim(refused.ID))
	require.Empty(t, b.get(refused.ID).Provider, "it sends to the primary")

	b.exec(`UPDATE notifications SET status = 'UNKNOWN', next_attempt_at = NULL WHERE id = $1`, unresolved.ID)
	out, err := b.ProvenAbsent(t.Context(), unresolved.ID, unresolved.Token)
	require.NoError(t, err)
	require.False(t, out.Applied)
}
