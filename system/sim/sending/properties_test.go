package sending

import (
	"fmt"
	"slices"
	"time"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
)

// The properties.
const (
	progress = "progress"
	noHarm   = "a backup never harms"
	seen     = "nobody waits unseen"
	effort   = "bounded effort"
	safety   = "safety"
	truthful = "no false alarm"
	noDrag   = "a broken process slows no other"
)

var properties = []string{progress, noHarm, seen, effort, safety, truthful, noDrag}

// maxWait is how long an email may wait for a server that would accept it.
const maxWait = 30 * sec

// checkEvery is the distance between two times at which a wait or a gauge is judged.
const checkEvery = 5 * sec

// violation is the first breach of a property in a run, either for one known gap or for none.
type violation struct {
	property string
	email    *email // nil: it concerns no single one
	text     string
	gap      string // the known gap that explains it; "": none does

	// The gaps' predicates and bounds read these.
	symptom symptom
	span
	server int // that would have accepted the email, is called failed, or gets the attempts
	extent extent
}

// judgement is what the properties say about one run.
type judgement struct {
	*world
	views      []*world // as each process meets the servers
	violations []violation
	// applied counts, for each property, the emails for which it had something to decide, and for each
	// exemption the emails that needed it.
	applied map[string]int
}

func (j *judgement) violated(property string, e *email, format string, args ...any) {
	j.add(violation{property: property, email: e}, format, args...)
}

// add keeps the violations of known gaps apart, so that they hide no other one of the same property.
func (j *judgement) add(v violation, format string, args ...any) {
	v.gap = j.gapOf(v)
	if j.violationLike(v) == nil {
		v.text = fmt.Sprintf(format, args...)
		if v.gap == "" {
			v.text += j.exceededBounds(v)
		}
		j.violations = append(j.violations, v)
	}
}

// violationLike returns the violation with the same property and gap, or nil.
func (j *judgement) violationLike(other violation) *violation {
	for i, v := range j.violations {
		if v.property == other.property && v.gap == other.gap {
			return &j.violations[i]
		}
	}
	return nil
}

// defect returns a violation that is no known gap, or nil. One of safety comes first.
func (j *judgement) defect() *violation {
	if v := j.violationOf(safety); v != nil {
		return v
	}
	if i := slices.IndexFunc(j.violations, func(v violation) bool { return v.gap == "" }); i >= 0 {
		return &j.violations[i]
	}
	return nil
}

// late describes an email that a server would have accepted during a wait.
func (w wait) late(property string, by time.Duration) violation {
	wasCancelled := w.email.cancelled > 0 && w.email.cancelled <= w.end
	if w.email.arrived() == forever && !wasCancelled {
		by = forever
	}
	return violation{property: property, email: w.email, symptom: lateEmail, span: w.span, server: w.server, extent: extent{time: by}}
}

func (j *judgement) violationOf(property string) *violation {
	if i := slices.IndexFunc(j.violations, func(v violation) bool { return v.property == property }); i >= 0 {
		return &j.violations[i]
	}
	return nil
}

func newJudgement(w *world) *judgement {
	j := &judgement{world: w, applied: map[string]int{}}
	for n := range w.Processes {
		j.views = append(j.views, w.seenBy(n+1))
	}
	return j
}

// judge checks a run. alone is the run of the same schedule without its backup, or nil.
func judge(w, alone *world) *judgement {
	j := newJudgement(w)
	for _, e := range w.emails {
		j.checkCopies(e)
		j.checkClaims(e)
		j.checkState(e)
		j.checkRoute(e)
		j.checkEffort(e)
		if e.mailType == contract.Marketing { // it has no deadline, and no backup
			continue
		}
		lateness := j.checkProgress(e)
		j.checkSeen(e)
		if alone != nil {
			j.checkNoHarm(e, alone.byRecipient[e.recipient], lateness)
		}
	}
	j.checkLogins()
	j.checkAlarms()
	return j
}

// arrived returns when a server first had the email, or forever.
func (e *email) arrived() time.Duration {
	first := forever
	for _, a := range e.attempts {
		if a.storedAt > 0 {
			first = min(first, a.storedAt)
		}
	}
	return first
}

