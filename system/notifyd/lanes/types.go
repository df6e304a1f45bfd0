package lanes

import (
	"mailproof/system/contract"
	"mailproof/system/notifyd/config"
)

// Types returns the types of all lanes that the settings allow.
func Types(cfg config.Config) []contract.MailType {
	return append([]contract.MailType{contract.TicketConfirmation, contract.Marketing}, OfRequests(cfg)...)
}

// OfRequests returns the lanes beside those of tickets and marketing. They share the tickets' connections
// to Postgres and their publisher, which no attempt holds while it waits for a provider.
// A request needs a template of the shop's own, so a process without those must not take its row.
func OfRequests(cfg config.Config) (types []contract.MailType) {
	if cfg.Templates != "" {
		types = append(types, contract.Urgent, contract.Transactional)
	}
	if cfg.Templates != "" && cfg.SendsSMS() {
		types = append(types, contract.UrgentTextMessage)
	}
	if cfg.SendsSMS() {
		types = append(types, contract.TextMessage)
	}
	return types
}

// Names returns the names of [Types].
func Names(cfg config.Config) (names []string) {
	for _, t := range Types(cfg) {
		names = append(names, t.Lane())
	}
	return names
}
