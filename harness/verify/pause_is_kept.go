package verify

import (
	"slices"
	"time"

	"mailproof/harness/evidence"
)

var pauseIsKept = Check{
	Name:      "pause-is-kept",
	Statement: "After a provider has given messages up because of the account, or a backup has rejected the login, each sender only probes it at the stated interval. A probe comes at most 2 s late. Neither is checked beside a fault of a process, of the infrastructure or of that provider.",
	IfEmpty:   EmptyPasses,
	namedOnly: true,
	Run: func(e *Evidence, r *Report) {
		for i := range e.faults {
			f := &e.faults[i]
			pause := f.Pause
			if pause.ProbeGap == 0 || isPauseDisturbed(e.faults, e.delays, f) {
				continue
			}
			r.Looked(1)
			began := attemptsInPause(e.Attempts, f)
			lasts := time.Duration(pause.To - pause.From)
			if probes := max(1, len(e.processes.senders)) * int(1+lasts/pause.ProbeGap); len(began) > probes {
				r.Slowed(between(f.Start, pause.To), "", "%d attempts began in %s of the pause after %s, in which at most %d probes were due",
					len(began), lasts.Round(time.Millisecond), f.Name, probes)
			}
			if lull := pause.ProbeGap + reactionTime; endOfLull(began, pause.From, lull) < pause.To {
				r.Missed(pause.From, pause.To, "", "no probe came for %s after %s, and one is due every %s", lull, f.Name, pause.ProbeGap)
			}
		}
	},
}

// isPauseDisturbed reports another fault that can hide the pause from a sender, keep the probes from it, or send emails to
// a paused backup.
func isPauseDisturbed(faults faultLog, delays *delayCauses, f *evidence.Fault) bool {
	breaksProvider := func(other *evidence.Fault) bool {
		isRelevant := slices.ContainsFunc(f.Servers, other.Breaks) || (f.Breaks(evidence.BackupProvider) && other.Breaks(serverMail))
		return other != f && isRelevant && overlaps(f.Start-maxAvoidance, f.Pause.To)(other)
	}
	return faults.installed(breaksProvider) != nil || delays.brokenBetween(&Mail{}, f.Start, f.Pause.To, serverDatabase, serverBroker, serverTopic)
}

// attemptsInPause returns when the attempts at the fault's server began, in order.
func attemptsInPause(attempts []evidence.Attempt, f *evidence.Fault) (began []int64) {
	for i := range attempts {
		if a := &attempts[i]; f.Breaks(serverOf(a)) && a.From >= f.Pause.From && a.From <= f.Pause.To {
			began = append(began, a.From)
		}
	}
	slices.Sort(began)
	return began
}

func serverOf(a *evidence.Attempt) evidence.Server {
	switch {
	case a.Backup:
		return evidence.BackupProvider
	case isSMS(a):
		return evidence.SMSProvider
	}
	return serverMail
}
