package scenarios

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

const (
	// The lanes of two mail services begin below burstConnections, and grow beyond it: the limit lets
	// 40 emails a second through.
	burstConnections, burstServiceTime = 20, 500 * time.Millisecond
	burstTickets, burstPerSecond       = 800, 100
	burstCodes                         = 16
)

// connectionBurst lets the ticket lanes grow into the mail server's connection limit, while a login code
// is requested each second. OverLimit is a value of the fake's option of that name.
func connectionBurst(overLimit, what string) runner.Scenario {
	return runner.Scenario{
		Name:     limitsName + "-" + overLimit,
		Title:    fmt.Sprintf("a burst of tickets and some login codes meet a mail server that serves %d connections, and %s", burstConnections, what),
		Proves:   []string{"AC6", "OB-10"},
		Variants: []runner.Variant{runner.AtLeastOnce()},
		Setup:    func(runner.Variant, uint64) runner.Setup { return connectionBurstSetup(overLimit) },
		Expect:   45 * time.Second,
	}
}

func connectionBurstSetup(overLimit string) runner.Setup {
	s := runner.Setup{
		Minimums: evidence.Minimums{Confirmed: burstTickets, Faults: 1},
		Checks:   append(runner.EveryEmail(), scenariocheck.LimitCostsNothing, scenariocheck.UrgentUnderLimit),
		System:   runner.NotifydDefaults(),
		Load:     runner.Load{Baseline: 5, Bookings: burstTickets, PerSecond: burstPerSecond},
		Adjust: func(p *runner.Plan, _ *rand.Rand) {
			for i := 1; i <= burstCodes; i++ {
				key := fmt.Sprintf("code-%d", i)
				p.Notifications = append(p.Notifications, runner.Notification{Key: key, To: key + "@customers.test", At: runner.Duration(time.Duration(i) * time.Second), Urgent: true})
			}
		},
		FaultNames:         []string{faults.ProviderConnections},
		FaultsUntilSettled: true,
		Faults: func(env *runner.Env) []faults.Fault {
			return []faults.Fault{permanentLimit{faults.ProviderLimit(faults.ProviderConnections, env.Mail)}}
		},
		Quiesce: 4 * time.Minute,
	}
	s.System.MailServices, s.System.OwnTemplates = 2, true
	s.System.Connections, s.System.OverLimit, s.System.ServiceTime = burstConnections, overLimit, burstServiceTime
	return s
}

// permanentLimit only witnesses the limit with which the mail server was started.
type permanentLimit struct{ faults.Fault }

func (permanentLimit) Inject(context.Context) error { return nil }
func (permanentLimit) Remove(context.Context) error { return nil }
