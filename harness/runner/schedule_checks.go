package scenarios

import (
	"slices"
	"time"

	"mailproof/harness/faults"
)

// The checks that a schedule can get from the [CheckTable].
const (
	allTicketsFast        = "all-tickets-fast"
	bouncesAreReported    = "bounces-are-told"
	cancellationsOvertake = "cancellations-overtake"
	exactlyOnce           = "exactly-once"
	faultsMeetFlood       = "faults-meet-flood"
	nothingStaysUnknown   = "nothing-stays-unknown"
	othersStayFast        = "others-stay-fast"
	rateIsLimited         = "rate-is-limited"
	reportsAreRecorded    = "reports-are-recorded"
	ticketsGoFirst        = "tickets-go-first"
	untouchedStayFast     = "untouched-stay-fast"
)

// ac6 is the bound on the tickets' p95.
const ac6 = 5 * time.Second

// checks names everything that must hold in a run of the schedule.
func (s Schedule) checks() []string {
	all := everyEmail()
	shortTimersBesideCampaign := s.WholeCampaign && !s.DefaultSettings
	if shortTimersBesideCampaign || s.slowsMarketing() {
		all = withEarlySweeper()
	}
	all = append(all, "cancel-is-honoured", "cancel-is-prompt")
	addIf := func(applies bool, names ...string) {
		for _, name := range names {
			if applies && !slices.Contains(all, name) {
				all = append(all, name)
			}
		}
	}
	addIf(s.slowsMarketing() && s.Marketing < floodMails, rateIsLimited)
	addIf(s.Needs(faults.NeedsDesk), "commands-are-true")
	addIf(s.Marketing > 0 && !s.WholeCampaign, "stop-is-honoured")
	for _, f := range s.Faults {
		check := scheduledKind(f.Name).Check
		addIf(check != "", check)
	}
	addIf(s.asksProvider() && s.HTTP(), bouncesAreReported)
	addIf(s.asksProvider(), reportsAreRecorded)
	addIf(s.needsOwnTemplates(), "delay-is-honoured", "urgent-goes-first", "channels-are-independent")
	addIf(s.needsOwnTemplates(), "cancel-beats-schedule")
	addIf(s.hasExpiringNotification(), "expiry-is-honoured")
	addIf(s.keepsFloodWaiting(), "flood-is-accepted", "backlog-present", faultsMeetFlood, untouchedStayFast, ticketsGoFirst)
	// An open-ended load may end before the first customer whose cancellation overtakes.
	addIf(s.openEnded() && s.generated.Overtake > 0, cancellationsOvertake)
	addIf(s.WholeCampaign && s.deliversEverything(), "campaign-delivered")
	addIf(s.p95Limit() != 0, allTicketsFast)
	addIf(s.readsPostfixLog(), nothingStaysUnknown)
	// A retry may come before the reader has seen the first copy, unless the default timers give the reader time.
	// The variant at-least-once never had this check, and its saved schedules are judged as before.
	readerHasTime := s.Variant == defaultPolicies().Name() && s.DefaultSettings
	promisesOneCopy := s.Variant == atMostOnce().Name() || readerHasTime
	addIf(s.readsPostfixLog() && promisesOneCopy && s.deliversEverything(), exactlyOnce)
	if s.p95Limit() > ac6 { // these checks would overrule it
		ofFiveSeconds := []string{"on-time", "untouched-on-time", untouchedStayFast, othersStayFast}
		all = slices.DeleteFunc(all, func(name string) bool { return slices.Contains(ofFiveSeconds, name) })
	}
	return all
}

// p95Limit is [Schedule.P95Limit] or its default; 0 means none.
func (s Schedule) p95Limit() time.Duration {
	if s.P95Limit == 0 && s.WholeCampaign {
		return ac6
	}
	return s.P95Limit.D()
}

// deliversEverything reports that the schedule has only tickets, marketing, kills, lost replies and aimed faults, and all attempts.
// Anything else can make an email DEAD or EXPIRED, which the other checks judge.
func (s Schedule) deliversEverything() bool {
	mayStopEmails := func(f Scheduled) bool {
		return !f.AtTicket && f.Name != faultReplyLost && !slices.Contains(floodKills(), f.Name)
	}
	return !slices.ContainsFunc(s.Faults, mayStopEmails) && !s.HasOwnMessages() && !s.hasFewAttempts()
}
