package runner

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"mailproof/fakes/ledger"
	"mailproof/fakes/script"
	"mailproof/harness/faults"
	"mailproof/harness/overdue"
	"mailproof/harness/verify/scenariocheck"
	"mailproof/internal/sleep"
)

// Campaign is the part of a [Schedule] that says what marketing is sent beside the customers' emails.
type Campaign struct {
	Marketing int `json:"marketing,omitempty"` // emails of a campaign, submitted at the start
	// BehindMarketing is for 50,000 marketing emails or more, and makes that the default. Customers and faults then begin when that
	// many wait, and the run has the checks of marketing-flood.
	BehindMarketing bool `json:"behind_marketing,omitempty"`
	// WholeCampaign sends the campaign to its end, under the variant's policy and at the system's own rate. Without
	// it, the campaign is stopped after the last customer. It makes 50,000 the default of Marketing. Customers and
	// faults begin once the campaign is accepted.
	WholeCampaign bool `json:"whole_campaign,omitempty"`

	// The fields below need a campaign without BehindMarketing and WholeCampaign.

	// MarketingFirst lets customers and faults begin once the campaign is accepted.
	MarketingFirst bool `json:"marketing_first,omitempty"`
	// MarketingLasts is how long the campaign goes on at least, once it is accepted.
	MarketingLasts Duration `json:"marketing_lasts,omitzero"`
	// MarketingUnstopped leaves the rest of the campaign to be sent after the customers and the faults.
	MarketingUnstopped bool `json:"marketing_unstopped,omitempty"`
}

// maxMarketingLasts leaves the upload a minute of the [DefaultFaultTimeout].
const maxMarketingLasts = DefaultFaultTimeout - time.Minute

// isStopped reports a campaign whose rest is cancelled after the customers and the faults.
func (c Campaign) isStopped() bool {
	return c.Marketing > 0 && !c.WholeCampaign && !c.MarketingUnstopped
}

// flooding returns a campaign that is no [Campaign.WholeCampaign].
func (c Campaign) flooding(env *Env) *Flooding {
	f := NewFlooding(env, c.Marketing, c.MarketingLasts.D())
	f.submitsFirst = c.MarketingFirst
	f.unstopped = c.MarketingUnstopped
	return f
}

// withCampaign gives a flood without a size its 50,000 emails.
func (s Schedule) withCampaign() Schedule {
	wantsFlood := s.BehindMarketing || s.WholeCampaign
	if wantsFlood && s.Marketing == 0 && !s.Monolith {
		s.Marketing = scenariocheck.FloodMails
	}
	return s
}

func (s Schedule) campaignProblem() error {
	isTimed := s.MarketingFirst || s.MarketingLasts != 0 || s.MarketingUnstopped
	switch {
	case isTimed && (s.WholeCampaign || s.BehindMarketing):
		return errors.New("marketing_first, marketing_lasts and marketing_unstopped exclude whole_campaign and behind_marketing, which say that themselves")
	case isTimed && s.Marketing == 0:
		return errors.New("marketing_first, marketing_lasts and marketing_unstopped need marketing, the size of the campaign")
	case s.MarketingLasts < 0 || s.MarketingLasts.D() > maxMarketingLasts:
		return fmt.Errorf("marketing_lasts is %s, and must be from 0s to %s", s.MarketingLasts.D(), maxMarketingLasts)
	case s.WholeCampaign && s.Monolith:
		return errors.New("monolithd takes no marketing, so it has no whole_campaign")
	case s.WholeCampaign && s.BehindMarketing:
		return errors.New("behind_marketing stops the campaign, and whole_campaign sends it to its end: choose one")
	case s.DefaultSettings && s.BehindMarketing:
		return errors.New("behind_marketing slows marketing down so that it keeps waiting; with default_settings, use whole_campaign")
	}
	return nil
}

func (c Campaign) progressProblem(f Scheduled) error {
	switch {
	case f.Progress < 0 || f.Progress >= 1:
		return fmt.Errorf("progress is %g, and must be a share below 1, such as 0.5", f.Progress)
	case f.Progress > 0 && !c.WholeCampaign:
		return errors.New(`progress needs "whole_campaign"`)
	case f.Progress > 0 && f.While != "":
		return errors.New("progress and while both say when it begins: choose one")
	}
	return nil
}

