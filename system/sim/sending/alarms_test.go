package sending

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"mailproof/system/delivery/alerts"
)

// checkAlarms finds a gauge or an alert that calls a provider failed, although that would have accepted new emails all
// the time until then.
func (j *judgement) checkAlarms() {
	for g, spans := range j.failedGauges {
		for _, failed := range spans {
			j.checkAlarm("a gauge", failed.from, g.server, extent{time: j.wrongFor(g.server, failed)})
		}
	}
	for a, at := range j.alerts {
		what := "the alert " + a.kind
		repeats := extent{count: j.alertsLike(a, span{at - incidentGap, at})}
		switch alerts.Kind(a.kind) {
		case alerts.ProviderFailover:
			if !j.wasForced(backup, span{0, at}) {
				j.checkAlarm(what, at, primary, repeats)
			}
		case alerts.BackupFailed:
			if !j.backupHasRejected(at) {
				j.checkAlarm(what, at, backup, repeats)
			}
		case alerts.MailServerUnavailable: // it names no provider
			if j.acceptsNewEmails(backup, at) {
				j.checkAlarm(what, at, primary, repeats)
			}
		}
	}
}

// wrongFor is how long a server went on accepting new emails while a gauge called it failed.
func (j *judgement) wrongFor(server int, failed span) (wrong time.Duration) {
	for failed.from+wrong+checkEvery <= failed.to && j.acceptsNewEmails(server, failed.from+wrong+checkEvery) {
		wrong += checkEvery
	}
	return wrong
}

// alertsLike counts the alerts with the same kind and subject.
func (j *judgement) alertsLike(a alert, during span) (n int) {
	for other, at := range j.alerts {
		if other.kind == a.kind && other.subject == a.subject && during.overlaps(instant(at)) {
			n++
		}
	}
	return n
}

func (j *judgement) checkAlarm(what string, at time.Duration, server int, reaches extent) {
	j.applied[truthful]++
	if j.acceptsNewEmails(server, at) {
		v := violation{property: truthful, symptom: falseAlarm, span: instant(at), server: server, extent: reaches}
		j.add(v, "%s calls the %s failed at %s, although it accepts new emails", what, providerNames[server], at)
	}
}

// backupHasRejected reports a permanent rejection of an email, which rightly raises backup-failed.
func (j *judgement) backupHasRejected(until time.Duration) bool {
	return slices.ContainsFunc(j.servers[backup].attempts, func(a *attempt) bool {
		return a.to <= until && strings.HasPrefix(a.cause.Reply, "5") && !a.means(badAddress)
	})
}

// recentEmails is how many of the last emails stand for the new ones.
const recentEmails = 10

// acceptsNewEmails reports that a server has had no trouble that concerns everybody, and that its trouble with single
// recipients or domains has at no time concerned half of the recent emails.
func (j *judgement) acceptsNewEmails(server int, until time.Duration) bool {
	if slices.ContainsFunc(j.servers[server].exhausted, span{0, until}.overlaps) {
		return false
	}
	troubles := slices.DeleteFunc(slices.Clone(j.Behaviours), func(b behaviour) bool {
		return b.Server != server || b.From > until || !b.isTrouble()
	})
	hasFewConnections := slices.ContainsFunc(j.Behaviours, func(b behaviour) bool {
		return b.Server == server && b.MaxConnections > 0
	})
	for _, b := range troubles {
		holdsConnections := b.Action == hangs || b.Action == delays
		if b.Only == "" || (hasFewConnections && holdsConnections) {
			return false
		}
	}
	emails := slices.SortedStableFunc(slices.Values(j.emails), func(a, b *email) int { return cmp.Compare(a.requested, b.requested) })
	emails = slices.DeleteFunc(emails, func(e *email) bool { return e.requested > until })
	for recent := range slices.Chunk(emails, recentEmails) {
		refused := 0
		for _, e := range recent {
			if slices.ContainsFunc(troubles, func(b behaviour) bool { return b.concerns(e.recipient) }) {
				refused++
			}
		}
		if 2*refused >= len(recent) {
			return false
		}
	}
	return true
}

// isTrouble reports a behaviour that makes attempts fail, or take so long that an email may leave for another provider.
func (b behaviour) isTrouble() bool {
	switch b.Action {
	case delays:
		return b.Delay >= maxSilence
	case closesIdle:
		return false
	case spoils:
		return b.Stage != atMail
	}
	return !b.isLimit()
}
