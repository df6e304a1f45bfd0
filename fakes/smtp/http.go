package smtp

import (
	"net/http"
	"time"

	"mailproof/fakes/internal/control"
)

// Control is the control API and the page as a handler, for a server of the
// caller's own. Options.HTTPAddr makes the fake serve it itself.
func (s *Server) Control() http.Handler { return control.Handler(s.controlAPI()) }

func (s *Server) controlAPI() control.API {
	return control.API{
		Name: "smtp",
		Facts: map[string]string{
			"address": s.Addr(), "mode": string(s.opt.Mode), "key header": s.opt.KeyHeader,
		},
		Engine: s.engine, Holds: s.holds, Ledger: s.ledger, Now: s.Now,
		Stages:  []Stage{StageMail, StageRcpt, StageData, StageBody, StageDot, StageStored, StageReplied},
		Presets: presets(),
		Mail:    s.Mail, MailSize: s.mails.wholeSize,
		Extra:             map[string]http.HandlerFunc{"GET /bounces": control.Strict(s.bounces.ServeHTTP)},
		StalledHandshakes: s.stalledHandshakes,
		Forget: func() {
			s.bounces.Forget()
			s.mails.reset()
			s.files.reset()
		},
		Open: func(open bool) error {
			if open {
				return s.Listen()
			}
			return s.Refuse()
		},
	}
}

// URL of the control API, "" when there is none.
func (s *Server) URL() string { return s.http.URL() }

func presets() []control.Preset {
	return []control.Preset{
		{Name: "lose each email's first 250", Rule: On(StageStored, Drop).First(1).Rule()},
		{Name: "lose half of the 250s", Rule: On(StageStored, Drop).Chance(0.5).Rule()},
		{Name: "451 at RCPT", Rule: On(StageRcpt, Reply).Code(451).To("*").Rule()},
		{Name: "greylist for a minute", Rule: On(StageRcpt, Greylist).For(time.Minute).Rule()},
		{Name: "hold before the store", Rule: On(StageDot, HoldUntilReleased).Times(1).Rule()},
		{Name: "reply 250 and discard", Rule: On(StageDot, Reply).Code(250).Times(1).Rule()},
	}
}
