package budget

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/internal/connlimit"
)

// The provider serves 100 connections, and a refusal is noticed at once.
func TestAHighConnectionLimitIsKeptAndRarelyProbed(t *testing.T) {
	t.Parallel()
	var c connections
	refusals := 0
	for now := time.Hour; now < time.Hour+10*time.Minute; now += 100 * time.Millisecond {
		if c.Limit == 0 || c.Limit > 100 {
			refusals++
			c.refused(now, now, 100)
		}
		c.grow(now, now)
		require.GreaterOrEqual(t, c.Limit, 90)
	}
	require.Less(t, refusals, 8)
}

func TestAConnectionLimitThatIsGoneIsDroppedInSeconds(t *testing.T) {
	t.Parallel()
	var c connections
	c.refused(time.Hour, time.Hour, 4)
	require.Equal(t, 4, c.Limit)
	for now := time.Hour; now < time.Hour+10*time.Second; now += 50 * time.Millisecond {
		c.grow(now, now)
	}
	require.Zero(t, c)
}

func TestUrgentGetsTheNextConnectionOfAnotherProcess(t *testing.T) {
	bubble(t, func(t *testing.T) {
		cfg := Config{Store: newMemory()}
		busy, other := New(cfg), New(cfg)
		for _, b := range []*Budget{busy, other} {
			request(b, Ticket, time.Second, Reply{Kind: TooManyConnections})
		}
		for range 200 {
			go func() {
				if place, err := busy.Take(t.Context(), Ticket); err == nil {
					time.Sleep(200 * time.Millisecond)
					place.Done(Reply{Kind: Refused}) // the limit does not rise
				}
			}()
		}
		for range 5 {
			time.Sleep(time.Second)
			require.True(t, request(other, Urgent, 500*time.Millisecond, Reply{Kind: Refused}))
		}
	})
}

// The other connection is closed before the greeting is overdue, so the diagnosis never sees it open.
func TestASilentDialIsRepeatedIfAnotherConnectionHasWorkedSinceItBegan(t *testing.T) {
	for name, want := range map[string]struct {
		reply Kind
		cause connlimit.Cause
	}{
		"it carried an email": {Accepted, connlimit.Vacated},
		"it carried none":     {Refused, connlimit.Outage},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				cfg := Config{Store: newMemory()}
				dial := func() (*Place, connlimit.Account) {
					place, err := New(cfg).Take(t.Context(), Ticket)
					require.NoError(t, err)
					account := connlimit.AccountOf(place.Context(t.Context()))
					require.True(t, account.BeginDial(t.Context()))
					return place, account
				}
				_, silent := dial()
				dialled := time.Now()
				place, greeted := dial()
				greeted.EndDial(true, time.Millisecond)
				time.Sleep(100 * time.Millisecond)
				place.Done(Reply{Kind: want.reply})
				greeted.Closed()

				time.Sleep(connlimit.Silence)
				refusal := connlimit.Refusal{Dialled: dialled, Since: time.Now(), Silent: true}
				require.Equal(t, want.cause, silent.Diagnose(t.Context(), refusal))
			})
		})
	}
}
