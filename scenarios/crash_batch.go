package scenarios

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/harness/overdue"
	"mailproof/harness/runner"
	"mailproof/harness/targets"
	"mailproof/internal/sleep"
)

// batch is a few customers who lead a process to a crash point.
type batch struct {
	*crashCase
	victim    targets.Process
	customers []runner.Booking
	// isCaught: the victim has reached the point, and answers nobody.
	isCaught atomic.Bool
}

// before makes the state that the customers need, without a fault.
func (p *batch) before(ctx context.Context) error {
	switch p.point.Path {
	case pathReplayed, pathDiscarded:
		if err := p.confirmAll(ctx); err != nil {
			return err
		}
		return p.await(ctx, "dead")
	case pathStolen, pathOutdated:
		if err := p.confirmAll(ctx); err != nil {
			return err
		}
		return p.await(ctx, "failed")
	case pathOrphan:
		return p.orphan(ctx)
	}
	return nil
}

// past does what leads a process to the crash point.
func (p *batch) past(ctx context.Context) error {
	switch p.point.Path {
	case pathCancelled:
		return p.each(ctx, func(ctx context.Context, b runner.Booking) error {
			if err := p.confirm(ctx, b); err != nil {
				return err
			}
			return p.op(ctx, "cancel", b, func(ctx context.Context) evidence.OpOutcome { return p.run.env.Target.Cancel(ctx, b.ID) })
		})
	case pathReplayed:
		return p.oneByOne(ctx, p.replay)
	case pathDiscarded:
		return p.oneByOne(ctx, p.discard)
	case pathStolen:
		_, err := p.run.env.Parts.Queues.PurgeRetryQueues(ctx)
		return err
	case pathOutdated:
		if _, err := p.run.env.Parts.Queues.PurgeRetryQueues(ctx); err != nil {
			return err
		}
		_, err := p.run.env.Parts.Tables.ExpireNow(ctx, p.keys())
		return err
	case pathOrphan:
		return nil // its lease runs out by itself
	case pathMalformed:
		return p.oneByOne(ctx, func(ctx context.Context, b runner.Booking) error {
			return p.run.env.Parts.Topics.ProduceRecord(ctx, p.run.env.Topic, b.ID, "no event: "+b.ID)
		})
	case pathBroken:
		return p.oneByOne(ctx, func(ctx context.Context, b runner.Booking) error {
			return p.run.env.Parts.Outbox.WriteRefusedEvent(ctx, "broken:"+b.ID)
		})
	case pathOffer:
		return p.offer(ctx)
	case pathPosted, pathWithdrawn, pathProduced, pathOneBatch:
		return p.each(ctx, p.request)
	}
	return p.confirmAll(ctx)
}

// waitsFor says what the batch still waits for, "" for nothing.
func (p *batch) waitsFor(ctx context.Context) (string, error) {
	pending, err := p.run.env.Target.Pending(ctx)
	if err != nil {
		return "", err
	}
	for _, key := range slices.Sorted(maps.Keys(pending)) {
		return key + ": " + pending[key], nil
	}
	switch p.point.Path {
	case pathMalformed:
		return p.unparked(ctx)
	case pathBroken:
		return p.undead(ctx)
	case pathProduced, pathOneBatch:
		return p.unread(ctx)
	}
	return "", nil
}

// unread names a request that is still in the topic.
func (p *batch) unread(ctx context.Context) (string, error) {
	states, err := p.run.env.Parts.Tables.States(ctx)
	for _, key := range p.keys() {
		if states[key] == "" {
			return key + " has no row", err
		}
	}
	return "", err
}

// request lets a service ask for a message to the customer.
func (p *batch) request(ctx context.Context, b runner.Booking) error {
	path := p.point.Path
	n := runner.Notification{Key: b.ID, To: b.Recipient, Kafka: path == pathProduced || path == pathOneBatch, OneBatch: path == pathOneBatch}
	if path == pathWithdrawn {
		n.SendAfter, n.Then = runner.Duration(crashLease), []runner.Step{{Do: runner.Cancel}}
	}
	runner.NewClients(p.run.env.Target, evidence.Now, p.run.env.Record).Notify(ctx, n, "", 0)
	return ctx.Err()
}

func (p *batch) unparked(ctx context.Context) (string, error) {
	for _, b := range p.customers {
		parked, alerts, err := p.run.env.Parts.Tables.ParkedLike(ctx, "no event: "+b.ID)
		if err != nil || parked != 1 || alerts != 1 {
			return fmt.Sprintf("record %s is parked %d times, with %d alerts", b.ID, parked, alerts), err
		}
	}
	return "", nil
}

func (p *batch) undead(ctx context.Context) (string, error) {
	for _, b := range p.customers {
		dead, err := p.run.env.Parts.Outbox.DeadEvent(ctx, "broken:"+b.ID)
		if err != nil || !dead {
			return "event broken:" + b.ID + " is not dead and alerted", err
		}
	}
	return "", nil
}

func (p *batch) keys() []string {
	keys := make([]string, len(p.customers))
	for i, b := range p.customers {
		keys[i] = p.key(b)
	}
	return keys
}

// each does it for all customers in parallel.
func (p *batch) each(ctx context.Context, do func(context.Context, runner.Booking) error) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, b := range p.customers {
		g.Go(func() error { return do(ctx, b) })
	}
	return g.Wait()
}

func (p *batch) oneByOne(ctx context.Context, do func(context.Context, runner.Booking) error) error {
	for _, b := range p.customers {
		if err := do(ctx, b); err != nil {
			return err
		}
	}
	return nil
}

func (p *batch) confirmAll(ctx context.Context) error { return p.each(ctx, p.confirm) }

