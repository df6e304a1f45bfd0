package budget

import (
	"cmp"
	"time"

	"mailproof/system/internal/connlimit"
)

// greetings tells a server that is silent at its limit from one that is slow to greet. All times are
// by the process's clock.
type greetings struct {
	usual time.Duration // the shortest, because a greeting may have waited for a free connection
	// misses counts the dials that were given up one after the other, although they were within the
	// learned limit, without a quick greeting between them.
	misses   int
	missedAt time.Duration
	// peak is the most connections since the last miss, and peakDialled is when the dial began that reached it.
	peak        int
	peakDialled time.Duration
}

// After missesToWait a dial waits longer by longerWait for each miss, to find out whether the server is only slow.
const missesToWait, longerWait = 2, 4 * time.Second

// allowance is added to the time for which a dial waits. ofOthers is the usual time in other processes.
func (g *greetings) allowance(ofOthers time.Duration, mayWaitLonger bool) time.Duration {
	allowance := cmp.Or(g.usual, ofOthers) * 3 / 2
	if mayWaitLonger && g.misses >= missesToWait {
		allowance += time.Duration(g.misses-missesToWait+1) * longerWait
	}
	return allowance
}

// greeted notes the greeting that makes so many connections open, and reports that the server has become
// slow: it is late, and no limit explains that. Either the dial was alone, without any other connection, or the server
// serves as many as it seemed to refuse.
func (g *greetings) greeted(now, took time.Duration, open int, atCeiling, alone bool) (slow bool) {
	if open > g.peak {
		g.peak, g.peakDialled = open, now-took
	}
	late := took >= g.usual+connlimit.Silence
	disprovesLimit := alone || (atCeiling && g.misses >= missesToWait)
	slow = late && disprovesLimit
	if slow || g.usual == 0 || took < g.usual {
		g.usual = max(took, time.Microsecond)
	}
	if slow || !late {
		g.misses = 0
	}
	return slow
}

// missed notes a dial that got no greeting, and reports whether a limit can explain that. It cannot if a
// later dial has added a connection.
func (g *greetings) missed(now, dialled time.Duration, open int, withinLimit bool) (limit bool) {
	if g.peakDialled > dialled {
		return false
	}
	if dialled >= g.missedAt {
		if g.missedAt, g.peak = now, open; withinLimit {
			g.misses++
		}
	}
	return true
}
