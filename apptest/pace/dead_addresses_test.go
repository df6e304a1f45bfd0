package pace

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
		fails            DeadMove
		dead, good       int
		untried          string
	}{
		"a batch of unknown size":      {maxOrders: plenty, dead: 25, good: 46},
		"a small batch":                {maxOrders: plenty, batch: 10, dead: 25, good: 46},
		"a large batch":                {maxOrders: plenty, batch: 100, dead: 100, good: 121},
		"a huge batch":                 {maxOrders: plenty, batch: 5000, dead: 250, good: 271},
		"the last customer is good":    {maxOrders: 30, dead: 9, good: 30},
		"slow orders":                  {maxOrders: plenty, orderTakes: 10 * time.Second, dead: 6, good: 27},
		"orders of dead ones may fail": {maxOrders: plenty, fails: OrderDead, dead: 25, good: 46},
		"too few customers":            {maxOrders: 22, untried: "further customers"},
		"other emails are missing":     {maxOrders: plenty, fails: AwaitOthers, untried: "were missing"},
		"the good order fails":         {maxOrders: plenty, fails: OrderGood, dead: 25, good: 46, untried: "after them failed"},
	} {
		t.Run(name, func(t *testing.T) {
			p := NewDead(orders, c.maxOrders, c.batch)
			var dead, good int
			for m := p.Next(true, 0); m != EndDead; m = p.Next(m != c.fails, time.Duration(dead)*c.orderTakes) {
				if m == OrderDead {
					dead++
					require.Equal(t, orders+dead, p.Customer)
				}
				if m == OrderGood {
					good = p.Customer
				}
			}
			require.Equal(t, c.dead, dead)
			require.Equal(t, c.dead, p.Result.Count)
			require.Equal(t, c.good, good)
			require.Contains(t, p.Result.Untried, c.untried)
			require.Equal(t, c.untried == "", p.Result.Untried == "")
		})
	}
}