// wantedUntil is when the customer stopped waiting, or the run ended.
func (j *judgement) wantedUntil(e *email) time.Duration {
	if e.cancelled > 0 {
		return min(e.arrived(), j.end, e.cancelled)
	}
	return min(e.arrived(), j.end)
}

// waits returns one for each process and server that could have sent an email.
func (j *judgement) waits(e *email, during span) (all []wait) {
	servers := []int{primary}
	if j.Backup {
		servers = append(servers, backup)
	}
	for _, view := range j.views {
		for _, server := range servers {
			all = append(all, wait{view, during, e, server})
		}
	}
	return all
}

// awaitsLateEmail reports that the run is too short to tell how late its emails are.
func (w *world) awaitsLateEmail() bool {
	j := newJudgement(w)
	return slices.ContainsFunc(w.emails, func(e *email) bool {
		if e.isSettled() || e.arrived() < forever {
			return false
		}
		return w.hasThroughputCheck() || (e.mailType != contract.Marketing && j.checkProgress(e) > 0)
	})
}

// checkProgress returns the email's lateness: for how long it has missed the target without an exemption. A further
// outage or a rightful wait therefore adds nothing to it.
func (j *judgement) checkProgress(e *email) (lateness time.Duration) {
	if len(e.attempts) > 1 || j.wantedUntil(e) > e.requested+sec {
		j.applied[progress]++
	}
	used := map[string]bool{}
	for t := e.requested + maxWait; t < j.wantedUntil(e) && j.violationLike(violation{property: progress}) == nil; t += checkEvery {
		latenessBefore := lateness
		for _, w := range j.waits(e, span{t - maxWait, t}) {
			if !w.wouldAccept() {
				continue
			}
			exemption := w.exemption()
			if exemption == "" {
				lateness = latenessBefore + checkEvery
				j.add(w.late(progress, lateness), "the %s would have accepted it from %s to %s", providerNames[w.server], w.from, w.to)
			}
			used[exemption] = true
		}
	}
	for exemption := range used {
		j.applied[exemption]++
	}
	return lateness
}

// checkNoHarm allows for chance: with a backup, an email may meet the primary at another, worse moment. And a
// backup that does not answer the dot binds its email like any provider.
func (j *judgement) checkNoHarm(e, alone *email, lateness time.Duration) {
	if alone.arrived() == forever {
		return
	}
	if slices.ContainsFunc(e.attempts, func(a *attempt) bool { return a.server == backup }) {
		j.applied[noHarm]++
	}
	w := wait{j.world, span{alone.arrived(), alone.arrived() + maxWait}, e, primary}
	givenUp := e.status() == delivery.Dead
	if givenUp {
		w.span = span{e.requested, max(e.changed, w.to)}
	}
	switch late := j.wantedUntil(e) > w.to; {
	case givenUp && !w.hasVerdict() && j.failures(e) < j.maxAttempts:
		j.violated(noHarm, e, "it is given up, and arrives at %s without the backup", alone.arrived())
	case !givenUp && late && w.wouldAccept() && w.exemption() == "":
		j.add(w.late(noHarm, lateness), "it has not arrived at %s, and arrives at %s without the backup", w.to, alone.arrived())
	}
}

func (w *world) failures(e *email) (n int) {
	for _, a := range e.attempts {
		if w.counts(a) {
			n++
		}
	}
	return n
}

// alertAfter: the alert is due after a minute, and may take some seconds more.
const alertAfter = time.Minute + 15*sec

// checkSeen leaves out an email that waits for its own retry delay.
func (j *judgement) checkSeen(e *email) {
	at := e.requested + alertAfter
	if slices.ContainsFunc(e.attempts, func(a *attempt) bool { return a.to <= at && j.counts(a) }) {
		at += j.retryDelay(1) // it is no part of the wait
	}
	open := at < j.end && (!e.isSettled() || e.changed > at)
	unanswered := slices.ContainsFunc(e.attempts, func(a *attempt) bool { return a.from <= at-maxWait && a.to > at })
	failed := slices.ContainsFunc(e.attempts, func(a *attempt) bool { return a.to <= at && j.counts(a) })
	if e.mailType != contract.Urgent || !open || failed && !unanswered {
		return
	}
	j.applied[seen]++
	for a, raised := range j.alerts {
		if a.kind == string(alerts.UrgentWaiting) && raised <= at {
			return
		}
	}
	j.violated(seen, e, "it still waits at %s, and there is no alert %s", at, alerts.UrgentWaiting)
}

