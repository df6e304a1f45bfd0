package sms

import (
	"os"
	"sync"
	"testing"
	"uuid"

	"github.com/stretchr/testify/require"

	"mailproof/harness/infra"
	"mailproof/harness/infra/teststack"
	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/migrations"
	"mailproof/system/platform/pgsession"
)

var servers = teststack.Shared{Spec: infra.Spec{Postgres: true}}

func TestMain(m *testing.M) { os.Exit(servers.Run(m)) }

func TestCapsHoldForConcurrentSenders(t *testing.T) {
	ctx := t.Context()
	// With this default, a count would miss what the previous holder of the lock has written.
	pool, err := pgsession.Pool(ctx, servers.NewDatabase(t)+"&default_transaction_isolation=repeatable%20read", "test", 12, 0)
	require.NoError(t, err)
	defer pool.Close()
	require.NoError(t, migrations.Up(ctx, pool))
	caps, store := Caps{DB: pool, Total: 5, PerRecipient: 3}, delivery.New(pool, delivery.Config{MaxAttempts: 1})
	race := func(to string, refusal error) (allowed []delivery.Row) {
		rows, errs := make([]delivery.Row, 12), make([]error, 12)
		for i := range rows {
			made, err := store.Requests().Request(ctx, contract.Request{Key: uuid.New().String(), Channel: contract.SMS, To: to}, false)
			require.NoError(t, err)
			rows[i] = made.Row
		}
		var all sync.WaitGroup
		for i, row := range rows {
			all.Go(func() { errs[i] = caps.Reserve(ctx, row) })
		}
		all.Wait()
		for i, err := range errs {
			if err == nil {
				allowed = append(allowed, rows[i])
			} else {
				require.ErrorIs(t, err, refusal)
			}
		}
		return allowed
	}
	first := race("+4915100000001", ErrRecipient)
	require.Len(t, first, 3)
	require.Len(t, race("+4915100000002", ErrTotal), 2)
	require.NoError(t, caps.Reserve(ctx, first[0]), "repeated after a lost response")
	first[0].Token++
	require.ErrorIs(t, caps.Reserve(ctx, first[0]), ErrTotal, "a second copy is billed too")
	require.NoError(t, caps.Release(ctx, first[1]))
	require.Len(t, race("+4915100000003", ErrTotal), 1)
	_, err = pool.Exec(ctx, `UPDATE sms_attempts SET made_at = made_at - interval '24 hours'`)
	require.NoError(t, err)
	require.Len(t, race("+4915100000001", ErrRecipient), 3)
}

func TestCountries(t *testing.T) {
	caps := Caps{Countries: []string{"+49", " 43", "+1415"}}
	require.NoError(t, CheckCountries(caps.Countries))
	for to, want := range map[string]error{"+4915100000001": nil, "+436600000001": nil, "+14155550100": nil, "+18765550100": ErrCountry} {
		require.Equal(t, want, caps.Reserve(t.Context(), delivery.Row{Recipient: to}), to)
	}
	for _, wrong := range []string{"DE", "", "+4", "0049", "+49 +43"} {
		require.Error(t, CheckCountries([]string{"+1", wrong}), wrong)
	}
}
