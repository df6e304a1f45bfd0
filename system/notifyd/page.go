package notifyd

import (
	"context"
	"net/http"

	"mailproof/system/notifyd/lanes"
	"mailproof/system/ops/support"
	"mailproof/system/platform/httpserver"
)

// supportPage makes the page for support and operators. done closes its connections.
func (s *server) supportPage(ctx context.Context) (page func(*httpserver.Server) http.Handler, done func(), err error) {
	pool, err := poolOf(ctx, s.cfg, " page", support.Connections)
	if err != nil {
		return nil, nil, err
	}
	cfg := support.Config{
		Program: "notifyd", ReadToken: s.cfg.SupportToken, Pool: pool, Delivery: s.cfg.Delivery(), Operator: operator(s.tickets),
		Parked: new(s.intake.parked().operator()), Lanes: lanes.Types(s.cfg), Pause: s.lanes.pauseReason, Router: s.accounts.Router, Retention: s.cfg.Retention, Log: s.log,
		Outages: s.outages, Readiness: s.readiness,
	}
	return func(server *httpserver.Server) http.Handler { return support.Handler(server, cfg) }, pool.Close, nil
}
