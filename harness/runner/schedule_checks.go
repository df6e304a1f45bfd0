package runner

import (
	"fmt"
	"slices"
	"time"

	"mailproof/harness/faults"
	"mailproof/harness/verify"
	"mailproof/harness/verify/scenariocheck"
	"mailproof/internal/spelling"
)

// FailoverChecks names the checks of when an email goes to the backup.
func FailoverChecks() []string { return []string{"backup-takes-over", "backup-has-a-reason"} }

// checks names everything that must hold in a run of the schedule.
func (s Schedule) checks() []string {
	all := EveryEmail()
	shortTimersBesideCampaign := s.WholeCampaign && !s.DefaultSettings
	if shortTimersBesideCampaign || s.slowsMarketing() || s.Faults.has(faults.PausedName) {
		all = EveryEmailWithEarlySweeper()
	}
	all = append(all, "cancel-is-honoured", "cancel-is-prompt")
	addIf := func(applies bool, names ...string) {
		for _, name := range names {
			if applies && !slices.Contains(all, name) {
				all = append(all, name)
			}
		}
	}
	addIf(s.slowsMarketing() && s.Marketing < scenariocheck.FloodMails, scenariocheck.RateIsLimited)
	addIf(s.Faults.Needs(faults.NeedsDesk), "commands-are-true")
	addIf(s.isStopped(), "stop-is-honoured")
	for _, f := range s.Faults {
		k := scheduledKind(f.Name)
		addIf(k.Check != "", k.Check)
		addIf(k.MaxDelay > 0, "delay-is-bounded")
	}
	addIf(s.Faults.Needs(faults.NeedsBackup), FailoverChecks()...)
	addIf(s.Reconcile.asksProvider() && s.HTTP(), scenariocheck.BouncesAreReported)
	addIf(s.Reconcile.asksProvider(), scenariocheck.ReportsAreRecorded)
	addIf(s.needsOwnTemplates(), "delay-is-honoured", "urgent-goes-first", "channels-are-independent")
	addIf(s.needsOwnTemplates(), "cancel-beats-schedule")
	addIf(s.usesSQL(s.Monolith), "transactions-are-kept", "commit-is-prompt")
	addIf(s.hasExpiringNotification(), "expiry-is-honoured")
	addIf(s.keepsFloodWaiting(), "flood-is-accepted", "backlog-present", scenariocheck.FaultsMeetFlood, scenariocheck.UntouchedStayFast, scenariocheck.TicketsGoFirst)
	// An open-ended load may end before the first customer whose cancellation overtakes.
	addIf(s.openEnded() && s.Generated.Overtake > 0, scenariocheck.CancellationsOvertake)
	addIf(s.WholeCampaign && s.deliversEverything(), "campaign-delivered")
	addIf(s.p95Limit() != 0, scenariocheck.AllTicketsFast)
	addIf(s.Reconcile.readsPostfixLog(), scenariocheck.NothingStaysUnknown)
	// A retry may come before the reader has seen the first copy, unless the default timers give the reader time.
	// The variant at-least-once never had this check, and its saved schedules are judged as before.
	readerHasTime := s.Variant == DefaultPolicies().Name() && s.DefaultSettings
	promisesOneCopy := s.Variant == AtMostOnce().Name() || readerHasTime
	addIf(s.Reconcile.readsPostfixLog() && promisesOneCopy && s.deliversEverything(), scenariocheck.ExactlyOnce)
	if s.p95Limit() > scenariocheck.TicketP95Limit { // these checks would overrule it
		ofFiveSeconds := []string{"on-time", "untouched-on-time", "commit-is-prompt", scenariocheck.UntouchedStayFast, scenariocheck.OthersStayFast}
		all = slices.DeleteFunc(all, func(name string) bool { return slices.Contains(ofFiveSeconds, name) })
	}
	addIf(true, s.Checks...)
	return all
}

func (s Schedule) checksProblem() error {
	known := verify.Names()
	for _, c := range scenariocheck.All() {
		known = append(known, c.Name)
	}
	for _, name := range s.Checks {
		if !slices.Contains(known, name) {
			return fmt.Errorf("checks: no check has the id %q%s (see docs/reference/checks.md)", name, spelling.Suggest(name, slices.Values(known)))
		}
	}
	return nil
}

// p95Limit is [Schedule.P95Limit] or its default; 0 means none.
func (s Schedule) p95Limit() time.Duration {
	if s.P95Limit == 0 && s.WholeCampaign {
		return scenariocheck.TicketP95Limit
	}
	return s.P95Limit.D()
}

// deliversEverything reports that the schedule has only tickets, marketing, kills, lost replies and aimed faults, and all attempts.
// On monolithd it may also have reminders, and notifications that do not expire.
// Anything else can make an email DEAD or EXPIRED, which the other checks judge.
func (s Schedule) deliversEverything() bool {
	mayStopEmails := func(f Scheduled) bool {
		return !f.AtTicket && f.Name != faults.ReplyLostName && !slices.Contains(FloodKills(), f.Name)
	}
	mayLoseOwn := s.HasOwnMessages() && (!s.Monolith || s.hasExpiringNotification())
	return !slices.ContainsFunc(s.Faults, mayStopEmails) && !mayLoseOwn && s.SMSEvery == 0 && !s.hasFewAttempts()
}
