package notifyd

import (
	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/dispatch/worker"
	"mailproof/system/intake/bridge"
	"mailproof/system/intake/request"
	"mailproof/system/notifyd/lanes"
	"mailproof/system/provider"
)

// requestLanes are the lanes beside those of tickets and marketing. They share the tickets' connections
// to Postgres and their publisher, which no attempt holds while it waits for a provider.
// A request needs a template of the shop's own, so a process without those must not take its row.
func (s *service) requestLanes() (types []contract.MailType) {
	if s.cfg.Templates != "" {
		types = append(types, contract.Urgent, contract.Transactional)
	}
	if s.cfg.Templates != "" && s.cfg.SendsSMS() {
		types = append(types, contract.UrgentTextMessage)
	}
	if s.cfg.SendsSMS() {
		types = append(types, contract.TextMessage)
	}
	return types
}

func (s *service) laneTypes() []contract.MailType {
	return append([]contract.MailType{contract.TicketConfirmation, contract.Marketing}, s.requestLanes()...)
}

func (s *service) laneNames() (names []string) {
	for _, t := range s.laneTypes() {
		names = append(names, t.Lane())
	}
	return names
}

// addRequestLanes adds lanes that are like that of the tickets.
func (s *service) addRequestLanes(like laneSpec) error {
	for _, t := range s.requestLanes() {
		like.Size = lanes.SizeOf(s.cfg, t)
		if err := s.addLane(like); err != nil {
			return err
		}
	}
	return nil
}

// senderOf makes the sender of a lane, and returns the account whose budget it uses.
func (s *service) senderOf(t contract.MailType, connections int) (provider.EmailSender, *worker.Account, error) {
	if t.Channel() == contract.SMS {
		return s.smsSender(t, connections)
	}
	sender, err := newSender(s.cfg, t, connections)
	return sender, s.account, err
}

// configureRequests returns the settings of the intake, without its database.
func (s *service) configureRequests() request.Config {
	cfg := request.Config{
		Templates: s.templates, Alerts: s.alerts, Metrics: s.metrics, Log: s.log, Timeout: s.cfg.StatementTimeout,
		Wake: s.wakes.wake,
	}
	if !s.cfg.SendsSMS() {
		cfg.NoSMS = bridge.NoSMS
	}
	return cfg
}

func newRequests(cfg request.Config, pool *pgxpool.Pool, store *delivery.Store) *request.Service {
	cfg.Store = store
	cfg.Pool = pool
	return request.New(cfg)
}
