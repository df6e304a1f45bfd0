package outage

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"time"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/dispatch/budget"
	"mailproof/system/platform/retry"
)

const (
	// every is the time between two looks.
	every = 5 * time.Second
	// alertLead is how long before an outage's first failure another alert may have reported it. Emails that were in
	// flight are still accepted after that alert.
	alertLead = 5 * time.Second
)

// Watch raises one alert for each outage, and resolves it when an email is accepted.
type Watch struct {
	DB delivery.DB
	// SharedWithMarketing: campaigns use the same account, so their lane may be the first to report its outage.
	SharedWithMarketing bool
	Log                 *slog.Logger

	mu      sync.Mutex
	history history // of the last look
}

// Raise stores alerts: see [alerts.Raiser.Raise].
type Raise func(context.Context, ...alerts.Alert) error

// Run looks until ctx ends. It waits before the first look, so that the emails that a stopped service has left get
// their chance.
func (w *Watch) Run(ctx context.Context, raise Raise) {
	retry.Rounds(ctx, every, func(ctx context.Context) error {
		return w.round(ctx, raise)
	}, func(err error) {
		w.Log.Warn("check for an outage failed, the next one continues", "error", err)
	})
}

// Current returns the present outage, or nil. It reads from db what has happened since the last look.
func (w *Watch) Current(ctx context.Context, db delivery.DB) (*Outage, error) {
	h := w.lastHistory()
	return h.look(ctx, db)
}

func (w *Watch) lastHistory() history {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.history.clone()
}

func (w *Watch) round(ctx context.Context, raise Raise) error {
	ctx, cancel := context.WithTimeout(ctx, every)
	defer cancel()
	h := w.lastHistory()
	outage, err := h.look(ctx, w.DB)
	w.mu.Lock()
	w.history = h
	w.mu.Unlock()
	if err != nil {
		return err
	}
	if _, err := w.DB.Exec(ctx, sqlResolve, h.acceptedAt); err != nil {
		return fmt.Errorf("resolve the alert: %w", err)
	}
	if outage == nil {
		return nil
	}
	alerted, err := w.isAlerted(ctx, outage.Since, h.acceptedAt)
	if err != nil || alerted {
		return err
	}
	detail := fmt.Sprintf("Emails to %d or more recipients have failed, and the provider has accepted no ticket or requested email for %s",
		minRecipients, outage.Duration.Round(time.Second))
	return raise(ctx, alerts.Alert{
		Kind: alerts.MailOutage, Subject: "email", Detail: detail + budget.ReplyPrefix + outage.LastReply,
		Occurrence: strconv.FormatInt(outage.Since.UnixMilli(), 10), // so processes that look at the same moment store one row
	})
}

// otherAlerts returns the alerts that report an outage by its cause, as the subjects of each kind. An alert about one
// email or about the choice between two providers is not among them: it does not say that sending has stopped.
func (w *Watch) otherAlerts() map[alerts.Kind][]string {
	lanes := []string{contract.TicketConfirmation.Lane(), contract.Urgent.Lane(), contract.Transactional.Lane()}
	if w.SharedWithMarketing {
		lanes = append(lanes, contract.Marketing.Lane())
	}
	return map[alerts.Kind][]string{alerts.MailServerUnavailable: lanes, alerts.SenderRejected: lanes, alerts.ProviderLimit: {"rate"}}
}

// isAlerted reports that the outage that began at since has an alert.
func (w *Watch) isAlerted(ctx context.Context, since, acceptedAt time.Time) (bool, error) {
	open, err := w.isOpen(ctx)
	if err != nil || open {
		return open, err
	}
	for kind, subjects := range w.otherAlerts() {
		after := since.Add(-alertLead)
		// A campaign may have met the outage long before the first ticket. But it meets a rate limit on an ordinary day.
		if kind != alerts.ProviderLimit {
			after = later(earlier(after, acceptedAt), since.Add(-lookBack))
		}
		found, err := queryValue[bool](ctx, w.DB, sqlAlerted, string(kind), subjects, after)
		if err != nil {
			return false, fmt.Errorf("look for an alert %s: %w", kind, err)
		}
		if found {
			return true, nil
		}
	}
	return false, nil
}

func (w *Watch) isOpen(ctx context.Context) (bool, error) {
	open, err := queryValue[bool](ctx, w.DB, sqlIsOpen)
	if err != nil {
		return false, fmt.Errorf("look for an alert %s: %w", alerts.MailOutage, err)
	}
	return open, nil
}

// Filter returns a table that stores no second alert for an outage that the watch has reported.
func (w *Watch) Filter(table alerts.Table) alerts.Table { return filter{table, w} }

type filter struct {
	table alerts.Table
	watch *Watch
}

func (f filter) RaiseIncident(ctx context.Context, kind, subject, incident, details string) (bool, error) {
	fresh, err := f.RaiseFiltered(ctx, []delivery.Incident{{Kind: kind, Key: subject, Occurrence: incident, Details: details}})
	return len(fresh) == 1, err
}

// RaiseFiltered implements [alerts.Filter].
func (f filter) RaiseFiltered(ctx context.Context, all []delivery.Incident) ([]delivery.Incident, error) {
	subjects := f.watch.otherAlerts()
	isAboutOutage := func(i delivery.Incident) bool { return slices.Contains(subjects[alerts.Kind(i.Kind)], i.Key) }
	if slices.ContainsFunc(all, isAboutOutage) {
		open, err := f.watch.isOpen(ctx)
		if err != nil {
			return nil, err
		}
		if open {
			all = slices.DeleteFunc(slices.Clone(all), isAboutOutage)
		}
	}
	return alerts.Insert(ctx, f.table, all)
}
