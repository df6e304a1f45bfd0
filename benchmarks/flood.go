package benchmarks

import (
	"context"
	"fmt"
	"time"

	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/harness/targets"
)

// campaignDomain is that of all recipients of marketing emails.
const campaignDomain = "@campaign.test"

// ticketBound limits the wait for tickets behind a flood. With one queue they wait for the
// whole flood, at 250 emails per second on a slow machine.
func ticketBound(flood int) time.Duration {
	return 30*time.Second + time.Duration(flood/250)*time.Second
}

// campaign asks for n marketing emails and returns when the system has stored them.
func (s *system) campaign(ctx context.Context, n int) error {
	result, outcome, err := s.CampaignWhy(ctx, targets.CampaignRequest{ID: "flood", Recipients: func(yield func(string) bool) {
		for i := range n {
			if !yield(fmt.Sprintf("reader%06d%s", i, campaignDomain)) {
				return
			}
		}
	}})
	if err == nil && (outcome != evidence.OpOK || result.New != n) {
		err = fmt.Errorf("campaign of %d emails: outcome %s, %d new", n, outcome, result.New)
	}
	return err
}

// queueFlood queues n marketing emails, or none, while the mail server makes them wait.
// release lets them go and returns a function that gives the marketing emails per
// second accepted since then.
func (s *system) queueFlood(ctx context.Context, n int) (release func() (rate func() float64), err error) {
	id, err := s.server.AddRule(smtp.On(smtp.StageRcpt, smtp.HoldUntilReleased).To("*" + campaignDomain).Rule())
	if err != nil {
		return nil, err
	}
	release = func() func() float64 {
		s.server.RemoveRule(id)
		began := evidence.Now()
		s.server.ReleaseAll()
		return func() float64 {
			s.readLedger()
			return float64(s.marketing) / time.Duration(evidence.Now()-began).Seconds()
		}
	}
	if n > 0 {
		err = s.campaign(ctx, n)
	}
	return release, err
}
