package monolith

import (
	"mailproof/system/contract"
	"mailproof/system/intake/request"
	"mailproof/system/mail"
	"mailproof/system/outcome/resendhook"
)

// newRequests serves POST /notifications: emails that belong to no order, such as a password reset.
func (s *Service) newRequests(templates *mail.Templates) *request.Service {
	return request.New(request.Config{
		Store: s.emails, Templates: templates, NoSMS: "monolithd sends no SMS: use notifyd", Wake: func(contract.MailType) { s.wake() },
		Reports: resendhook.Reports{DB: s.pool},
		Alerts:  s.alerts, Metrics: s.metrics, Log: s.log, Timeout: s.cfg.StatementTimeout, Holds: s.pool,
	})
}

// types are those that the workers claim, in this order. A request needs a template of the shop's
// own. Without any, each claim saves two statements.
func (c Config) types() []contract.MailType {
	if c.Templates == "" {
		return []contract.MailType{contract.TicketConfirmation}
	}
	return []contract.MailType{contract.Urgent, contract.TicketConfirmation, contract.Transactional}
}