// lastsAsTheCampaign reports a fault that ends with the campaign.
func (c Campaign) lastsAsTheCampaign(f Scheduled) bool {
	return c.WholeCampaign && f.Lasts == 0 && !f.AtTicket && FaultNeeds(f.Name, faults.NeedsShare)
}

// A campaign is expected to be sent at usualCampaignRate emails a second on two cores. The timeouts allow for
// minCampaignRate.
const usualCampaignRate, minCampaignRate = 500, 25

func (c Campaign) campaignTimeout() time.Duration {
	return DefaultFaultTimeout + time.Duration(c.Marketing)*time.Second/minCampaignRate
}

// withWholeCampaign changes the setup of a schedule as [Campaign.WholeCampaign] asks.
func (s Schedule) withWholeCampaign(setup *Setup) {
	if !s.WholeCampaign {
		return
	}
	system := &setup.System
	if v := scheduledVariants()[s.Variant]; !v.defaultPolicies {
		system.Env[marketingPolicy] = v.Policy
	}
	system.readsLogLate = !slices.ContainsFunc(s.Faults, func(f Scheduled) bool { return f.When != "" })
	setup.wholeCampaign = s.Marketing
	setup.FaultTimeout = s.campaignTimeout()
	if s.openEnded() {
		setup.Minimums.Confirmed = int(math.Ceil(s.Generated.PerSecond * minOpenLoad.Seconds()))
	}
	if s.deliversEverything() {
		setup.Undelivered = nil
	}
}

// slowsMarketing reports that the schedule has marketing emails, and that the harness limits their rate.
func (s Schedule) slowsMarketing() bool {
	hasMarketing := s.Marketing > 0 || s.Faults.has(faultExpires) || s.Faults.has(FaultUnsubscribe)
	return hasMarketing && !s.DefaultSettings && !s.WholeCampaign
}

// keepsFloodWaiting reports that [Campaign.BehindMarketing] takes effect.
func (c Campaign) keepsFloodWaiting() bool {
	return c.BehindMarketing && c.Marketing >= scenariocheck.FloodMails
}

const marketingPolicy = "NOTIFYD_MARKETING_POLICY"

// campaignToEnd is a campaign that nobody stops. As a fault, it lasts until each of its emails has been claimed.
type campaignToEnd struct {
	*Flooding
	stored  atomic.Int64 // by the mail server
	stalled error        // why it ended early; read it only after its end
	backlog int          // when the customers began
	slowed  bool         // by keepBacklog
}

// newCampaignToEnd lets customers and faults begin once the campaign is accepted. Beside tickets, the upload would slow
// down to about the rate of sending, and no ticket would meet a backlog.
func newCampaignToEnd(env *Env, s Schedule) *campaignToEnd {
	c := &campaignToEnd{Flooding: NewFlooding(env, s.Marketing, 0)}
	c.submitsFirst = true
	c.timeout = s.campaignTimeout()
	return c
}

func (c *campaignToEnd) Inject(ctx context.Context) error {
	counting, stopCounting := context.WithCancel(ctx)
	go c.countStored(c.env.Mail.Subscribe(counting))
	uploading, uploaded := context.WithCancel(ctx)
	var keeping errgroup.Group
	keeping.Go(func() error { return c.keepBacklog(uploading) })
	c.begin(ctx, c.awaitEnd)
	uploaded()
	err := keeping.Wait()
	c.backlog = len(c.keys) - int(c.stored.Load())
	go func() {
		<-c.Done()
		stopCounting()
	}()
	return err
}

const (
	// maxSentInUpload is the share of a campaign that the mail server takes at full speed during the upload.
	maxSentInUpload = 0.4
	// uploadReplyDelay lets the 64 marketing connections of two notifyd send 80 emails a second. It is below the
	// second after which notifyd takes a send for slow, and opens further connections.
	uploadReplyDelay = 800 * time.Millisecond
	// progressEvery is how often the count of the stored emails is read.
	progressEvery = 20 * time.Millisecond
)

// keepBacklog slows the mail server down if sending keeps up with the upload, until ctx ends. Otherwise the
// machine would decide whether the tickets meet a backlog.
func (c *campaignToEnd) keepBacklog(ctx context.Context) error {
	for float64(c.stored.Load()) < maxSentInUpload*float64(len(c.keys)) {
		if !sleep.For(ctx, progressEvery) {
			return nil
		}
	}
	id, err := c.env.Mail.AddRule(script.On(c.env.stageBeforeStoring(), script.Delay).For(uploadReplyDelay).ID("keep-backlog").Rule())
	if err != nil {
		return err
	}
	c.slowed = true
	<-ctx.Done()
	c.env.Mail.RemoveRule(id)
	return nil
}

