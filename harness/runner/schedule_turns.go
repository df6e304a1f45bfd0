package runner

import (
	"context"
	"errors"
	"fmt"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/infra"
	"mailproof/harness/verify/scenariocheck"
)

const (
	recoveryPoll = 100 * time.Millisecond
	// turnWait is how long a fault in turn waits for a session or an answer. The load goes on, so one must come.
	turnWait = time.Minute
	// turnEvery: of the answers that fit, such a fault loses one in so many.
	turnEvery = 3
	// deliveredWithoutLeader emails end the loss of a queue's leader. That is more than the
	// workers can have prefetched.
	deliveredWithoutLeader = 100
	// MaxNodeLoss ends the loss of RabbitMQ's nodes in any case. A new AMQP channel was seen to wait 70 s for a silent leader.
	MaxNodeLoss = 90 * time.Second
)

func (s Schedule) turnsProblem() error {
	if s.InTurn && !s.openEnded() {
		return errors.New(`in_turn needs customers who come until the faults have ended: give them a per_second and no count`)
	}
	for i, f := range s.Faults {
		if s.InTurn && (f.While != "" || f.Progress > 0) {
			return fmt.Errorf("fault %d (%s): with in_turn, it begins after the fault before it, so it takes no while or progress", i+1, f.Name)
		}
	}
	return nil
}

// inTurn lets the outages that build returns begin as [Schedule.InTurn] says.
func (l FaultList) inTurn(env *Env, build func(int, Scheduled) faults.Outage) []faults.Fault {
	var outages []faults.Outage
	for i, f := range l {
		if f.lastsThroughout() {
			continue
		}
		o := build(i, f)
		o.Prepare = prepared(o.Prepare, func(ctx context.Context, start time.Time) error {
			return waitFor(ctx, time.Until(start.Add(f.After.D())))
		})
		outages = append(outages, env.States.atState(o, i+1, f))
	}
	return env.InTurn(outages...)
}

// InTurn injects one outage after the other, each when the system has recovered.
func (env *Env) InTurn(outages ...faults.Outage) []faults.Fault {
	return faults.Sequence(evidence.Now, env.AwaitRecovery, outages...)
}

// AwaitRecovery waits until every process is ready and an email has been delivered since the call, at most
// [scenariocheck.RecoveryBound]. The check recovers-without-restart finds a system that does not recover.
func (env *Env) AwaitRecovery(ctx context.Context) error {
	before := env.Stored()
	end := time.Now().Add(scenariocheck.RecoveryBound)
	return infra.Until(ctx, recoveryPoll, func() (bool, error) {
		isReady := env.Unready == nil || len(env.Unready()) == 0
		recovered := isReady && env.Stored() > before
		return recovered || time.Now().After(end), nil
	})
}

// lastsUntilDelivered reports the loss of a queue's leader that ends with [Env.awaitDeliveries].
func (s Schedule) lastsUntilDelivered(f Scheduled) bool {
	takesLeader := f.Name == faults.LeaderKilledName || f.Name == faults.LeaderCutOffName
	return s.InTurn && takesLeader && f.Lasts == 0
}

// awaitDeliveries returns when the system has delivered deliveredWithoutLeader more emails,
// or after MaxNodeLoss: whether it has is evaluated from the evidence.
func (env *Env) awaitDeliveries(ctx context.Context) error {
	before := env.Stored()
	end := time.Now().Add(MaxNodeLoss)
	return infra.Until(ctx, recoveryPoll, func() (bool, error) {
		return env.Stored() >= before+deliveredWithoutLeader || time.Now().After(end), nil
	})
}

// actsOnServerItself reports a fault that stops or changes a server, and uses no proxy. In turn it gets none, so that
// the system recovers from what the server does, and not from what a proxy makes of it.
func actsOnServerItself(k faults.Kind) bool {
	return k.Needs&(faults.NeedsServers|faults.NeedsRabbitMQ) != 0 || k.Effect == evidence.Changed
}