func (p *batch) confirm(ctx context.Context, b runner.Booking) error {
	return p.op(ctx, "confirm", b, func(ctx context.Context) evidence.OpOutcome {
		return p.run.env.Target.Confirm(ctx, b.ID, b.Recipient)
	})
}

func (p *batch) op(ctx context.Context, name string, b runner.Booking, do func(context.Context) evidence.OpOutcome) error {
	o := evidence.Op{Name: name, Booking: b.ID, Key: p.key(b), Recipient: b.Recipient, Intended: evidence.Now()}
	return p.operate(ctx, o, func(ctx context.Context, o *evidence.Op) { o.Outcome = do(ctx) })
}

// operate repeats an operation for crashFind: a process that was killed restarts, and
// one that is paused does not answer.
func (p *batch) operate(ctx context.Context, o evidence.Op, do func(context.Context, *evidence.Op)) error {
	ctx, cancel := context.WithTimeout(ctx, crashFind)
	defer cancel()
	customer := p.run.env.Customer()
	customer.Calls = int(crashFind / runner.RetryPause)
	return customer.Operate(ctx, o, do)
}

// await waits until each email of the batch is in that state, and DEAD with its
// dead letter.
func (p *batch) await(ctx context.Context, state string) error {
	why := ""
	wait := overdue.Begin(overdue.Progress)
	for deadline := time.Now().Add(crashFind); time.Now().Before(deadline); {
		states, err := p.run.env.Parts.Tables.States(ctx)
		if err != nil {
			return err
		}
		why = ""
		for _, key := range p.keys() {
			// The email may have passed that state between two polls.
			if s := states[key]; s != state && (state == "dead" || s != "sent") {
				why = fmt.Sprintf("%s is %q, not %s", key, s, state)
			}
		}
		if why == "" && state == "dead" {
			why, err = p.waitsFor(ctx)
		}
		if why == "" && err == nil {
			return nil
		}
		if !sleep.For(ctx, 20*time.Millisecond) {
			return ctx.Err()
		}
	}
	return wait.Missed(fmt.Errorf("not within %s: %s", crashFind, why))
}

// orphan kills a worker at DATA: its email's lease runs out, and nobody may claim
// it under at-most-once.
func (p *batch) orphan(ctx context.Context) error {
	mail := p.run.env.Mail
	rule, err := mail.AddRule(script.Rule{
		Match:  script.Match{Recipient: pathOrphan + "*"},
		Action: script.Action{Kind: script.HoldUntilReleased, Stage: smtp.StageData, For: script.Duration(time.Minute)}, Count: 1,
	})
	if err != nil {
		return err
	}
	defer mail.RemoveRule(rule)
	if err := p.confirmAll(ctx); err != nil {
		return err
	}
	bounded, cancel := context.WithTimeout(ctx, crashFind)
	defer cancel()
	wait := overdue.Begin(overdue.Progress)
	hold, err := mail.AwaitHold(bounded, func(h script.Hold) bool { return h.Rule == rule })
	if err != nil {
		return wait.Ended(bounded, fmt.Errorf("no session reached DATA: %w", err))
	}
	defer mail.Release(hold.ID)
	name, _, _ := strings.Cut(hold.Client, ".")
	owner := p.run.env.Process(name)
	if owner == nil {
		return fmt.Errorf("the session of %q is nobody's", hold.Client)
	}
	if err := owner.Kill(ctx); err != nil {
		return err
	}
	return owner.Restart(ctx)
}

// replayMore is the number of further attempts of a replayed email.
const replayMore = 2

// replay asks the chosen process to replay an email. Without an answer it asks another process.
func (p *batch) replay(ctx context.Context, b runner.Booking) error {
	return p.op(ctx, "replay", b, func(ctx context.Context) evidence.OpOutcome {
		_, err := p.run.env.Parts.Admin.ReplayOne(ctx, p.operator(), p.key(b), replayMore)
		return runner.OutcomeOf(err)
	})
}

// operator is the process that is asked: the one that is to pass the point, as
// long as it answers.
func (p *batch) operator() string {
	if p.victim.Running() && !p.isCaught.Load() {
		return p.victim.Name()
	}
	for _, other := range p.run.env.Target.Processes() {
		if other.Name() != p.victim.Name() && strings.HasPrefix(other.Name(), p.point.Process+"-") {
			return other.Name()
		}
	}
	return p.victim.Name()
}

// discard discards an email, and then replays it by its key.
func (p *batch) discard(ctx context.Context, b runner.Booking) error {
	wait := overdue.Begin(overdue.Response)
	for deadline := time.Now().Add(crashFind); ; {
		try, cancel := context.WithTimeout(ctx, runner.CallTimeout)
		err := p.run.env.Parts.Admin.DiscardOne(try, p.operator(), p.key(b))
		cancel()
		if err == nil {
			return p.replay(ctx, b)
		}
		if time.Now().After(deadline) {
			return wait.Missed(err)
		}
		if !sleep.For(ctx, runner.RetryPause) {
			return err
		}
	}
}

// offer submits a campaign with all emails in one call, until it is acknowledged.
func (p *batch) offer(ctx context.Context) error {
	offered := evidence.Campaign{ID: p.campaign(), Keys: p.keys()}
	for _, b := range p.customers {
		offered.Recipients = append(offered.Recipients, b.Recipient)
	}
	o := evidence.Op{Name: "campaign", Key: offered.ID, Intended: evidence.Now()}
	return p.operate(ctx, o, func(ctx context.Context, o *evidence.Op) {
		result, outcome, _ := p.run.env.Parts.Campaigns.Submit(ctx, targets.CampaignRequest{
			ID: offered.ID, Process: p.operator(), Recipients: slices.Values(offered.Recipients),
		})
		c := offered
		c.New, c.Known = result.New, result.Known
		o.Outcome, o.Campaign = outcome, &c
	})
}
