package apptest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestHowManyDeadAddressesComeBeforeTheGoodOne(t *testing.T) {
	const orders, plenty = 20, 1000
	for name, c := range map[string]struct {
		maxOrders, batch int
		orderTakes       time.Duration
		fails            deadMove
		dead, good       int
		untried          string
	}{
		"a batch of unknown size":      {maxOrders: plenty, dead: 25, good: 46},
		"a small batch":                {maxOrders: plenty, batch: 10, dead: 25, good: 46},
		"a large batch":                {maxOrders: plenty, batch: 100, dead: 100, good: 121},
		"a huge batch":                 {maxOrders: plenty, batch: 5000, dead: 250, good: 271},
		"the last customer is good":    {maxOrders: 30, dead: 9, good: 30},
		"slow orders":                  {maxOrders: plenty, orderTakes: 10 * time.Second, dead: 6, good: 27},
		"orders of dead ones may fail": {maxOrders: plenty, fails: orderDead, dead: 25, good: 46},
		"too few customers":            {maxOrders: 22, untried: "further customers"},
		"other emails are missing":     {maxOrders: plenty, fails: awaitOthers, untried: "were missing"},
		"the good order fails":         {maxOrders: plenty, fails: orderGood, dead: 25, good: 46, untried: "after them failed"},
	} {
		t.Run(name, func(t *testing.T) {
			p := newDeadPace(orders, c.maxOrders, c.batch)
			var dead, good int
			for m := p.next(true, 0); m != endDead; m = p.next(m != c.fails, time.Duration(dead)*c.orderTakes) {
				if m == orderDead {
					dead++
					require.Equal(t, orders+dead, p.customer)
				}
				if m == orderGood {
					good = p.customer
				}
			}
			require.Equal(t, c.dead, dead)
			require.Equal(t, c.dead, p.result.Count)
			require.Equal(t, c.good, good)
			require.Contains(t, p.result.Untried, c.untried)
			require.Equal(t, c.untried == "", p.result.Untried == "")
		})
	}
}
