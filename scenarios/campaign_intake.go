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
	"mailproof/harness/runner"
	"mailproof/harness/verify"
)

const (
	faultTwoCallers = "two-callers"

	campaignReaders = 4000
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
	s := runner.Scenario{
		Name:     "campaign-intake",
		Title:    "two callers hand one campaign over while notifyd is killed",
		Proves:   []string{"AC3", "M6-01", "M6-16", "C-14"},
		Variants: []runner.Variant{runner.AtLeastOnce()},
		Minimums: evidence.Minimums{Confirmed: 500, Faults: 3},
		Checks:   append(runner.EveryEmail(), everyReader, "calls-are-cut-off"),
		System:   runner.FastSystem(),
		Load:     runner.Load{Baseline: 20, Bookings: 520, PerSecond: 25},
		// The mail server must reject unknown readers until the end.
		FaultsUntilSettled: true,
		FaultNames:         []string{"refusals", "kill-at-random", faultTwoCallers},
		Quiesce:            2 * time.Minute,
		Expect:             55 * time.Second,
	}
	// A campaign's backlog lasts for longer than a ticket's.
	s.System.SweepGrace = time.Minute
	s.System.ServiceTime = 10 * time.Millisecond
	// A worker that is killed after publishing a dead letter leaves a second one, until the
	// service compares dead letters and rows.
	s.System.DLQSyncEvery = time.Second
	s.Faults = func(env *runner.Env) []faults.Fault {
		kills := faults.NewKillAtRandom(env.Process("notifyd-1"), drawGaps(env.Rand("kills"), campaignKills, 2*time.Second, 5*time.Second), new(sync.Mutex))
		return []faults.Fault{refusalsOf(env, readerResponses()), kills, newTwoCallers(env)}
	}
	return s
}

// readerResponses are the responses to readers of the campaign.
func readerResponses() []response {
	return []response{
		{name: "gone", share: 2, stage: smtp.StageRcpt, code: 550, enhanced: "5.1.1"},
		{name: "later", share: 3, stage: smtp.StageRcpt, code: 451, enhanced: "4.7.1", times: 1},
		{name: "reader", share: 35},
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
		deal = append(deal, slices.Repeat([]string{f.name}, f.share)...)
	}
	for i := range campaignReaders {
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
		len(c.callers[0].Recipients)+len(c.callers[1].Recipients), campaignReaders, stored), Count: stored}, nil
}

const (
	everyReader = "every-reader-once"
)

var everyReaderCheck = verify.Check{
	Name:      everyReader,
	Statement: "Each recipient of the campaign has one row, even if listed twice or in another spelling. The email is SENT, or DEAD because the recipient does not exist, or UNKNOWN because its worker was killed.",
	Run:       checkEveryReader,
}

func checkEveryReader(e *verify.Evidence, r *verify.Report) {
	mails := 0
	for _, key := range e.Keys {
		mails += btoi(e.Mails[key].Campaign != "")
	}
	r.Looked(mails)
	if mails != campaignReaders {
		r.Find(verify.Invalid, "", "%d recipients were asked for, not %d", mails, campaignReaders)
	}
	ends := map[string]int{}
	for _, key := range e.Keys {
		if m := e.Mails[key]; m.Campaign != "" {
			ends[m.State()]++
			checkReader(e, r, m)
		}
	}
	for _, state := range []string{"sent", "dead", "unknown"} {
		r.Measure("readers "+state, float64(ends[state]), "", "")
	}
}

func checkReader(e *verify.Evidence, r *verify.Report, m *verify.Mail) {
	if len(m.Rows) == 0 && !m.Confirmed() {
		r.Find(verify.Invalid, m.Key, "it has no row, and its campaign was never acknowledged")
		return
	}
	if len(m.Rows) != 1 {
		r.Breach(m.Key, "it has %d rows", len(m.Rows))
		return
	}
	gone := strings.HasPrefix(strings.ToLower(recipientOf(m)), "gone")
	switch state := m.State(); {
	case gone && state == "sent", !gone && state == "dead":
		r.Slowed(e.Lifetime(m.Key), m.Key, "its recipient is %s, and its state is %s", recipientOf(m), state)
	case state != "sent" && state != "dead" && state != "unknown":
		behindOrSlowed(e, r, runner.IsUnfinished(state), m.Key, fmt.Sprintf("its state is %q, and nobody stopped the campaign", state))
	}
}

var cutOffCheck = verify.Check{
	Name:      "calls-are-cut-off",
	Statement: "notifyd is killed while calls for the campaign are open.",
	Run:       checkCutOff,
}

func checkCutOff(e *verify.Evidence, r *verify.Report) {
	calls, cut := 0, 0
	for i := range e.Ops {
		if o := &e.Ops[i]; o.Name == "campaign" {
			calls++
			cut += btoi(slices.ContainsFunc(e.Processes, func(p evidence.Process) bool {
				return p.Event == "killed" && p.At >= o.Call && p.At <= o.Return
			}))
		}
	}
	r.Looked(calls)
	r.Measure("calls for the campaign", float64(calls), "", fmt.Sprintf("%d of them cut off by a kill", cut))
	if cut == 0 {
		r.Find(verify.Invalid, "", "none of %d calls was open when notifyd was killed", calls)
	}
}
