package benchmarks

import (
	"context"
	"time"

	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
)

// Scale compares a campaign with one that is ten times as large.
type Scale struct {
	Small []Work `json:"small"`
	Large []Work `json:"large"`
}

// scaleSection puts each large campaign between two small ones.
func (r *runner) scaleSection(ctx context.Context) error {
	out := &Scale{}
	r.result.Scale = out
	for i := range 2*r.size.longRepeats + 1 {
		n, into := r.size.flood, &out.Small
		if i%2 == 1 {
			n, into = 10*n, &out.Large
		}
		r.say("scale: campaign of %d emails", n)
		work, err := r.measureCampaign(ctx, r.unlimited(systemConfig{}), n)
		if err != nil {
			return err
		}
		*into = append(*into, work)
	}
	return nil
}

// Time is the time per email of the large campaigns, against the median of the small ones.
func (s *Scale) Time() Spread { return s.growth(func(w Work) float64 { return 1 / w.PerSecond() }) }

// Memory is the same for notifyd's peak memory.
func (s *Scale) Memory() Spread { return s.growth(Work.PeakMB) }

func (s *Scale) growth(figure func(Work) float64) Spread {
	if s == nil {
		return spreadOf()
	}
	small := spreadOver(s.Small, figure).Median
	return spreadOver(s.Large, func(w Work) float64 { return figure(w) / small })
}

// PeakMB is PeakBytes in megabytes.
func (w Work) PeakMB() float64 { return float64(w.PeakBytes) / 1e6 }

// Processes compares one notifyd with three, while the mail server takes time for each email.
type Processes struct {
	EmailMillis int64  `json:"email_ms"`
	One         []Work `json:"one"`
	Three       []Work `json:"three"`
}

// slowEmail is how long a slow mail server takes for each email.
const slowEmail = 200 * time.Millisecond

func takes(d time.Duration) []smtp.Rule {
	if d == 0 {
		return nil
	}
	return []smtp.Rule{smtp.On(smtp.StageDot, script.Delay).For(d).Rule()}
}

func (r *runner) processesSection(ctx context.Context) error {
	out := &Processes{EmailMillis: slowEmail.Milliseconds()}
	r.result.Processes = out
	for range r.size.longRepeats {
		for i, into := range []*[]Work{&out.One, &out.Three} {
			c := systemConfig{rules: takes(slowEmail), notifyds: 1 + 2*i}
			r.say("processes: %d of notifyd", c.notifyds)
			work, err := r.measureCampaign(ctx, r.unlimited(c), r.size.queuedEmails)
			if err != nil {
				return err
			}
			*into = append(*into, work)
		}
	}
	return nil
}
