package benchmarks

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/harness/faults"
)

const (
	// limitedEmailTime is how long the mail server with a limit takes for each email that it accepts.
	limitedEmailTime = 100 * time.Millisecond
	// limitedTicketRate is a third of the limit.
	limitedTicketRate = faults.SESRate / 3.0
)

// Limited is the system with its default settings under the rate limit of Amazon SES. Each list has
// one figure for each repeat.
type Limited struct {
	PerSecond int `json:"per_second"` // that the mail server accepts
	Flood     int `json:"flood"`      // marketing emails that are submitted with the first ticket
	// Tickets: from the intended time of the confirmation until the mail server has accepted the email.
	Tickets Repeats `json:"tickets"`
	// UsedPercent is the share of the allowed emails that were accepted, ThrottledPercent that of
	// all attempts that were refused.
	UsedPercent      []float64 `json:"used_percent"`
	ThrottledPercent []float64 `json:"throttled_percent"`
}

func (r *runner) limitsSection(ctx context.Context) error {
	r.result.Limited = &Limited{PerSecond: faults.SESRate, Flood: r.size.slowFlood}
	for i := range r.size.goalRepeats {
		r.say("limits: %d of %d", i+1, r.size.goalRepeats)
		if err := r.measureLimited(ctx, i, r.result.Limited); err != nil {
			return err
		}
	}
	return nil
}

// measureLimited begins with a system that knows no limit, so the figures include finding it.
func (r *runner) measureLimited(ctx context.Context, repeat int, into *Limited) (err error) {
	rules, err := smtp.Limits{Like: smtp.SES, Rate: into.PerSecond}.Rules()
	if err != nil {
		return err
	}
	rules = append(rules, smtp.On(smtp.StageDot, smtp.Delay).For(limitedEmailTime).Rule())
	s, err := r.start(ctx, systemConfig{name: "limits", rules: rules, defaults: true})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.stop(ctx)) }()
	tickets, err := drawTicketsAt(r.cfg.Seed, fmt.Sprint("limits", repeat), 3*r.size.tickets/2, limitedTicketRate)
	if err == nil {
		err = s.book(ctx, tickets)
	}
	if err != nil {
		return err
	}
	from, submitted := evidence.Now(), make(chan error, 1)
	go func() { submitted <- s.campaign(ctx, into.Flood) }()
	run, err := s.confirm(ctx, tickets)
	to := evidence.Now()
	if err = errors.Join(err, <-submitted); err != nil {
		return err
	}
	samples, err := s.latencies(ctx, run, ticketBound(0))
	if err != nil {
		return err
	}
	return into.add(samples, s.server.Ledger(), from, to)
}

// add counts the attempts whose dot came in [from, to).
func (l *Limited) add(tickets Samples, ledger []smtp.Attempt, from, to int64) error {
	var accepted, throttled, marketing float64
	for _, a := range ledger {
		switch {
		case a.DotAt < from || a.DotAt >= to:
		case slices.Contains(a.Rules, smtp.RuleRate):
			throttled++
		case a.Stored:
			accepted++
			if strings.HasSuffix(a.Recipient, campaignDomain) {
				marketing++
			}
		}
	}
	if marketing == 0 {
		return errors.New("no marketing email was sent beside the tickets")
	}
	l.Tickets = append(l.Tickets, tickets)
	l.UsedPercent = append(l.UsedPercent, 100*accepted/(float64(l.PerSecond)*time.Duration(to-from).Seconds()))
	l.ThrottledPercent = append(l.ThrottledPercent, 100*throttled/(accepted+throttled))
	return nil
}
