package budget

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"mailproof/system/delivery/alerts"
	"mailproof/system/dispatch/sms"
	"mailproof/system/platform/failpoint"
	"mailproof/system/platform/metrics"
	"mailproof/system/platform/retry"
)

// alertAfter is how many throttles, each within a minute of the last, raise an alert.
const alertAfter = 3

var (
	// activeFor is how long a process goes on reading the state after its last request. It is longer than a process
	// keeps an idle connection.
	activeFor = failpoint.Value("budget.active-for", 45*time.Second)
	// incidentGap is how long a problem must be absent before it gets another alert.
	incidentGap = failpoint.Value("budget.incident-gap", time.Hour)
)

// Alerts is where the budget raises its alerts.
type Alerts interface {
	Raise(ctx context.Context, a ...alerts.Alert) error
}

// Run reads what other processes have learned, sets the metrics and raises the alerts, until ctx ends.
func (b *Budget) Run(ctx context.Context, to Alerts, m *metrics.Set) {
	var throttles int
	var last time.Time
	raised := map[string]string{}
	raise := func(kind alerts.Kind, subject, detail string) {
		subject = strings.TrimSpace(b.cfg.Name + " " + subject)
		_, occurrence := b.Incident(ctx, subject, subject, incidentGap)
		if raised[subject] == occurrence {
			return
		}
		ctx, cancel := context.WithTimeout(ctx, storeTimeout)
		defer cancel()
		if to.Raise(ctx, alerts.Alert{Kind: kind, Subject: subject, Occurrence: occurrence, Detail: detail}) == nil {
			raised[subject] = occurrence // else the next round repeats it
		}
	}
	for ctx.Err() == nil {
		s, fresh, connectionLimit, waiting := b.refresh()
		if !b.cfg.SMS && b.cfg.Name == "" {
			m.Budget(s.rate(b.cfg.Limits), connectionLimit, s.Day.sum())
			m.AccountPaused(b.isAccountPaused())
		}
		if fresh > 0 {
			if time.Since(last) > time.Minute {
				throttles = 0
			}
			if throttles, last = throttles+fresh, time.Now(); throttles >= alertAfter {
				raise(b.rateAlert())
			}
		}
		if s.Failing.Paused() {
			raise(alerts.SMSFailed, "sender", fmt.Sprintf("SMS to %d numbers in a row failed because of the sender: one is sent every %s until one is delivered, and the others wait",
				sms.PauseThreshold, failingProbeGap))
		}
		for country, run := range s.Countries {
			if run.Paused() {
				raise(alerts.SMSFailed, "country "+country, fmt.Sprintf("carriers refused the sender for %d numbers in a row: one SMS to %s is sent every %s until one is delivered. Other countries are not affected",
					sms.PauseThreshold, sms.RegionLabel(country), failingProbeGap))
			}
		}
		if waiting && s.quotaUsed(b.cfg.Limits) {
			raise(alerts.ProviderLimit, "daily quota", fmt.Sprintf("%d of %d emails were sent in the last 24 hours: marketing waits, the last %d are kept for tickets",
				s.Day.sum(), b.cfg.DailyQuota, b.cfg.reserve()))
		}
		_ = retry.Sleep(ctx, refreshEvery)
	}
}

func (b *Budget) rateAlert() (kind alerts.Kind, subject, detail string) {
	if b.cfg.SMS {
		return alerts.ProviderLimit, "SMS rate", "Twilio limits the rate: sending slows down, urgent SMS go first, and none loses an attempt" + b.quote()
	}
	return alerts.ProviderLimit, "rate", "the provider limits the rate or the connections: sending slows down, tickets go first, and no email loses an attempt unless it is refused again and again while others pass" + b.quote()
}

// ReplyPrefix separates an alert's own text from the provider's.
const ReplyPrefix = ". Its last reply: "

// quote is the provider's last throttle, for the end of an alert.
func (b *Budget) quote() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.lastReply == "" {
		return ""
	}
	return ReplyPrefix + b.lastReply
}

