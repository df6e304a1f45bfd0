package faults

import (
	"context"
	"time"

	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
)

// eachBroken breaks every kind of step once. It first cuts and refuses the connections to RabbitMQ, because
// most of its steps are only used to open one.
func eachBroken(server evidence.Server, answers bool) maker {
	return func(s Site, p Params) Outage {
		return Outage{Target: "connections to " + string(server), Inject: func(ctx context.Context) (Witness, error) {
			proxy := s.Proxies.Postgres
			if server == evidence.RabbitMQ {
				proxy = s.Proxies.RabbitMQ
			}
			end := proxy.BreakEach(answers)
			if server == evidence.RabbitMQ {
				proxy.Refuse(true)
				proxy.Reset()
				sleep.For(ctx, min(p.Lasts, time.Second))
				proxy.Refuse(false)
			}
			err := For(p.Lasts)(ctx)
			return counted(end(), "different steps were broken"), err
		}}
	}
}
