package judge

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/faults"
	"mailproof/apptest/fixture"
	"mailproof/apptest/record"
)

func TestVerdictOnAFlood(t *testing.T) {
	for name, c := range map[string]struct {
		idle, stall  time.Duration // of each order's email, before the flood and behind it
		ahead, after int           // bulk emails in front of each such email, and after the last one
		flood        record.Flood
		want, says   string
	}{
		"orders overtake":                   {ahead: 1, after: 5, flood: record.Flood{FreeCPU: 1}, want: "pass", says: "0.0 s idle, 0.1 s behind"},
		"they do so on a busy machine":      {ahead: 1, after: 5, want: "pass"},
		"one queue":                         {ahead: 60, flood: record.Flood{FreeCPU: 1}, want: "fail", says: "emails took longer than allow.p95"},
		"one queue on a busy machine":       {ahead: 60, want: "fail"},
		"slow, with free CPU":               {stall: 6 * time.Second, ahead: 2, after: 5, flood: record.Flood{FreeCPU: 1}, want: "fail"},
		"slow, and the CPU may be to blame": {stall: 6 * time.Second, ahead: 2, after: 5, want: "invalid", says: "too busy"},
		"slow without the flood too":        {idle: 6 * time.Second, stall: 6 * time.Second, after: 5, flood: record.Flood{FreeCPU: 1}, want: "undecided", says: "raise allow.p95"},
		"the flood is over too soon":        {flood: record.Flood{FreeCPU: 1}, want: "invalid", says: "over too soon"},
		"slow, but nothing was waiting":     {stall: 6 * time.Second, flood: record.Flood{FreeCPU: 1}, want: "invalid", says: "was not waiting"},
		"the command fails":                 {after: 5, flood: record.Flood{Failed: "exit status 3"}, want: "invalid", says: "exit status 3"},
	} {
		t.Run(name, func(t *testing.T) {
			l, r := tell(1, Settings{}, func(s *story) {
				bulk := func(n int) {
					for range n {
						s.send(fmt.Sprintf("reader%d@example.com", len(s.Rows)), "News", "Hello")
						s.pass(faults.FloodDelay)
					}
				}
				for n := 1; n <= customers; n++ {
					if s.broken() && n == customers/2+1 {
						c.flood.From, s.Flood = s.pass(1), &c.flood
						bulk(1)
					}
					s.Orders = append(s.Orders, record.Order{Email: customer(n), From: s.pass(1), To: s.pass(1)})
					if s.Flood == nil {
						s.pass(c.idle)
					} else {
						s.pass(c.stall)
						bulk(c.ahead)
					}
					a := s.confirm(n)
					a.StoredAt = a.DotAt
				}
				if s.broken() {
					bulk(c.after)
				}
			})
			f := Judge(l, r)
			require.Equal(t, c.want, fixture.Counts(f), f.Said())
			require.Contains(t, fmt.Sprint(f), c.says)
			require.Empty(t, f.Others, "bulk emails are not listed")
		})
	}
}
