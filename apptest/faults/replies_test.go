package faults

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/ledger"
)

func TestAThirdOfTheEmailsIncludesEachEmailOfAnOrder(t *testing.T) {
	usual := func(emails int) *Application {
		a := &Application{Orders: 10}
		for i := range emails {
			a.Usual = append(a.Usual, ledger.Attempt{Recipient: fmt.Sprint(i%a.Orders, "@x.test"), Session: int64(i)})
		}
		return a
	}
	withStaff := usual(10)
	withStaff.Staff = []string{"staff@x.test"}
	require.Equal(t, []int{2, 2, 2}, usual(10).gaps())
	for _, c := range []struct {
		perOrder int
		*Application
	}{{2, withStaff}, {3, withStaff}, {2, usual(20)}, {3, usual(30)}, {4, usual(40)}, {5, usual(50)}} {
		goesOn, gaveUp, at := map[int]bool{0: true}, map[int]bool{0: true}, 0
		for _, gap := range c.gaps() {
			at += gap + 1
			goesOn[at%c.perOrder], gaveUp[gap%c.perOrder] = true, true
		}
		require.Less(t, at, c.sends())
		require.Len(t, goesOn, c.perOrder)
		require.Len(t, gaveUp, c.perOrder, "the next order begins after each failure")
	}
}
