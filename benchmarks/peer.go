package benchmarks

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// peer is the section that sends the same emails with River.
const peer = "peer"

// The rows of that section.
const (
	campaignRow = "campaign"
	farRow      = "campaign-far"
	backlogRow  = "backlog"
	killsRow    = "kills"
)

var peerRows = []string{campaignRow, farRow, backlogRow, killsRow}

// Peer compares whole campaigns and a backlog with those of River and go-mail, on the same Postgres.
type Peer struct {
	// System are the campaigns on loopback.
	System []Work `json:"system"`
	// River has one entry for each number of kept connections.
	River []PeerSetting `json:"river"`
	// Far are campaigns to a mail server at a distance.
	Far Rounds `json:"far,omitzero"`
	// Backlog are the emails that an application has requested while monolithd or River was down.
	Backlog Rounds `json:"backlog,omitzero"`
	// Killed is the system under at-most-once, the peer, and the system under at-least-once, for each repeat in turn.
	Killed []Killed `json:"killed"`
}

// PeerSetting is the peer with so many connections to the mail server.
type PeerSetting struct {
	Connections int    `json:"connections"`
	Campaigns   []Work `json:"campaigns"`
}

// Killed is what the readers of one campaign received, whose sender got SIGKILL several times.
type Killed struct {
	Name       string `json:"name"`
	Emails     int    `json:"emails"`
	Kills      int    `json:"kills"`
	Duplicates int    `json:"duplicates"`
	// Lost emails did not arrive, and the sender does not say so.
	Lost int `json:"lost"`
	// Unknown is how many emails the sender lists as UNKNOWN. Undelivered of them did not arrive.
	Unknown     int `json:"unknown"`
	Undelivered int `json:"unknown_undelivered"`
	// Policy is empty for the peer, and in results of earlier releases, which measured only at-most-once.
	Policy string `json:"policy,omitempty"`
}

// sender is a running program that sends campaigns to a mail server of its own.
type sender interface {
	campaign(ctx context.Context, n int) error
	stored() int
	connections() int
	copies() map[string]int
	programs() map[string][]int
	killAndStart(ctx context.Context) error
	// unfinished counts the emails that it is still working on, and lists the readers of those that
	// it calls UNKNOWN.
	unfinished(ctx context.Context) (working int, unknown []string, err error)
	stop(ctx context.Context) error
}

type startSender func(context.Context) (sender, error)

// peerSection lets the system and the peer take turns: in each round through all rows, and then in campaigns with kills.
func (r *runner) peerSection(ctx context.Context) error {
	built, err := r.buildRiver(ctx)
	if err != nil {
		return err
	}
	out := &Peer{}
	for _, connections := range r.size.riverConnections {
		out.River = append(out.River, PeerSetting{Connections: connections})
	}
	r.result.Peer = out
	rows := r.cfg.chosenRows(peerRows)
	for range r.size.peerRepeats {
		for _, row := range rows {
			switch row {
			case campaignRow:
				err = r.loopbackRound(ctx, built, out)
			case farRow:
				err = r.farRound(ctx, built, &out.Far)
			case backlogRow:
				err = r.backlogRound(ctx, built, &out.Backlog)
			}
			if err != nil {
				return fmt.Errorf("%s: %w", row, err)
			}
		}
	}
	if !slices.Contains(rows, killsRow) {
		return nil
	}
	return r.repeatKills(out, func(s killedSender) (Killed, error) {
		if s.Policy == "" {
			return r.measureKills(ctx, s.Name, r.riverSender(built, out.Best().Connections, mailConfig{}))
		}
		return r.measureKills(ctx, s.Name, r.withShortLease(s.Policy))
	})
}

// killedSender is a program and its policy, as in [Killed].
type killedSender struct{ Name, Policy string }

var killedSenders = []killedSender{{"notifyd", "at-most-once"}, {"River with go-mail", ""}, {"notifyd", "at-least-once"}}

