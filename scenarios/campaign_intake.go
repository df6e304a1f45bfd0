package scenarios

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/faults/responses"
	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

const (
	faultTwoCallers = "two-callers"

	// The emails of so many readers may be sent only after sendLater.
	laterReaders = 100
	sendLater    = 10 * time.Second
	// campaignCalls is the shortest duration of one caller's calls. It is longer than the gaps between kills,
	// so some calls are cut off.
	campaignCalls = 6 * time.Second
	// readersPerCall divides a list. Nothing of a call is stored before its end, so with one call
	// no email would be sent until the kills are over.
	readersPerCall = 250
	// campaignKills are made while the campaign is taken in and sent.
	campaignKills = 5
)

// campaignIntake submits one campaign from two callers at once, each in its own order and spelling,
// while the mail service is killed. Some readers do not exist, others are accepted later. Each reader
// has one row and at most one email, and none is lost.
func campaignIntake() runner.Scenario {
	return runner.Scenario{
		Name:     "campaign-intake",
		Title:    "two callers hand one campaign over while notifyd is killed",
		Proves:   []string{"AC3", "M6-01", "M6-16", "C-14"},
		Variants: []runner.Variant{runner.AtLeastOnce()},
		Setup:    campaignIntakeSetup,
		Expect:   55 * time.Second,
	}
}

func campaignIntakeSetup(runner.Variant, uint64) runner.Setup {
	s := runner.Setup{
		Minimums: evidence.Minimums{Confirmed: 500, Faults: 3},
		Checks:   append(runner.EveryEmail(), scenariocheck.EveryReader, "calls-are-cut-off"),
		System:   runner.FastSystem(),
		Load:     runner.Load{Baseline: 20, Bookings: 520, PerSecond: 25},
		// The mail server must reject unknown readers until the end.
		FaultsUntilSettled: true,
		FaultNames:         []string{"refusals", "kill-at-random", faultTwoCallers},
		Quiesce:            2 * time.Minute,
	}
	// A campaign's backlog lasts for longer than a ticket's.
	s.System.SweepGrace = time.Minute
	s.System.ServiceTime = 10 * time.Millisecond
	// A worker that is killed after publishing a dead letter leaves a second one, until the
	// service compares dead letters and rows.
	s.System.DLQSyncEvery = time.Second
	s.Faults = func(env *runner.Env) []faults.Fault {
		kills := env.Outage("kill-at-random", faults.Params{Times: campaignKills})
		kills.Pause = faults.Gaps(env.Rand("kills"), 2*time.Second, 5*time.Second)
		kills.Prepare = faults.For(kills.Pause())
		return []faults.Fault{faults.Refusals(env.Mail, readerResponses()), faults.Sequence(evidence.Now, nil, kills)[0], newTwoCallers(env)}
	}
	return s
}

// readerResponses are the responses to readers of the campaign.
func readerResponses() []responses.Response {
	return []responses.Response{
		{Name: "gone", Share: 2, Stage: smtp.StageRcpt, Code: 550, Enhanced: "5.1.1"},
		{Name: "later", Share: 3, Stage: smtp.StageRcpt, Code: 451, Enhanced: "4.7.1", Times: 1},
		{Name: "reader", Share: 35},
	}
}

// twoCallers are the callers, as a fault: it is over when both were acknowledged.
type twoCallers struct {
	*faults.Task
	env     *runner.Env
	callers []*runner.Marketing
	later   *runner.Marketing // is submitted first: whoever submits a reader again changes nothing

	mu           sync.Mutex
	acknowledged int // callers
}

var _ faults.Background = (*twoCallers)(nil)

func newTwoCallers(env *runner.Env) *twoCallers {
	first := runner.NewMarketing(env, "spring", "reader", 0)
	second := runner.NewMarketing(env, "spring", "reader", 0)
	c := &twoCallers{Task: faults.NewTask(), env: env, callers: []*runner.Marketing{first, second}}
	if first.CheckTarget() != nil {
		return c
	}
	var deal []string
	for _, f := range readerResponses() {
		deal = append(deal, slices.Repeat([]string{f.Name}, f.Share)...)
	}
	for i := range scenariocheck.CampaignReaders {
		first.Add(fmt.Sprintf("%s%05d@subscribers.test", deal[i%len(deal)], i+1))
	}
	c.later = runner.NewMarketing(env, "spring", "reader", 0)
	for _, to := range first.Recipients[:laterReaders] {
		c.later.Add(to)
	}
	for _, to := range slices.Backward(first.Recipients) {
		second.Add(strings.Replace(to, "@subscribers.test", "@SUBSCRIBERS.test", 1))
	}
	// Each list names its first hundred twice, in another spelling.
	for _, m := range c.callers {
		for _, to := range m.Recipients[:100] {
			m.Add(strings.Replace(to, "@subscribers.test", "@Subscribers.TEST", 1))
		}
	}
	return c
}

func (*twoCallers) Name() string       { return faultTwoCallers }
func (*twoCallers) Target() string     { return "campaign" }
func (c *twoCallers) Available() error { return c.callers[0].CheckTarget() }

func (c *twoCallers) Progress() (made, of int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.acknowledged, len(c.callers)
}

func (c *twoCallers) Inject(ctx context.Context) error {
	c.Start(ctx, func(ctx context.Context) error {
		c.later.SendAfter = time.Now().Add(sendLater)
		if _, err := c.later.HandOver(ctx, time.Time{}); err != nil {
			return err
		}
		errs := make(chan error, 2)
		for _, m := range c.callers {
			go func() { errs <- c.call(ctx, m) }()
		}
		return errors.Join(<-errs, <-errs)
	})
	return nil
}

func (c *twoCallers) call(ctx context.Context, m *runner.Marketing) error {
	for readers := range slices.Chunk(m.Recipients, readersPerCall) {
		part := runner.NewMarketing(c.env, m.ID, "reader", 0)
		part.Pace = campaignCalls * time.Duration(len(readers)) / time.Duration(len(m.Recipients))
		for _, to := range readers {
			part.Add(to)
		}
		if _, err := part.HandOver(ctx, time.Time{}); err != nil {
			return err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.acknowledged++
	return nil
}

// Witness wants both acknowledged, and emails of the campaign at the mail server.
func (c *twoCallers) Witness(context.Context) (faults.Witness, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.acknowledged < len(c.callers) {
		return faults.Witness{}, fmt.Errorf("%d of %d callers were acknowledged", c.acknowledged, len(c.callers))
	}
	stored := 0
	for _, a := range c.env.Mail.Ledger() {
		if a.Stored && strings.HasPrefix(a.Key, "campaign:") {
			stored++
		}
	}
	if stored == 0 {
		return faults.Witness{}, nil
	}
	return faults.Witness{Text: fmt.Sprintf("%d lines of two callers for %d recipients, %d emails kept by the mail server",
		len(c.callers[0].Recipients)+len(c.callers[1].Recipients), scenariocheck.CampaignReaders, stored), Count: stored}, nil
}
