package benchmarks

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

const (
	// peerEmails is the size of a campaign on loopback, and of the backlog.
	peerEmails = 20_000
	// farEmails is the size of a campaign to a mail server at farDistance.
	farEmails   = 10_000
	farDistance = 10 * time.Millisecond
	// peerConnections is what a campaign has by default. The other senders are given as many.
	peerConnections = 32
)

// Rounds are the same work, done by the system and by River in turns.
type Rounds struct {
	System []Work `json:"system"`
	River  []Work `json:"river"`
}

// ratio divides the system's rate by River's, round by round.
func (p Rounds) ratio() Spread {
	var ratios []float64
	for i, w := range p.River {
		ratios = append(ratios, p.System[i].PerSecond()/w.PerSecond())
	}
	return spreadOf(ratios...)
}

// loopbackRound adds a campaign of notifyd, and one for each of River's settings.
func (r *runner) loopbackRound(ctx context.Context, built riverBuild, into *Peer) error {
	work, err := r.measureCampaign(ctx, r.unlimited(systemConfig{}), peerEmails)
	if err != nil {
		return err
	}
	into.System = append(into.System, work)
	r.sayWork(campaignRow, "notifyd", work)
	for i, setting := range into.River {
		work, err := r.measureCampaign(ctx, r.riverSender(built, setting.Connections, mailConfig{}), peerEmails)
		if err != nil {
			return fmt.Errorf("with River: %w", err)
		}
		into.River[i].Campaigns = append(setting.Campaigns, work)
		r.sayWork(campaignRow, "River", work)
	}
	return nil
}

// farRound adds a campaign of each sender, with the mail server at a distance.
func (r *runner) farRound(ctx context.Context, built riverBuild, into *Rounds) error {
	system, err := r.measureCampaign(ctx, r.unlimited(systemConfig{distance: farDistance}), farEmails)
	if err != nil {
		return err
	}
	r.sayWork(farRow, "notifyd", system)
	river, err := r.measureCampaign(ctx, r.riverSender(built, peerConnections, mailConfig{distance: farDistance}), farEmails)
	if err != nil {
		return fmt.Errorf("with River: %w", err)
	}
	r.sayWork(farRow, "River", river)
	into.add(system, river)
	return nil
}

// backlogRound lets monolithd and River each empty a backlog.
func (r *runner) backlogRound(ctx context.Context, built riverBuild, into *Rounds) error {
	system, err := r.measureBacklog(ctx, built, r.startMonolithFor)
	if err != nil {
		return err
	}
	r.sayWork(backlogRow, "monolithd", system)
	river, err := r.measureBacklog(ctx, built, r.startRiverFor)
	if err != nil {
		return fmt.Errorf("with River: %w", err)
	}
	r.sayWork(backlogRow, "River", river)
	into.add(system, river)
	return nil
}

func (p *Rounds) add(system, river Work) {
	p.System = append(p.System, system)
	p.River = append(p.River, river)
}

// measureBacklog requests the emails while the sender is down. It counts from the start of the sender's
// process until the mail server has accepted the last email.
func (r *runner) measureBacklog(ctx context.Context, built riverBuild, start startTaker) (_ Work, err error) {
	fill := requestWork{call: "request", emails: peerEmails - clientWarmUp, each: 1000}
	taker, err := start(ctx, built, fill)
	if err != nil {
		return Work{}, err
	}
	defer func() { err = errors.Join(err, taker.stop(ctx)) }()
	if err := taker.kill(ctx); err != nil {
		return Work{}, err
	}
	if _, err := r.runClient(ctx, built, fill, taker); err != nil {
		return Work{}, err
	}
	if err := execute(ctx, taker.database, "VACUUM ANALYZE"); err != nil { // autovacuum would come at any moment
		return Work{}, err
	}
	began := time.Now()
	if err := taker.restart(ctx); err != nil {
		return Work{}, err
	}
	work, err := r.measure("backlog", peerEmails, taker.programs(), func() error { return awaitStored(ctx, taker, peerEmails) })
	work.Seconds = time.Since(began).Seconds()
	work.Connections = taker.connections()
	if reached := len(taker.copies()); err == nil && reached != peerEmails {
		err = fmt.Errorf("%d emails went to %d recipients", taker.stored(), reached)
	}
	return work, err
}

func (r *runner) sayWork(row, sender string, w Work) {
	cpu := cpuMillis([]Work{w}, 1)
	var parts []string
	for _, program := range slices.Sorted(maps.Keys(cpu)) {
		parts = append(parts, program+" "+millis(cpu[program]))
	}
	r.say("peer: %s, %s: %s emails/s on %d connections; CPU time per email: %s",
		row, sender, number(w.PerSecond()), w.Connections, strings.Join(parts, ", "))
}

// sendingLine is a line of the page's table.
type sendingLine struct {
	goal
	Rounds
}

// sendingLines are the rows that were measured beside the campaign on loopback, whose goal is in the picture.
func (r *Result) sendingLines() []sendingLine {
	line := func(what string, rounds Rounds, limit float64) sendingLine {
		return sendingLine{newGoal(peer, what, rounds.ratio(), atLeast, limit, " ×"), rounds}
	}
	measured := orZero(r.Peer)
	lines := []sendingLine{
		line("notifyd's campaign, mail server 10 ms away", measured.Far, 2),
		line("monolithd's backlog", measured.Backlog, 0.8),
	}
	return slices.DeleteFunc(lines, func(l sendingLine) bool { return len(l.System) == 0 })
}

func (r *Result) sendingGoals() (goals []goal) {
	for _, line := range r.sendingLines() {
		goals = append(goals, line.goal)
	}
	return goals
}

func connectionsOf(works []Work) Spread {
	return spreadOver(works, func(w Work) float64 { return float64(w.Connections) })
}