// repeatKills lets the senders take turns. One campaign says little, because its counts depend on the moment of each kill.
func (r *runner) repeatKills(into *Peer, measure func(killedSender) (Killed, error)) error {
	for i := range r.size.killRepeats {
		for _, s := range killedSenders {
			r.say("peer: %s is killed in a campaign, %d of %d", s.Name, i+1, r.size.killRepeats)
			killed, err := measure(s)
			if err != nil {
				return fmt.Errorf("%s, killed: %w", s.Name, err)
			}
			killed.Policy = s.Policy
			into.Killed = append(into.Killed, killed)
		}
	}
	return nil
}

// killedRow has the counts of [Killed] over the campaigns of one sender.
type killedRow struct {
	killedSender
	Campaigns                              int
	Duplicates, Lost, Unknown, Undelivered Spread
}

// killedRows has one row for each sender, in the order of their turns.
func (p *Peer) killedRows() (rows []killedRow) {
	var senders []killedSender
	campaigns := map[killedSender][]Killed{}
	for _, k := range p.Killed {
		s := killedSender{k.Name, k.Policy}
		if campaigns[s] == nil {
			senders = append(senders, s)
		}
		campaigns[s] = append(campaigns[s], k)
	}
	for _, s := range senders {
		rows = append(rows, killedRow{
			killedSender: s,
			Campaigns:    len(campaigns[s]),
			Duplicates:   spreadOver(campaigns[s], func(k Killed) float64 { return float64(k.Duplicates) }),
			Lost:         spreadOver(campaigns[s], func(k Killed) float64 { return float64(k.Lost) }),
			Unknown:      spreadOver(campaigns[s], func(k Killed) float64 { return float64(k.Unknown) }),
			Undelivered:  spreadOver(campaigns[s], func(k Killed) float64 { return float64(k.Undelivered) }),
		})
	}
	return rows
}

// withShortLease takes over the emails of a killed process as soon as the peer does.
func (r *runner) withShortLease(policy string) startSender {
	return r.unlimited(systemConfig{
		sendDeadline: 4 * time.Second, lease: 6 * time.Second, delays: []time.Duration{time.Second, 2 * time.Second},
		env: map[string]string{"NOTIFYD_MARKETING_POLICY": policy},
	})
}

const (
	kills = 3
	// recoveryBound limits the wait for the emails of killed workers.
	recoveryBound = 2 * time.Minute
)

// measureKills spreads the kills over the emails that wait when the campaign is accepted.
func (r *runner) measureKills(ctx context.Context, name string, start startSender) (_ Killed, err error) {
	s, err := start(ctx)
	if err != nil {
		return Killed{}, err
	}
	defer func() { err = errors.Join(err, s.stop(ctx)) }()
	n := r.size.baseline
	if err := s.campaign(ctx, n); err != nil {
		return Killed{}, err
	}
	for i, first := 1, s.stored(); i <= kills; i++ {
		if err := awaitStored(ctx, s, first+(n-first)*i/(kills+1)); err != nil {
			return Killed{}, err
		}
		if err := s.killAndStart(ctx); err != nil {
			return Killed{}, err
		}
	}
	var working int
	var unknown []string
	err = await(ctx, 10*pollEvery, recoveryBound, func() (bool, error) {
		var err error
		working, unknown, err = s.unfinished(ctx)
		return working == 0, err
	})
	if err == nil && working > 0 {
		err = fmt.Errorf("%d emails are not finished after %s", working, recoveryBound)
	}
	return countKilled(name, n, s.copies(), unknown), err
}

func countKilled(name string, n int, copies map[string]int, unknown []string) Killed {
	k := Killed{Name: name, Emails: n, Kills: kills, Unknown: len(unknown)}
	for reader := range readers(0, n) {
		switch {
		case copies[reader] > 0:
			k.Duplicates += copies[reader] - 1
		case slices.Contains(unknown, reader):
			k.Undelivered++
		default:
			k.Lost++
		}
	}
	return k
}

// Best is the setting of the peer with the highest median rate.
func (p *Peer) Best() (best PeerSetting) {
	for i, s := range p.River {
		if i == 0 || rateOf(s.Campaigns).Median > rateOf(best.Campaigns).Median {
			best = s
		}
	}
	return best
}

// Ratio divides the system's rate by that of the peer's best setting, turn by turn.
func (p *Peer) Ratio() Spread {
	if p == nil {
		return spreadOf()
	}
	return Rounds{System: p.System, River: p.Best().Campaigns}.ratio()
}
