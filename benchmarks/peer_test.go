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
	out := &Peer{System: []Work{{Emails: 1, Seconds: 1}}}
	require.NoError(t, r.repeatKills(out, func(s killedSender) (Killed, error) {
		turn := len(out.Killed)
		return Killed{Name: s.Name, Duplicates: turn, Lost: 20 + turn, Unknown: 40 + turn, Undelivered: 60 + turn}, nil
	}))
	text, err := markdown(&Result{Peer: out}, detailsPage, "")
	require.NoError(t, err)
	require.Contains(t, text, "| notifyd, `at-most-once` | 5 | 6 (0–12) | 26 (20–32) | 46 (40–52) | 66 (60–72) |\n"+
		"| River with go-mail | 5 | 7 (1–13) | 27 (21–33) | 47 (41–53) | 67 (61–73) |\n"+
		"| notifyd, `at-least-once` | 5 | 8 (2–14) | 28 (22–34) | 48 (42–54) | 68 (62–74) |\n\n")
}

func TestAFailedCampaignWithKillsKeepsTheEarlierOnes(t *testing.T) {
	t.Parallel()
	r := &runner{cfg: Config{Say: func(string) {}}, size: quickSize}
	r.size.killRepeats = 2
	out := &Peer{}
	err := r.repeatKills(out, func(s killedSender) (Killed, error) {
		if len(out.Killed) == 4 {
			return Killed{}, errors.New("no restart")
		}
		return Killed{Name: s.Name}, nil
	})
	require.EqualError(t, err, "River with go-mail, killed: no restart")
	rows := out.killedRows()
	require.Equal(t, 2, rows[0].Campaigns)
	require.Equal(t, 1, rows[1].Campaigns)
}

func TestTheRemoteCampaignAndTheBacklogAreJudgedRoundByRound(t *testing.T) {
	t.Parallel()
	took := func(seconds float64) Work { return Work{Emails: 1000, Seconds: seconds, Connections: 32} }
	out := &Peer{}
	out.Far.add(took(1), took(4))
	out.Far.add(took(2), took(4))
	out.Far.add(took(4), took(10))
	out.Backlog.add(took(2), took(1))
	text, err := markdown(&Result{Peer: out}, detailsPage, "")
	require.NoError(t, err)
	require.Contains(t, text, "10 ms away | 1,000 | 500 (250–1000) | 250 (100–250) | 32 and 32 | 2.5 (2–4) × | ≥ 2 × | met |")
	require.Contains(t, text, "backlog | 1,000 | 500 | 1000 | 32 and 32 | 0.5 × | ≥ 0.8 × | **missed** |")
	require.Contains(t, text, "misses 1 of the 2 measured")
}

func TestRowsOfOneSectionLeaveTheOtherWhole(t *testing.T) {
	t.Parallel()
	r := &runner{cfg: Config{Rows: []string{"backlog"}}}
	require.Equal(t, []string{"backlog"}, r.cfg.chosenRows(peerRows))
	require.Equal(t, requestRows(), r.cfg.chosenRows(requestRows()))
	require.False(t, r.needsBrokers(section{name: peer}))

	r.cfg.Rows = []string{"post"}
	require.Equal(t, peerRows, r.cfg.chosenRows(peerRows))
	require.True(t, r.needsBrokers(section{name: peer}))
}
