package monolith

import (
	"mailproof/system/contract"
	"mailproof/system/intake/request"
	"mailproof/system/render"
)

// newRequests serves POST /notifications: emails that belong to no order, such as a password reset.
func (s *Service) newRequests(templates *render.Templates) *request.Service {
	return request.New(request.Config{
		Store: s.emails, Templates: templates, NoSMS: "monolithd sends no SMS: use notifyd", Wake: func(contract.MailType) { s.wake() },
		Alerts: s.alerts, Metrics: s.metrics, Log: s.log, Timeout: s.cfg.StatementTimeout, Pool: s.pool,
	})
}

// types are those that the workers claim, in this order. A process without templates claims requests too, because
// nothing else would say why they are not sent.
func (Config) types() []contract.MailType {
	return []contract.MailType{contract.Urgent, contract.TicketConfirmation, contract.Transactional}
}
