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
	"mailproof/system/outcome/reconciler"
	"mailproof/system/outcome/resendhook"
	"mailproof/system/provider"
)

// smsOrigin is one sender of SMS. Twilio has a queue and a rate for each.
type smsOrigin struct {
	settings provider.TwilioSettings
	budget   *budget.Budget
	account  *worker.Account
}

// newSMSOrigins returns the usual sender, and after it that of urgent SMS if they have their own.
func (s *service) newSMSOrigins() []smsOrigin {
	origin := func(from, suffix string) smsOrigin {
		o := smsOrigin{settings: s.cfg.TwilioSettings, budget: budget.New(budget.Config{
			Limits: budget.Limits{Rate: s.cfg.TwilioRate}, SMS: true,
			Account: "twilio " + s.cfg.TwilioAccountSID + suffix, Store: budget.Postgres{Pool: s.pool}, Log: s.log,
		})}
		o.settings.TwilioFrom, o.account = from, worker.NewAccount(o.budget)
		return o
	}
	origins := []smsOrigin{origin(s.cfg.TwilioFrom, "")}
	if from := s.cfg.TwilioUrgentFrom; from != "" && from != s.cfg.TwilioFrom {
		origins = append(origins, origin(from, " urgent"))
	}
	return origins
}

func (s *service) smsOriginOf(t contract.MailType) smsOrigin {
	if t.IsUrgent() {
		return s.smsOrigins[len(s.smsOrigins)-1]
	}
	return s.smsOrigins[0]
}

// smsSender makes the sender of one lane of SMS.
func (s *service) smsSender(t contract.MailType, connections int) (provider.EmailSender, *worker.Account, error) {
	o := s.smsOriginOf(t)
	sender, err := provider.NewTwilioSender(o.settings, connectionNames(s.cfg, t.Lane(), connections), s.cfg.SendDeadline)
	return sender, o.account, err
}

func (s *service) smsCaps() sms.Caps {
	return sms.Caps{DB: s.pool, Countries: s.cfg.SMSCountries, Total: s.cfg.SMSDailyCap, PerRecipient: s.cfg.SMSDailyCapPerRecipient}
}

// DeleteFinished also deletes the SMS that a cap refused, as far as the limit leaves room.
func (n sweeperStore) DeleteFinished(ctx context.Context, keep time.Duration, limit int) (int64, error) {
	finished, err := n.Postgres.DeleteFinished(ctx, keep, limit)
	if err != nil || finished >= int64(limit) {
		return finished, err
	}
	refused, err := sms.Caps{DB: n.Pool}.DeleteRefused(ctx, keep, limit-int(finished))
	return finished + refused, err
}

// Twilio's late errors about the sender (https://www.twilio.com/docs/api/errors).
var (
	// senderErrors hold for every country: a messaging service without senders, a full queue, a suspended account.
	senderErrors = []string{"21704", "30001", "30002"}
	// countryErrors come from the carriers of one country: the sender is not registered with them (30024, 30032,
	// 30034), or its US campaign is over its rate (30022) or suspended (30033).
	countryErrors = []string{"30022", "30024", "30032", "30033", "30034"}
)

// smsEnded takes the final status of an SMS that Twilio had accepted. Failures raise one alert an hour for each error.
func (s *service) smsEnded(ctx context.Context, row delivery.Row, delivered bool, code string) error {
	b := s.smsOriginOf(row.Type).budget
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
	return s.alerts.Raise(ctx, alerts.Alert{
		Kind: alerts.SMSFailed, Subject: cause, Occurrence: time.Now().UTC().Format("2006-01-02T15"), EventID: row.EventIDText(), Attempts: row.Attempts,
		Detail: fmt.Sprintf("Twilio accepted %s, and could not deliver it (%s). Table provider_reports lists further ones", row.DedupeKey, cause),
	})
}

// smsReturned records that an SMS which the reconciler found in Twilio's list was not delivered.
func (s *service) smsReturned(ctx context.Context, row delivery.Row, providerID, event string) error {
	if err := s.shared().RecordReturned(ctx, row, providerID, event); err != nil {
		return err
	}
	return s.smsEnded(ctx, row, false, "")
}

// newSMSReconciler makes the reconciler of SMS. done closes its connections.
func (s *service) newSMSReconciler() (r *reconciler.Reconciler, done func()) {
	cfg := s.shared().ReconcilerConfig()
	cfg.Returned = s.smsReturned
	cfg.Channel, cfg.Idempotent = contract.SMS, nil
	if !s.cfg.SendsSMS() || s.cfg.TwilioList == "off" {
		return reconciler.New(cfg), func() {}
	}
	list := reconciler.NewTwilioList(reconciler.TwilioListConfig{
		URL: s.cfg.TwilioMessagesURL(), Authorization: s.cfg.TwilioAuthorization(), UserAgent: "notifyd-" + s.cfg.Instance + ".reconciler",
		Rows: s.store, Bounds: cfg.Bounds, Retention: s.cfg.Retention, Wrap: s.smsOrigins[0].budget.Lookups,
	})
	cfg.Provider = list
	return reconciler.New(cfg), list.Close
}

// twilioCallbacks answers POST /webhooks/twilio.
func (s *service) twilioCallbacks() http.Handler {
	return resendhook.Twilio{
		AuthToken: s.cfg.TwilioAuthToken, URL: s.cfg.TwilioCallbackURL, KeyOf: provider.TwilioCallbackKey, OnFinal: s.smsEnded,
		Store: s.store, Reports: resendhook.Reports{DB: s.pool}, Count: s.metrics, Log: s.log, Timeout: s.cfg.StatementTimeout,
	}
}
