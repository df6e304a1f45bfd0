package faults

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"mailproof/harness/faults/proxy"
	"mailproof/internal/sleep"
)

// AnswerLost loses answers of server to work that it has done. If too few answers come within wait,
// the fault has no witness.
func AnswerLost(title, server string, p *proxy.Proxy, order proxy.Order, wait time.Duration) Outage {
	return Outage{
		Title: title, Target: "answers of " + server,
		Inject: func(ctx context.Context) (Witness, error) {
			ctx, cancel := context.WithTimeout(ctx, wait)
			defer cancel()
			loss := p.LoseAnswers(order)
			defer p.Cancel(loss)
			if err := loss.Await(ctx); err != nil {
				return Witness{}, unlessTimeout(err)
			}
			n, tags := loss.Lost()
			return Witness{
				Text: fmt.Sprintf("%d times the server had done the work and responded to %s; the connection was cut before the client read it",
					n, strings.Join(slices.Sorted(maps.Keys(tags)), ", ")),
				Count: n,
			}, nil
		},
	}
}

// ConnectionsReset cuts every connection of the system to server, rounds times with a
// pause between.
func ConnectionsReset(server string, p *proxy.Proxy, rounds int, pause time.Duration) Outage {
	return Outage{
		Title: strings.ToLower(server) + "-connections-reset", Target: "connections to " + server,
		Inject: func(ctx context.Context) (Witness, error) {
			n := 0
			for range rounds {
				n += p.Reset()
				if !sleep.For(ctx, pause) {
					return Witness{}, ctx.Err()
				}
			}
			if n == 0 {
				return Witness{}, nil
			}
			return Witness{Text: fmt.Sprintf("%d connections were cut in %d rounds", n, rounds), Count: n}, nil
		},
	}
}

// Stalled lets nothing through between the system and server, in either direction, for lasts.
// With cut, the connections then end, and what waited is lost.
func Stalled(server string, p *proxy.Proxy, lasts time.Duration, cut bool) Outage {
	return stalledBy(func() { p.Stall(true) }, server, p, lasts, cut)
}

// slowed delays each answer of server for lasts. No connection ends.
func slowed(server string, p *proxy.Proxy, lasts, delay time.Duration) Outage {
	return Outage{Target: "connections to " + server, Inject: func(ctx context.Context) (Witness, error) {
		slowness := p.Slow(delay)
		defer slowness.End()
		err := For(lasts)(ctx)
		return counted(slowness.Delayed(), fmt.Sprintf("responses of %s came %.1f s late", server, delay.Seconds())), err
	}}
}

func postgresRefuses(s Site, p Params) Outage {
	return Outage{Target: "connections to Postgres", Inject: func(ctx context.Context) (Witness, error) {
		s.Proxies.Postgres.Refuse(true)
		defer s.Proxies.Postgres.Refuse(false)
		return counted(s.Proxies.Postgres.Reset(), "connections were cut"), For(p.Lasts)(ctx)
	}}
}

// mailDatabaseStalls leaves the booking service working, so events reach a mail service that cannot store them.
func mailDatabaseStalls(s Site, p Params) Outage {
	postgres := s.Proxies.Postgres
	return stalledBy(func() { postgres.StallDatabase(mailDatabase) }, "Postgres of the mail service", postgres, p.Lasts, false)
}

func stalledBy(stall func(), server string, p *proxy.Proxy, lasts time.Duration, cut bool) Outage {
	return Outage{
		Title: strings.ToLower(server) + "-stalled", Target: "connections to " + server,
		Cleanup: func(context.Context) error { p.Stall(false); return nil },
		Inject: func(ctx context.Context) (Witness, error) {
			before := p.Stalled()
			stall()
			ok := sleep.For(ctx, lasts)
			n := p.Stalled() - before
			if cut {
				p.Reset()
			}
			p.Stall(false)
			if !ok {
				return Witness{}, ctx.Err()
			}
			if n == 0 {
				return Witness{}, nil
			}
			return Witness{Text: fmt.Sprintf("%d messages between the system and %s waited, for up to %.1f s", n, server, lasts.Seconds()), Count: n}, nil
		},
	}
}
