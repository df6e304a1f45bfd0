package runner

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"mailproof/harness/faults"
	"mailproof/harness/verify/scenariocheck"
)

// Warnings name what the schedule or its file says, and a run does not do. They are no errors, because
// schedules that earlier releases accepted must still run.
func (s Schedule) Warnings() []string {
	all := slices.Clone(s.ignoredFields)
	warn := func(format string, args ...any) { all = append(all, fmt.Sprintf(format, args...)) }
	s = s.withCampaign()
	if s.BehindMarketing && s.Monolith {
		warn("behind_marketing is ignored, because monolithd takes no marketing")
	} else if s.BehindMarketing && s.Marketing < scenariocheck.FloodMails {
		warn("behind_marketing is ignored: its checks need %d marketing emails, and marketing is %d", scenariocheck.FloodMails, s.Marketing)
	}
	if s.Login && s.HTTP() {
		warn("login is ignored, because the variant %s has no SMTP server", s.Variant)
	}
	if s.NoSweeper && s.Monolith {
		warn("no_sweeper is ignored, because monolithd cannot turn its sweeper off")
	}
	if s.DefaultSettings && s.Reconcile.asksProvider() {
		warn("despite default_settings, reconcile shortens the timers of the reconciler")
	}
	for i, f := range s.Faults {
		for _, text := range s.faultWarnings(f, slices.Contains(s.zeroShares, i)) {
			warn("fault %d (%s): %s", i+1, f.Name, text)
		}
	}
	return all
}

func (s Schedule) faultWarnings(f Scheduled, zeroShare bool) (all []string) {
	takesDuration := FaultNeeds(f.Name, faults.NeedsDuration) && !f.AtTicket && !f.Throughout
	takesShare := FaultNeeds(f.Name, faults.NeedsShare) && !f.AtTicket
	if f.Lasts > 0 && !takesDuration {
		all = append(all, "lasts is ignored, because this fault takes no duration")
	}
	if f.Lasts == 0 && takesDuration && !s.lastsAsTheCampaign(f) && !s.lastsUntilDelivered(f) {
		all = append(all, "lasts is missing, so it ends at once")
	}
	if f.OfBacklog && f.Progress == 0 {
		all = append(all, "of_backlog is ignored, because progress is missing")
	}
	if len(f.AimedAt) > 0 && f.AtTicket {
		all = append(all, "aimed_at is ignored, because at_ticket hits whichever ticket is sent next")
	}
	if zeroShare && takesShare {
		all = append(all, "share is 0, which means every email, as a missing share does; to affect no email, remove the fault")
	}
	hasShare := f.Share > 0 || zeroShare
	if hasShare && !takesShare {
		all = append(all, "share is ignored, because this fault takes none")
	}
	for _, prefixes := range scheduledKind(f.Name).Prefixes {
		if !slices.ContainsFunc(prefixes, s.hasRecipientWith) {
			all = append(all, "it will lack its effect, because no listed customer's address or number begins with "+strings.Join(prefixes, " or "))
		}
	}
	if needed := scheduledKind(f.Name).Settings; s.DefaultSettings && len(needed) > 0 {
		all = append(all, "despite default_settings, it sets "+strings.Join(slices.Sorted(maps.Keys(needed)), ", "))
	}
	return all
}