func (c *campaignToEnd) countStored(attempts <-chan ledger.Attempt) {
	prefix := "campaign:" + c.ID + ":"
	for a := range attempts {
		if a.Stored && strings.HasPrefix(a.Key, prefix) {
			c.stored.Add(1)
		}
	}
}

func (c *campaignToEnd) Witness(ctx context.Context) (faults.Witness, error) {
	w, err := c.Flooding.Witness(ctx)
	if w.Text != "" {
		w.Text += fmt.Sprintf("; %d were waiting when the customers began", c.backlog)
		if c.slowed {
			w.Text += "; the mail server was slowed down for the end of the upload"
		}
	}
	return w, err
}

func (c *campaignToEnd) Remove(ctx context.Context) error { return c.Task.Remove(ctx) }

func (c *campaignToEnd) Progress() (made, of int) {
	if ended, _ := c.Task.Progress(); ended > 0 {
		return len(c.keys), len(c.keys)
	}
	return int(c.stored.Load()), len(c.keys)
}

// campaignStall is how long the customers go on beside a campaign that does not move. The checks then judge its rest.
const campaignStall = 2 * time.Minute

// awaitEnd asks the database only while the mail server gets nothing, because counting the rows takes CPU time.
func (c *campaignToEnd) awaitEnd(ctx context.Context) error {
	moved := time.Now()
	wait := overdue.Begin(overdue.Progress)
	for before := c.stored.Load(); sleep.For(ctx, 2*PollEvery); {
		if now := c.stored.Load(); now != before {
			before = now
			moved = time.Now()
			wait = overdue.Begin(overdue.Progress)
		} else if time.Since(moved) > campaignStall {
			c.stalled = wait.Missed(fmt.Errorf("the campaign stalled with %d of %d emails delivered, before the fault was due", now, len(c.keys)))
			return nil
		} else if c.allClaimed(ctx) {
			return nil
		}
	}
	return ctx.Err()
}

func (c *campaignToEnd) allClaimed(ctx context.Context) bool {
	pending, err := c.env.Target.Pending(ctx)
	for what, states := range pending {
		if strings.HasPrefix(what, "campaign:"+c.ID+",") && strings.Contains(states, "PENDING") {
			return false
		}
	}
	return err == nil
}

// awaitProgress returns when the mail server has stored the share of the emails at which the fault is due.
func (c *campaignToEnd) awaitProgress(ctx context.Context, f Scheduled) error {
	due := f.Progress * float64(len(c.keys))
	if f.OfBacklog {
		due = float64(len(c.keys)-c.backlog) + f.Progress*float64(c.backlog)
	}
	for {
		ended, _ := c.Task.Progress()
		stored := c.stored.Load()
		switch {
		case float64(stored) >= due:
			return nil
		case ended > 0 && c.stalled != nil:
			return c.stalled
		case ended > 0:
			return fmt.Errorf("the campaign ended with %d of %d emails delivered, before the fault was due", stored, len(c.keys))
		case !sleep.For(ctx, progressEvery):
			return ctx.Err()
		}
	}
}

// ended is a [faults.Params.Until].
func (c *campaignToEnd) ended(ctx context.Context) error {
	select {
	case <-c.Done():
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// behindMarketing changes the setup of a schedule as [Campaign.BehindMarketing] asks.
func (s Schedule) behindMarketing(setup *Setup) {
	if !s.keepsFloodWaiting() {
		return
	}
	WithFlood(setup)
	setup.System.SendDeadline, setup.System.Lease = 4*time.Second, 10*time.Second
	setup.Undelivered = func(p Plan) int { return p.MayExpire() }
	var lasts time.Duration
	for _, c := range s.Customers {
		lasts = max(lasts, c.At.D())
	}
	scheduled := setup.Faults
	setup.Faults = func(env *Env) []faults.Fault {
		all := scheduled(env)
		flood := NewFullFlood(env, s.Marketing, lasts)
		flood.submitsFirst = true
		all[slices.IndexFunc(all, func(f faults.Fault) bool { return f.Name() == faults.FloodName })] = flood
		return all
	}
}
