package runner

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/targets"
	"mailproof/internal/sleep"
)

// campaigner takes campaigns, as [targets.Campaigns] does.
type campaigner interface {
	Submit(ctx context.Context, c targets.CampaignRequest) (targets.CampaignResult, evidence.OpOutcome, error)
	Stop(ctx context.Context, id string) evidence.OpOutcome
}

const (
	handOverTimeout = 2 * time.Minute
	// depthEvery is how often the broker is asked for the depth of its queues.
	depthEvery = 500 * time.Millisecond
)

// Marketing is the client of one campaign, and reads how many messages wait meanwhile.
type Marketing struct {
	env        *Env
	ID         string
	Recipients []string
	keys       []string
	Pace       time.Duration // that a call takes at least; 0: as fast as it goes
	SendAfter  time.Time     // zero: at once
	timeout    time.Duration // of a call

	stopReading context.CancelFunc
	reading     sync.WaitGroup
}

// NewMarketing draws a campaign of n recipients. prefix is the beginning of their
// addresses.
func NewMarketing(env *Env, id, prefix string, n int) *Marketing {
	m := &Marketing{env: env, ID: id, timeout: handOverTimeout, stopReading: func() {}}
	m.Recipients, m.keys = make([]string, n), make([]string, n)
	for i := range n {
		reader := fmt.Sprintf("%s%06d", prefix, i+1)
		m.Recipients[i] = reader + "@subscribers.test"
		// The subject names the reader, and is at most 200 characters long.
		if to := targets.UnusualAddress(reader, i/20); i%20 == 19 && len(to) < 150 {
			m.Recipients[i] = reachable(env.Variant, to)
		}
		m.keys[i] = targets.CampaignKey(id, m.Recipients[i])
	}
	return m
}

// CheckTarget returns an error if the target takes no campaigns.
func (m *Marketing) CheckTarget() error {
	if m.env.campaigns == nil {
		return errors.New("the target takes no campaigns")
	}
	return nil
}

// HandOver submits the campaign until the call is acknowledged. A call of unknown outcome
// is repeated with the same recipients.
func (m *Marketing) HandOver(ctx context.Context, expires time.Time) (result targets.CampaignResult, err error) {
	var why error
	asked := evidence.Campaign{ID: m.ID, Recipients: m.Recipients, Keys: m.keys, ExpiresAt: expires, SendAfter: m.SendAfter}
	err = m.operate(ctx, "campaign", asked, func(ctx context.Context, c *evidence.Campaign) (outcome evidence.OpOutcome) {
		result, outcome, why = m.env.campaigns.Submit(ctx, targets.CampaignRequest{ID: m.ID, ExpiresAt: expires, SendAfter: m.SendAfter, Recipients: m.paced(ctx)})
		c.New, c.Known = result.New, result.Known
		return outcome
	})
	if err != nil {
		return targets.CampaignResult{}, errors.Join(err, why)
	}
	return result, nil
}

func (m *Marketing) stop(ctx context.Context) error {
	return m.operate(ctx, "stop", evidence.Campaign{ID: m.ID}, func(ctx context.Context, _ *evidence.Campaign) evidence.OpOutcome {
		return m.env.campaigns.Stop(ctx, m.ID)
	})
}

func (m *Marketing) operate(ctx context.Context, name string, about evidence.Campaign, do func(context.Context, *evidence.Campaign) evidence.OpOutcome) error {
	caller := m.env.Customer()
	caller.timeout = m.timeout
	return caller.Operate(ctx, evidence.Op{Name: name, Key: "campaign:" + m.ID}, func(ctx context.Context, o *evidence.Op) {
		c := about
		o.Outcome, o.Campaign = do(ctx, &c), &c
	})
}

// Delivered counts the campaign's emails that the mail server has kept.
func (m *Marketing) Delivered() (n int) {
	ours := make(map[string]bool, len(m.keys))
	for _, key := range m.keys {
		ours[key] = true
	}
	for _, a := range m.env.Mail.Ledger() {
		if a.Stored && ours[a.Key] {
			n++
		}
	}
	return n
}

// readDepths records how many messages wait in the queues, until DoneReading. A
// broker that does not answer leaves a gap.
func (m *Marketing) readDepths(ctx context.Context) {
	ctx, m.stopReading = context.WithCancel(context.WithoutCancel(ctx))
	m.reading.Go(func() {
		gauge := m.env.Parts.Queues.Depths()
		defer gauge.Close()
		for sleep.For(ctx, depthEvery) {
			depths, err := gauge.Read(ctx)
			if err != nil {
				continue
			}
			t := evidence.Now()
			for queue, ready := range depths {
				m.env.Record(evidence.Record{T: t, Kind: evidence.KindDepth, Depth: &evidence.Depth{Queue: queue, Ready: ready}})
			}
		}
	})
}

// DoneReading stops recording the depths of the queues.
func (m *Marketing) DoneReading() {
	m.stopReading()
	m.reading.Wait()
}

// Add adds a recipient to the campaign.
func (m *Marketing) Add(to string) {
	m.Recipients = append(m.Recipients, to)
	m.keys = append(m.keys, targets.CampaignKey(m.ID, to))
}

// paced yields the readers over m.pace, in a hundred steps.
func (m *Marketing) paced(ctx context.Context) iter.Seq[string] {
	if m.Pace == 0 {
		return slices.Values(m.Recipients)
	}
	const steps = 100
	return func(yield func(string) bool) {
		for part := range slices.Chunk(m.Recipients, max(len(m.Recipients)/steps, 1)) {
			for _, to := range part {
				if !yield(to) {
					return
				}
			}
			if !sleep.For(ctx, m.Pace/steps) {
				return
			}
		}
	}
}
