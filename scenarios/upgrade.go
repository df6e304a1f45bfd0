package scenarios

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"mailproof/fakes/resendapi"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/targets"
)

// The beginnings of the addresses that put emails into each state.
const (
	staysSending = "sending"
	staysFailed  = "failed"
	endsUnknown  = "unknown"
	endsDead     = "dead"
)

// upgrade starts the services of an earlier release, two processes of each, and waits until they have emails in every
// state. Those of the last release are then replaced one at a time, and rolled back once. Those of an older release are
// all stopped before today's start. Either way, an old mail service is killed, so today's must finish its claims.
func upgrade() runner.Scenario {
	s := runner.Scenario{
		Name:        "upgrade",
		Title:       "the services of an earlier release are replaced, with emails in every state",
		Setup:       upgradeSetup,
		Unavailable: func(ctx context.Context, v runner.Variant) error { return targets.CheckRelease(ctx, v.Release) },
		Expect:      60 * time.Second,
		Cost:        1, // a variant runs four processes and restarts them, so two variants can overload two cores
	}
	for _, release := range targets.Releases() {
		for _, v := range []runner.Variant{runner.AtLeastOnce(), runner.AtMostOnce(), runner.IdempotentHTTP()} {
			v.Release = release
			s.Variants = append(s.Variants, v)
		}
	}
	return s
}

func upgradeFaultNames(release string) []string {
	if release != targets.LastRelease() {
		return []string{faultEveryState, faultAllReplaced, faultOldDeadLetter}
	}
	return []string{
		faultEveryState, faultMigrated, "notifyd-replaced", "bookingd-replaced", faultKilledAndReplaced, "last-bookingd-replaced",
		faultOldDeadLetter, "notifyd-rolled-back", "bookingd-rolled-back",
	}
}

func upgradeSetup(v runner.Variant, _ uint64) runner.Setup {
	s := inTurnSetup(upgradeFaultNames(v.Release)...)
	s.Checks = append(runner.EveryEmail(), "faults-under-load", "readiness-follows-outage", "expiry-is-honoured", "cancel-is-honoured")
	s.System.MailServices, s.System.BookingServices = 2, 2
	// Sessions are held until the process is killed.
	s.System.SendDeadline, s.System.Lease, s.System.SweepGrace = 6*time.Second, 13*time.Second, 30*time.Second
	s.System.DLQSyncEvery = time.Second
	s.Load.PerSecond = 15
	s.Adjust = func(p *runner.Plan, r *rand.Rand) {
		withoutOldDefects(p.Baseline, r)
		withoutOldDefects(p.DuringFaults, r)
		inEveryState(p)
	}
	s.Faults = func(env *runner.Env) []faults.Fault {
		if env.Parts.Admin == nil {
			return impossibleFaults(env, s.FaultNames, "the target has no earlier release")
		}
		return append([]faults.Fault{everyState(env.Mail, env.Variant.HTTP)}, env.InTurn(upgradeSteps(env)...)...)
	}
	return s
}

// withoutOldDefects replaces the customers who would meet a known defect of the first release: that
// says nothing about an upgrade.
func withoutOldDefects(bookings []runner.Booking, r *rand.Rand) {
	for i := range bookings {
		for targets.MeetsOldDefect(bookings[i].ID) {
			bookings[i].ID = runner.DrawUUID(r)
		}
	}
}

// inEveryState gives some customers the addresses that [everyState] is about. The first one's
// email becomes DEAD. The other kinds recur, so that each step of the upgrade meets them.
func inEveryState(p *runner.Plan) {
	for i := range p.DuringFaults {
		b, kind := &p.DuringFaults[i], ""
		switch {
		case i == 0:
			kind = endsDead
		case i%50 == 1:
			kind = endsUnknown
		case i%10 == 2:
			kind = staysSending
		case i%10 == 3:
			kind = staysFailed
		case i%20 == 4:
			kind, b.Then = staysFailed, []runner.Step{{After: runner.Duration(time.Second), Do: runner.Cancel}}
		default:
			continue
		}
		b.Recipient = fmt.Sprintf("%s%04d@customers.test", kind, i+1)
	}
}

const faultEveryState = "emails-in-every-state"

func everyState(server faults.MailServer, overHTTP bool) *faults.MailRules {
	envelope, whole, temporary, permanent := smtp.StageRcpt, smtp.StageDot, 451, 550
	if overHTTP {
		envelope, whole, temporary, permanent = resendapi.StageRequest, resendapi.StageRequest, 409, 422
	}
	rules := &faults.MailRules{Title: faultEveryState, Server: server}
	add := func(kind string, nth script.Range, a script.Action) {
		rules.Only = append(rules.Only, kind+"*")
		rules.Rules = append(rules.Rules, script.Rule{ID: kind, Match: script.Match{Recipient: kind + "*", Nth: nth}, Action: a})
	}
	add(staysSending, script.Range{}, script.Action{Kind: script.Delay, Stage: whole, For: runner.Duration(700 * time.Millisecond)})
	add(staysFailed, script.First(2), script.Action{Kind: script.Reply, Stage: envelope, Code: temporary})
	add(endsUnknown, script.Range{}, script.Action{Kind: script.Drop, Stage: smtp.StageStored})
	add(endsDead, script.Nth(1), script.Action{Kind: script.Reply, Stage: envelope, Code: permanent})
	return rules
}
