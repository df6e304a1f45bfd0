package notifyd

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/dispatch/budget"
	"mailproof/system/dispatch/sms"
	"mailproof/system/dispatch/worker"
	"mailproof/system/notifyd/config"
	"mailproof/system/outcome/reconciler"
	"mailproof/system/outcome/resendhook"
	"mailproof/system/provider"
	"mailproof/system/wiring"
)

// smsOrigin is one sender of SMS. Twilio has a queue and a rate for each.
type smsOrigin struct {
	settings provider.TwilioSettings
	budget   *budget.Budget
	account  *worker.Account
}

// smsAccounts sends through Twilio, and learns what became of each SMS.
type smsAccounts struct {
	cfg     config.Config
	shared  wiring.Process
	origins []smsOrigin // the usual sender, and after it that of urgent SMS if they have their own
}

func newSMSAccounts(cfg config.Config, shared wiring.Process) *smsAccounts {
	s := &smsAccounts{cfg: cfg, shared: shared}
	origin := func(from, suffix string) smsOrigin {
		o := smsOrigin{settings: s.cfg.TwilioSettings, budget: budget.New(budget.Config{
			Limits: budget.Limits{Rate: s.cfg.TwilioRate}, SMS: true,
			Account: "twilio " + s.cfg.TwilioAccountSID + suffix, Store: budget.Postgres{Pool: s.shared.Pool}, Log: s.shared.Log,
		})}
		o.settings.TwilioFrom, o.account = from, worker.NewAccount(o.budget)
		return o
	}
	s.origins = []smsOrigin{origin(s.cfg.TwilioFrom, "")}
	if from := s.cfg.TwilioUrgentFrom; from != "" && from != s.cfg.TwilioFrom {
		s.origins = append(s.origins, origin(from, " urgent"))
	}
	return s
}

func (s *smsAccounts) originOf(t contract.MailType) smsOrigin {
	if t.IsUrgent() {
		return s.origins[len(s.origins)-1]
	}
	return s.origins[0]
}

// providers makes the sender of one lane of SMS.
func (s *smsAccounts) providers(t contract.MailType, connectionNames []string) ([]worker.Provider, error) {
	o := s.originOf(t)
	sender, err := provider.NewTwilioSender(o.settings, connectionNames, s.cfg.SendDeadline)
	return []worker.Provider{{Sender: sender, Account: o.account}}, err
}

func (s *smsAccounts) caps() sms.Caps {
	return sms.Caps{DB: s.shared.Pool, Countries: s.cfg.SMSCountries, Total: s.cfg.SMSDailyCap, PerRecipient: s.cfg.SMSDailyCapPerRecipient}
}

// Twilio's late errors about the sender (https://www.twilio.com/docs/api/errors).
var (
	// senderErrors hold for every country: a messaging service without senders, a full queue, a suspended account.
	senderErrors = []string{"21704", "30001", "30002"}
	// countryErrors come from the carriers of one country: the sender is not registered with them (30024, 30032,
	// 30034), or its US campaign is over its rate (30022) or suspended (30033).
	countryErrors = []string{"30022", "30024", "30032", "30033", "30034"}
)

// ended takes the final status of an SMS that Twilio had accepted. Failures raise one alert an hour for each error.
func (s *smsAccounts) ended(ctx context.Context, row delivery.Row, delivered bool, code string) error {
	b := s.originOf(row.Type).budget
	switch {
	case delivered:
		b.DeliveredTo(row.Recipient)
		return nil
	case slices.Contains(senderErrors, code):
		b.SenderFailed(row.Recipient)
	case slices.Contains(countryErrors, code):
		b.CountryFailed(row.Recipient)
	}
	cause := "error " + cmp.Or(code, "unknown")
	return s.shared.Alerts.Raise(ctx, alerts.Alert{
		Kind: alerts.SMSFailed, Subject: cause, Occurrence: time.Now().UTC().Format("2006-01-02T15"), EventID: row.EventIDText(), Attempts: row.Attempts,
		Detail: fmt.Sprintf("Twilio accepted %s, and could not deliver it (%s). Table provider_reports lists further ones", row.DedupeKey, cause),
	})
}

// returned records that an SMS which the reconciler found in Twilio's list was not delivered.
func (s *smsAccounts) returned(ctx context.Context, row delivery.Row, providerID, event string) error {
	if err := s.shared.RecordReturned(ctx, row, providerID, event); err != nil {
		return err
	}
	return s.ended(ctx, row, false, "")
}

// newReconciler makes the reconciler of SMS. done closes its connections.
func (s *smsAccounts) newReconciler() (r *reconciler.Reconciler, done func()) {
	cfg := s.shared.ReconcilerConfig()
	cfg.Returned = s.returned
	cfg.Channel, cfg.Idempotent = contract.SMS, nil
	if !s.cfg.SendsSMS() || s.cfg.TwilioList == "off" {
		return reconciler.New(cfg), func() {}
	}
	list := reconciler.NewTwilioList(reconciler.TwilioListConfig{
		URL: s.cfg.TwilioMessagesURL(), Authorization: s.cfg.TwilioAuthorization(), UserAgent: "notifyd-" + s.cfg.Instance + ".reconciler",
		Rows: s.shared.Store.Rows(), Bounds: cfg.Bounds, Retention: s.cfg.Retention, Wrap: s.origins[0].budget.Lookups,
	})
	cfg.Provider = list
	return reconciler.New(cfg), list.Close
}

// callbacks answers POST /webhooks/twilio.
func (s *smsAccounts) callbacks() http.Handler {
	return resendhook.Twilio{
		AuthToken: s.cfg.TwilioAuthToken, URL: s.cfg.TwilioCallbackURL, KeyOf: provider.TwilioCallbackKey, OnFinal: s.ended,
		Store: s.shared.Store.Outcomes(), Reports: resendhook.Reports{DB: s.shared.Pool}, Count: s.shared.Metrics, Log: s.shared.Log, Timeout: s.cfg.StatementTimeout,
	}
}
