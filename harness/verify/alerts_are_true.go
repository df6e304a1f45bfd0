package verify

import (
	"slices"
	"strings"
	"time"

	"mailproof/harness/evidence"
)

// Alerts of a lane that was stopped.
const (
	alertUnavailable = "server-unavailable"
	alertRejected    = "sender-rejected"
	alertFailover    = "provider-failover"
)

// alertOutage says that emails to outageRecipients have failed for outageLasts.
const (
	alertOutage      = "outage"
	outageRecipients = 3
	outageLasts      = time.Minute
	// alertDelay is how much later than its statement's time a row may be committed.
	alertDelay = 10 * time.Second
)

// outageAfter is how many attempts must fail before the mail server counts as unavailable (ADR 0007).
const outageAfter = 5

// alertsAreTrue leaves the alerts of dead emails to dead-justified.
var alertsAreTrue = Check{
	Name: "alerts-are-true",
	Statement: "No alert calls an operator without a cause. An email that is reported as UNKNOWN or EXPIRED really had that status. " +
		"A failover is reported only after a failed attempt, and a rejected sender after that or a provider's report about the account. An unavailable mail server is reported only after five failed attempts. " +
		"An outage is reported only after three emails have failed or are unanswered, the first for a minute.",
	needs:   needsWAL,
	IfEmpty: EmptyPasses,
	Run: func(e *Evidence, r *Report) {
		var ofLanes []*evidence.Alert
		for _, m := range e.Mails.All {
			for _, a := range m.Alerts {
				switch kind := alertKind(a); kind {
				case alertUnavailable, alertRejected, alertFailover:
					ofLanes = append(ofLanes, a)
				case alertOutage:
					checkOutageAlert(e.clock, e.Mails, a, r)
				case alertUnknown, alertExpired:
					if r.Looked(1); !everIn(e.Mails, m, strings.ToUpper(kind)) {
						r.Breach(m.Key, "an alert says that it is %s, and it never was", strings.ToUpper(kind))
					}
				}
			}
		}
		checkLaneAlerts(e, ofLanes, r)
	},
}

// everIn reports that the email had a status at some time. For a campaign, one of its emails is enough.
func everIn(mails *MailIndex, subject *Mail, status string) bool {
	has := func(m *Mail) bool {
		return slices.ContainsFunc(m.Transitions, func(tr Transition) bool { return tr.To == status || tr.From == status })
	}
	if !strings.HasPrefix(subject.Key, campaignName("")) || len(subject.Transitions) > 0 {
		return has(subject)
	}
	return slices.ContainsFunc(mails.All, func(m *Mail) bool { return campaignName(m.Campaign) == subject.Key && has(m) })
}

// checkOutageAlert counts a failure from its claim on. All times are the database's.
func checkOutageAlert(clock runClock, mails *MailIndex, a *evidence.Alert, r *Report) {
	emails := 0
	first := a.At
	for _, m := range mails.All {
		for _, c := range m.claims() {
			sentInTime := c.next == stSent && c.settled.CommitAt.Before(a.At.Add(-alertDelay))
			if sentInTime || !c.CommitAt.Before(a.At) {
				continue
			}
			emails++
			if c.CommitAt.Before(first) {
				first = c.CommitAt
			}
			break
		}
	}
	r.Looked(1)
	if lasted := a.At.Sub(first); emails < outageRecipients || lasted < outageLasts-alertDelay {
		r.Slowed(between(clock.start, clock.monotonic(a.At)), "", "the alert %s came after %d emails had failed, the first of them %s before", a.Kind, emails, lasted.Round(time.Second))
	}
}

func checkLaneAlerts(e *Evidence, alerts []*evidence.Alert, r *Report) {
	if len(alerts) == 0 {
		return
	}
	// A failure counts from its claim on, because the alert may be stored before the outcome. Both times are the database's.
	var failed []time.Time
	for _, m := range e.Mails.All {
		for _, c := range m.claims() {
			if c.next != stSent || !slices.ContainsFunc(c.attempts, accepted) || metTrouble(e.config, e.faults, c) {
				failed = append(failed, c.CommitAt)
			}
		}
	}
	slices.SortFunc(failed, time.Time.Compare)
	// A lane that is stopped for its sender reports the first failure of a test attempt.
	stopped := slices.ContainsFunc(alerts, func(a *evidence.Alert) bool { return alertKind(a) == alertRejected })
	for _, a := range alerts {
		// A provider may reject the sender after it has accepted an email.
		pausedBefore := func(f *evidence.Fault) bool { return f.Pause.ProbeGap > 0 && f.Start <= e.clock.monotonic(a.At) }
		if alertKind(a) == alertRejected && e.faults.ofServer(serverMail, pausedBefore) != nil {
			continue
		}
		needed := outageAfter
		if stopped || alertKind(a) == alertFailover {
			needed = 1
		}
		r.Looked(1)
		if before, _ := slices.BinarySearchFunc(failed, a.At, time.Time.Compare); before < needed {
			r.Slowed(between(e.clock.start, e.clock.monotonic(a.At)), "", "the alert %s of %s came after %d failed attempts, and needs %d", a.Kind, a.Key, before, needed)
		}
	}
}

// metTrouble reports a claim that may have made its sender avoid a provider, although the email was sent under it.
func metTrouble(config *systemConfig, faults faultLog, c claim) bool {
	atBackup := slices.ContainsFunc(c.attempts, func(a *evidence.Attempt) bool { return a.Backup })
	affected := slices.ContainsFunc(c.attempts, func(a *evidence.Attempt) bool { return a.Fault != "" })
	leftFaultyPrimary := atBackup && faults.ofServer(serverMail, overlaps(c.At, c.end)) != nil
	return config.hasBackup() && (affected || leftFaultyPrimary)
}
