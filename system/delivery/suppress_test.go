package delivery

import (
	"fmt"
	"testing"
	"uuid"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
)

func offerTo(campaign, to string) NewRow {
	key := contract.CampaignKey(campaign, to)
	return NewRow{
		DedupeKey: key, EventID: key, CampaignID: campaign, Type: contract.Marketing, Channel: contract.Email,
		Recipient: to, Payload: []byte(`{"template":"offer"}`), Generation: 1,
	}
}

func TestSuppressionStopsWaitingMarketingInEverySpelling(t *testing.T) {
	t.Parallel()
	b, ctx := newBench(t, AtLeastOnce), t.Context()
	same := []string{"zoë@bücher.example", "ZOË@BÜCHER.example", "zoe\u0308@bu\u0308cher.example", "zoë@xn--bcher-kva.example"}
	for i, suppressedAs := range same {
		var waiting []uuid.UUID
		for j, to := range same {
			waiting = append(waiting, b.insert(offerTo(fmt.Sprint("c", i, "-", j), to))[0].ID)
		}
		require.Equal(t, 1, must(b.Suppressions().Suppress(ctx, ReasonUnsubscribed, suppressedAs, suppressedAs))(t))
		require.EqualValues(t, 1, must(b.Campaigns().Campaign(ctx, fmt.Sprint("c", i, "-0")))(t).Suppressed, "counted while it waits")
		require.Empty(t, must(b.claimDue(ctx, contract.Marketing, 10, uuid.New()))(t))
		for _, id := range waiting {
			require.Equal(t, Cancelled, b.refusedClaim(id).Status)
		}
		require.Equal(t, 1, must(scalar[int](ctx, b.pool, `SELECT count(*) FROM suppressions WHERE NOT other_spelling`))(t))
		require.True(t, must(b.Suppressions().Lift(ctx, same[(i+1)%len(same)], ""))(t))
		require.EqualValues(t, 1, must(b.Campaigns().Campaign(ctx, fmt.Sprint("c", i, "-0")))(t).Suppressed, "and after it was cancelled")
	}
	b.claim(b.insert(offerTo("lifted", same[3]))[0].ID)

	must(b.Suppressions().Suppress(ctx, ReasonComplained, "anna@example.com"))(t)
	b.claim(b.ticket("anna"))
	for _, other := range []string{"anna+x@example.com", "an.na@example.com", "hanna@example.com"} {
		b.claim(b.insert(offerTo("c", other))[0].ID)
	}
}

func TestEndUnsendableEndsOnlyWhatNoClaimCouldWin(t *testing.T) {
	t.Parallel()
	b, ctx := newBench(t, AtLeastOnce), t.Context()
	offer := func(campaign, to string) uuid.UUID { return b.insert(offerTo(campaign, to))[0].ID }
	waiting := offer("stopped", "anna@example.com")
	sending := b.claim(offer("stopped", "ben@example.com")).ID
	unresolved := b.claim(offer("stopped", "cara@example.com"))
	must(b.Attempts().Ambiguous(ctx, unresolved.ID, unresolved.Token, "no reply"))(t)
	suppressed := offer("live", "dora@example.com")
	live := offer("live", "anna@example.com")
	missing := uuid.New()
	require.NoError(t, b.Campaigns().StopCampaign(ctx, "stopped"))
	must(b.Suppressions().Suppress(ctx, ReasonUnsubscribed, "dora@example.com"))(t)

	settled := must(b.Attempts().EndUnsendable(ctx, []uuid.UUID{waiting, sending, unresolved.ID, suppressed, live, missing}))(t)
	require.ElementsMatch(t, []uuid.UUID{waiting, unresolved.ID, suppressed}, ids(settled))
	for id, want := range map[uuid.UUID]Status{waiting: Cancelled, sending: Sending, unresolved.ID: Unknown, suppressed: Cancelled, live: Pending} {
		require.Equal(t, want, must(b.Get(ctx, id))(t).Status)
	}
}

func TestAReadersWishOutranksABounce(t *testing.T) {
	t.Parallel()
	b, ctx := newBench(t, AtLeastOnce), t.Context()
	const anna = "anna@example.com"
	row := b.claim(b.ticket("anna"))
	must(b.Attempts().Permanent(ctx, row.ID, row.Token, Refusal{Err: "550 5.1.1", HardBounce: true}))(t)
	require.Equal(t, ReasonBounced, must(b.Suppressions().SuppressionOf(ctx, anna))(t).Reason)
	require.Zero(t, must(b.Suppressions().Suppress(ctx, ReasonUnsubscribed, anna))(t))
	must(b.Suppressions().Suppress(ctx, ReasonBounced, anna))(t)
	require.False(t, must(b.Suppressions().Lift(ctx, anna, ReasonBounced))(t))
	require.Equal(t, ReasonUnsubscribed, must(b.Suppressions().SuppressionOf(ctx, anna))(t).Reason)

	row = b.claim(b.ticket("binh"))
	must(b.Attempts().Permanent(ctx, row.ID, row.Token, Refusal{Err: "554 spam"}))(t)
	require.Nil(t, must(b.Suppressions().SuppressionOf(ctx, "binh@example.com"))(t))
}

func TestSuppressedReaderOfAListIsNotStored(t *testing.T) {
	t.Parallel()
	b, ctx := newBench(t, AtLeastOnce), t.Context()
	anna, binh := offerTo("new", "anna@example.com"), offerTo("new", "binh@example.com")
	require.NoError(t, b.Suppressions().SuppressRecipient(ctx, ReasonUnsubscribed, contract.CampaignKey("deleted", "Anna@example.com")+":resend:1", ""))
	for _, wantMade := range []int{1, 0} {
		found, made, err := b.Campaigns().InsertSuppressed(ctx, "new", []string{anna.DedupeKey, binh.DedupeKey, anna.DedupeKey})
		require.NoError(t, err)
		require.Equal(t, []int{2, wantMade}, []int{len(found), made})
	}
	got := b.insert(anna, binh)
	require.Equal(t, Inserted{ID: got[0].ID, Status: Cancelled}, got[0])
	require.Empty(t, b.get(got[0].ID).Recipient)
	require.True(t, got[1].NeedsMessage())
}

// runSuppressions is part of TestNoStatementScansTheTable.
func runSuppressions(t *testing.T, s *Store, r explained) {
	t.Helper()
	ctx := t.Context()
	const anna = "anna@example.com"
	keys := []string{contract.CampaignKey("spring", anna), contract.CampaignKey("spring", "binh@example.com")}
	must(s.Suppressions().Suppress(ctx, ReasonImported, anna))(t)
	require.NoError(t, s.Suppressions().SuppressRecipient(ctx, ReasonBounced, "ticket:1", ""))
	must(s.Suppressions().SuppressionOf(ctx, anna))(t)
	must(s.Campaigns().SuppressedKeys(ctx, keys))(t)
	_, _, err := s.Campaigns().InsertSuppressed(ctx, "spring", keys)
	require.NoError(t, err)
	must(s.Suppressions().Lift(ctx, anna, ""))(t)
	must(s.Erasures().Recipients(ctx, r.sent, batch))(t)
	must(s.rows(ctx, sqlEraseCancel, []uuid.UUID{r.pending}))(t)
	explainOnly(t, s, sqlErase, []uuid.UUID{r.pending, r.sent})
	explainOnly(t, s, sqlEraseFiles, []string{"request:1"})
}