// The bounds of effort, for each minute.
const (
	// A throttled email is repeated after 50 ms, and ever later up to 2 s. A closed connection doubles an attempt.
	maxAttemptsPerMinute = 100
	// A lane asks a server that has rejected its login once in 30 to 60 s, and each process probes as often.
	maxLoginsPerMinute = 4 * 3
)

func (j *judgement) checkEffort(e *email) {
	if len(e.attempts) > 1 {
		j.applied[effort]++
	}
	for i := maxAttemptsPerMinute; i < len(e.attempts); i++ {
		if e.attempts[i].from-e.attempts[i-maxAttemptsPerMinute].from < time.Minute {
			minute := span{e.attempts[i-maxAttemptsPerMinute].from, e.attempts[i].from}
			v := violation{property: effort, email: e, symptom: manyAttempts, span: minute, server: e.attempts[i].server}
			v.extent.count = e.attemptsInMinuteTo(minute.to)
			j.add(v, "more than %d attempts in the minute up to %s", maxAttemptsPerMinute, e.attempts[i].from)
		}
	}
	if e.status() == delivery.Dead && !slices.ContainsFunc(e.attempts, j.isFinal) {
		if e.changed-e.requested < j.allRetryDelays() || j.failures(e) < j.maxAttempts {
			j.violated(effort, e, "it is given up at %s, before its %d attempts and their delays", e.changed, j.maxAttempts)
		}
	}
	if j.end >= longestRun && !e.isSettled() && j.refusedWhileOthersPass(e) > j.enoughRefusals() {
		v := violation{property: effort, email: e, symptom: endlessRetries, span: instant(j.end), server: primary}
		v.extent.count = e.attemptsInMinuteTo(j.end)
		j.add(v, "it is always refused while others pass, and does not end")
	}
}

func (e *email) attemptsInMinuteTo(end time.Duration) (n int) {
	for _, a := range e.attempts {
		if a.from > end-time.Minute && a.from <= end {
			n++
		}
	}
	return n
}

// enoughRefusals should end an email. Each process needs evidence of its own, and sees only the emails that it has sent.
func (w *world) enoughRefusals() int { return 4 * w.maxAttempts * w.Processes }

// refusedWhileOthersPass counts the primary's refusals since whose predecessor it has accepted another email.
func (j *judgement) refusedWhileOthersPass(e *email) (n int) {
	since := forever
	for _, a := range e.attempts {
		if a.server != primary || !j.fails(a) {
			continue
		}
		passed := func(other *attempt) bool { return other.accepted && other.from > since && other.to < a.from }
		if slices.ContainsFunc(j.servers[primary].attempts, passed) {
			n++
		}
		since = a.to
	}
	return n
}

// checkLogins looks at the time after the first minute, in which the backoff still grows.
func (j *judgement) checkLogins() {
	for _, b := range j.Behaviours {
		if !slices.Contains(beforeRecipient, b.Stage) || b.Reply == "" || meaningOf(b.Reply) != sender {
			continue
		}
		var logins []time.Duration
		for _, login := range j.servers[b.Server].rejectedLogins {
			if b.during(instant(login.at)) {
				logins = append(logins, login.at)
			}
		}
		if len(logins) == 0 {
			continue
		}
		j.applied[effort]++
		// A lane that starts later has a backoff of its own.
		settled := logins[0] + time.Minute
		for _, e := range j.emails {
			settled = max(settled, e.requested+time.Minute)
		}
		limit := maxLoginsPerMinute * j.Processes
		for i := limit; i < len(logins); i++ {
			if logins[i-limit] > settled && logins[i]-logins[i-limit] < time.Minute {
				v := violation{property: effort, symptom: manyLogins, span: span{logins[i-limit], logins[i]}, server: b.Server}
				first, _ := slices.BinarySearch(logins, logins[i]-time.Minute+1)
				v.extent.count = i + 1 - first
				j.add(v, "the %s rejects more than %d logins in the minute up to %s", providerNames[b.Server], limit, logins[i])
			}
		}
	}
}

