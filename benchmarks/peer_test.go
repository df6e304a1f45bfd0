package benchmarks

import (
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestKilledCampaignIsCountedByReader(t *testing.T) {
	t.Parallel()
	r := slices.Collect(readers(0, 6))
	got := countKilled("x", 6, map[string]int{r[0]: 1, r[1]: 3, r[2]: 1}, []string{r[2], r[3]})
	require.Equal(t, Killed{Name: "x", Emails: 6, Kills: kills, Duplicates: 2, Lost: 2, Unknown: 2, Undelivered: 1}, got)
}

func TestTheCampaignWithKillsIsRepeatedAndShownWithItsRange(t *testing.T) {
	t.Parallel()
	r := &runner{cfg: Config{Say: func(string) {}}, size: fullSize}
	peer := &Peer{System: []Work{{Emails: 1, Seconds: 1}}}
	require.NoError(t, r.repeatKills(peer, func(s killedSender) (Killed, error) {
		turn := len(peer.Killed)
		return Killed{Name: s.Name, Duplicates: turn, Lost: 20 + turn, Unknown: 40 + turn, Undelivered: 60 + turn}, nil
	}))
	text, err := markdown(&Result{Peer: peer}, detailsPage, "")
	require.NoError(t, err)
	require.Contains(t, text, "| notifyd, `at-most-once` | 5 | 6 (0–12) | 26 (20–32) | 46 (40–52) | 66 (60–72) |\n"+
		"| River with go-mail | 5 | 7 (1–13) | 27 (21–33) | 47 (41–53) | 67 (61–73) |\n"+
		"| notifyd, `at-least-once` | 5 | 8 (2–14) | 28 (22–34) | 48 (42–54) | 68 (62–74) |\n\n")
}

func TestAFailedCampaignWithKillsKeepsTheEarlierOnes(t *testing.T) {
	t.Parallel()
	r := &runner{cfg: Config{Say: func(string) {}}, size: quickSize}
	r.size.killRepeats = 2
	peer := &Peer{}
	err := r.repeatKills(peer, func(s killedSender) (Killed, error) {
		if len(peer.Killed) == 4 {
			return Killed{}, errors.New("no restart")
		}
		return Killed{Name: s.Name}, nil
	})
	require.EqualError(t, err, "River with go-mail, killed: no restart")
	rows := peer.killedRows()
	require.Equal(t, 2, rows[0].Campaigns)
	require.Equal(t, 1, rows[1].Campaigns)
}
