package script

import (
	"crypto/sha256"
	"strings"
	"time"
)

// Greylist refuses each combination of client address, sender and recipient until For has passed
// since it was first seen (RFC 6647).
const Greylist Kind = "greylist"

// greylistKept bounds the combinations that are remembered. Above it all are forgotten, as by a
// server that restarts.
const greylistKept = 1 << 20

// greylist holds when each combination was first seen.
type greylist map[[sha256.Size]byte]time.Duration

func (g greylist) refuses(r Rule, ev Event, now time.Duration) bool {
	key := sha256.Sum256([]byte(r.ID + "\x00" + ev.ClientIP + "\x00" + ev.Sender + "\x00" + strings.Join(ev.Recipients, ",")))
	first, seen := g[key]
	if seen {
		return now-first < r.Action.For.D()
	}
	if len(g) >= greylistKept {
		clear(g)
	}
	g[key] = now
	return true
}
