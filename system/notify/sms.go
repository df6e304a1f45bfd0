package notify

import (
	"net/http"

	"mailproof/system/contract"
	"mailproof/system/internal/budget"
	"mailproof/system/mail"
	"mailproof/system/notify/reconciler"
	"mailproof/system/notify/webhook"
)

// smsSender makes the sender of one lane of SMS.
func (s *service) smsSender(lane string, connections int) (mail.EmailSender, error) {
	return mail.NewTwilioSender(s.cfg.TwilioSettings, connectionNames(s.cfg, lane, connections), s.cfg.SendDeadline)
}

func (s *service) newSMSBudget() *budget.Budget {
	return budget.New(budget.Config{
		Limits: budget.Limits{Rate: s.cfg.TwilioRate}, SMS: true,
		Account: "twilio " + s.cfg.TwilioAccountSID, Store: budget.Postgres{Pool: s.pool}, Log: s.log,
	})
}

// newSMSReconciler makes the reconciler of SMS. done closes its connections.
func (s *service) newSMSReconciler() (r *reconciler.Reconciler, done func()) {
	cfg := s.reconcilerConfig()
	cfg.Channel, cfg.Idempotent = contract.SMS, nil
	if !s.cfg.SendsSMS() || s.cfg.TwilioList == "off" {
		return reconciler.New(cfg), func() {}
	}
	list := reconciler.NewTwilioList(reconciler.TwilioListConfig{
		URL: s.cfg.TwilioMessagesURL(), Authorization: s.cfg.TwilioAuthorization(), UserAgent: "notifyd-" + s.cfg.Instance + ".reconciler",
		Rows: s.store, Bounds: cfg.Bounds, Retention: s.cfg.Retention, Wrap: s.smsBudget.Lookups,
	})
	cfg.Provider = list
	return reconciler.New(cfg), list.Close
}

// twilioCallbacks answers POST /webhooks/twilio.
func (s *service) twilioCallbacks() http.Handler {
	return webhook.Twilio{
		AuthToken: s.cfg.TwilioAuthToken, URL: s.cfg.TwilioCallbackURL, KeyOf: mail.TwilioCallbackKey,
		Store: s.store, Reports: webhook.Reports{DB: s.pool}, Count: s.metrics, Log: s.log, Timeout: s.cfg.StatementTimeout,
	}
}