// refresh makes an active process read the state. It returns the view, the throttles since its last
// call, the provider's limit of connections or 0, and whether marketing waits.
func (b *Budget) refresh() (s state, throttles, connectionLimit int, waiting bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	active := b.clock() < b.used+activeFor || b.connections.Open > 0
	failing := b.view.Failing.Paused() || len(b.view.Countries) > 0 || b.view.AccountFailedAt > 0
	if active || failing || b.cfg.DailyQuota > 0 {
		b.kick()
	}
	throttles, b.throttles = b.throttles, 0
	if b.connections.Limited {
		connectionLimit = b.connections.Open + b.peers.Open
	}
	return b.view.clone(), throttles, connectionLimit, len(b.queues[Marketing]) > 0
}

// incident is a problem of the account.
type incident struct {
	Subject     string
	Since, Last instant
	noted       time.Time // by this process
}

// Incident notes that a problem occurs now, and returns the subject and the occurrence of its alert.
// They are the same in every lane and process until the problem has been absent for gap.
func (b *Budget) Incident(ctx context.Context, problem, subject string, gap time.Duration) (firstSubject, occurrence string) {
	b.noting <- struct{}{}
	defer func() { <-b.noting }()
	in := b.incidents[problem]
	if time.Since(in.noted) > gap/20 {
		shared, err := b.shareIncident(ctx, problem, subject, gap)
		if err != nil {
			shared = in.continued(time.Duration(time.Now().UnixNano()), subject, gap)
		}
		in, in.noted = shared, time.Now()
		b.incidents[problem] = in
	}
	return in.Subject, strconv.FormatInt(in.Since.Milliseconds(), 10)
}

// SharedIncident is [Budget.Incident] for a caller that asks again after an error. It never returns an occurrence that
// only this process knows, which would become a second alert.
func (b *Budget) SharedIncident(ctx context.Context, problem, subject string, gap time.Duration) (occurrence string, err error) {
	in, err := b.shareIncident(ctx, problem, subject, gap)
	if err != nil {
		return "", err
	}
	return strconv.FormatInt(in.Since.Milliseconds(), 10), nil
}

func (in incident) continued(now instant, subject string, gap time.Duration) incident {
	if now > in.Last+gap {
		in.Subject, in.Since = subject, now
	}
	in.Last = now
	return in
}

func (b *Budget) shareIncident(ctx context.Context, problem, subject string, gap time.Duration) (incident, error) {
	if b.cfg.Store == nil {
		return incident{}, errors.ErrUnsupported
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	key := b.cfg.Account + ": " + problem
	for {
		row, _, err := b.cfg.Store.Swap(ctx, key, 0, nil)
		if err != nil {
			return incident{}, err
		}
		var in incident
		_ = json.Unmarshal(row.Data, &in) // a missing row starts an incident
		in = in.continued(row.Now, subject, gap)
		if _, swapped, err := swap(ctx, b.cfg.Store, key, row.Version, &in); swapped || err != nil {
			return in, err
		}
	}
}

// PauseReason returns why requests of a class wait for longer than the rate explains, or "".
func (b *Budget) PauseReason(class Class) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := b.view.clone()
	s.age(max(s.At, b.clock()+b.offset))
	var countries []string
	for country, run := range s.Countries {
		if run.Paused() {
			countries = append(countries, sms.RegionLabel(country))
		}
	}
	switch slices.Sort(countries); {
	case s.Failing.Paused():
		return "paused, because SMS keep failing for their sender"
	case s.AccountFailedAt > 0:
		return "paused, because the provider gives up accepted emails for a fault of the account"
	case class == Marketing && s.quotaUsed(b.cfg.Limits):
		return "paused, because marketing has used its part of the daily quota"
	case s.ClosedAt > 0:
		return "slowed down, because the provider throttles the account"
	case len(countries) > 0:
		return "paused for " + strings.Join(countries, ", ") + ", where carriers refuse the sender"
	}
	return ""
}