// checkCopies: under idempotent, each server drops the copies that it has already.
func (j *judgement) checkCopies(e *email) {
	j.applied[safety]++
	for i, a := range e.attempts {
		for _, earlier := range e.attempts[:i] {
			mayRepeat := j.Policy == delivery.AtLeastOnce || j.Policy == delivery.Idempotent && earlier.server == a.server
			if earlier.accepted || earlier.unanswered() && !mayRepeat {
				j.violated(safety, e, "an attempt begins at %s, although an earlier one may have delivered it", a.from)
			}
		}
	}
}

// checkClaims finds an envelope that has left before its claim was committed, and a body that has followed a recall.
func (j *judgement) checkClaims(e *email) {
	for _, a := range e.attempts {
		i := slices.IndexFunc(e.claims, func(c span) bool { return c.from <= a.from && a.dotAt <= c.to })
		if i < 0 {
			j.violated(safety, e, "no claim lasts from the attempt at %s until its dot", a.from)
		}
	}
}

// checkState compares the row with the servers.
func (j *judgement) checkState(e *email) {
	alerted := func(kind alerts.Kind) bool {
		for a := range j.alerts {
			if a.kind == string(kind) && a.subject == e.recipient {
				return true
			}
		}
		return e.changed > j.end-sec
	}
	arrived := e.arrived() < forever
	wasCancelled := e.cancelled > 0 && e.cancelled <= e.changed
	var wrong string
	switch status := e.status(); {
	case status == delivery.Sent && !arrived:
		wrong = "no server has it"
	case (status == delivery.Dead || status == delivery.Cancelled) && arrived:
		wrong = "a server has it"
	case status == delivery.Cancelled && !wasCancelled:
		wrong = "nobody has cancelled it"
	case status == delivery.Unknown && !slices.ContainsFunc(e.attempts, (*attempt).unanswered):
		wrong = "each dot was answered"
	case status == delivery.Dead && !alerted(alerts.MailDead):
		wrong = "there is no alert"
	case status == delivery.Unknown && !wasCancelled && !alerted(alerts.MailUnknown):
		wrong = "there is no alert"
	default:
		return
	}
	j.violated(safety, e, "it is %s, but %s", e.status(), wrong)
}

// checkRoute finds attempts that must not happen. One that was claimed before a cancellation or a choice may still begin.
func (j *judgement) checkRoute(e *email) {
	for i, a := range e.attempts {
		changed := i > 0 && e.attempts[i-1].server != a.server
		forcedAway := j.wasForced(1-a.server, instant(a.from)) && j.wasForced(1-a.server, instant(a.from-j.sendDeadline))
		bound := slices.ContainsFunc(e.attempts[:i], (*attempt).unanswered)
		switch {
		case e.cancelled > 0 && (a.from > e.cancelled+j.sendDeadline || changed && e.attempts[i-1].to > e.cancelled+ms):
			j.violated(safety, e, "an attempt begins at %s, after its cancellation", a.from)
		case e.mailType == contract.Marketing:
			if a.server == backup {
				j.violated(safety, e, "a campaign uses the backup")
			}
		case slices.ContainsFunc(e.attempts[:i], func(earlier *attempt) bool { return earlier.means(badAddress) }):
			j.violated(safety, e, "an attempt begins at %s, after a verdict on its address", a.from)
		case slices.ContainsFunc(e.attempts[:i], j.endsEmail):
			j.violated(safety, e, "an attempt begins at %s, after the primary's verdict", a.from)
		case forcedAway && !bound && !j.wasForced(a.server, span{a.from - j.sendDeadline, a.from}) && len(j.Choices) == 1:
			j.violated(safety, e, "an attempt goes to the %s at %s, although the other is forced", providerNames[a.server], a.from)
		}
	}
}

// runOfVerdicts is how many equal verdicts in a row the manual takes for a rejection of the account.
const runOfVerdicts = 20

// endsEmail reports a verdict of the primary, unless it completes such a run. A process does not see the emails that
// another one has sent, so each may have its run beside emails that are accepted.
func (j *judgement) endsEmail(a *attempt) bool {
	if a.server != primary || !a.means(verdict) {
		return false
	}
	equal := 0
	for _, other := range j.servers[primary].attempts {
		if other.cause.Reply == a.cause.Reply && other.to <= a.to {
			equal++
		}
	}
	return equal < runOfVerdicts
}
