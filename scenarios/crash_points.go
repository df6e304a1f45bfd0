package scenarios

import (
	"slices"
	"strings"
	"time"

	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
)

// CrashPoint is a place between two steps of the pipeline. Most are in the system's build with
// the tag failpoint. At the stages of an SMTP session, the mail server holds the session
// instead.
type CrashPoint struct {
	// Name of the crash point in the source, or "smtp." and the stage.
	Name string
	// Path is what the customers do to get there. It is part of the cell's name where
	// several ways lead to a crash point.
	Path string
	// Group is the scenario that runs it: "crash-" and this.
	Group string
	// Process is the kind of process that passes it: bookingd, notifyd.
	Process string
	// Between says which steps it stands between.
	Between string
	// Policies under which it is run; nil: at-least-once and at-most-once.
	Policies []string

	stage script.Stage // held there by the mail server; "": a crash point of the build
	// The crash point acts the n-th time that it is reached, with n drawn from 1 to most.
	most int
	// pauseFor is the shortest pause. It outlasts the process's lease, session or group membership.
	pauseFor time.Duration
}

// ID names the point in cells and commands.
func (p CrashPoint) ID() string {
	id := p.Name
	if strings.HasPrefix(p.Name, "outbox.") {
		id += "@" + p.Process // the same code relays for both services
	}
	if p.Path != pathSent {
		id += "+" + p.Path
	}
	return id
}

// How long a process is stopped: the system's own limit in these scenarios, and
// time for another process to notice.
const (
	pastLease   = crashLease + 2*time.Second
	pastSession = crashSession + 3*time.Second // of the consumer group, and a rebalance
	pastRelay   = 4 * time.Second              // bookingd's relay session of 2 s
	pastRelay10 = 13 * time.Second             // notifyd's relay session of 10 s
)

const (
	crashLease    = 2 * time.Second
	crashDeadline = time.Second
	// crashSession is the shortest that brokers allow by default.
	crashSession = 6 * time.Second
)

// What the customers do; each is the beginning of their addresses.
const (
	pathSent      = "sent"      // confirmed
	pathCancelled = "cancelled" // confirmed and at once cancelled
	pathRefused   = "refused"   // 550 at RCPT: dead at the first attempt
	pathLater     = "later"     // 451 at the first RCPT, accepted at the second
	pathLost      = "lost"      // the first 250 is lost
	pathReplayed  = "replayed"  // dead, then replayed
	pathDiscarded = "discarded" // dead, discarded, then replayed by name
	pathStolen    = "stolen"    // waits for its next attempt when its wake-up message is lost
	pathOutdated  = "outdated"  // the same, and expired by then
	pathOrphan    = "orphan"    // its worker is killed at DATA, and its lease runs out
	pathMalformed = "garbage"   // a malformed event
	pathBroken    = "broken"    // an event that the broker refuses
	pathOffer     = "offer"     // a campaign's email
	pathPosted    = "posted"    // a request over HTTP
	pathWithdrawn = "withdrawn" // the same for later, and at once cancelled
	pathProduced  = "produced"  // a request over Kafka
	pathOneBatch  = "one-batch" // the same, with its cancellation in one batch
)

// groupRequest has services that ask for messages, in place of customers who book.
const groupRequest = "request"

func atMostOnceOnly() []string  { return []string{"at-most-once"} }
func atLeastOnceOnly() []string { return []string{"at-least-once"} }

// everyPolicy is for the points at which the mail server decides what a second attempt
// does.
func everyPolicy() []string { return []string{"at-least-once", "at-most-once", "idempotent"} }

// CrashPoints returns every crash point, in the order in which an email passes them.
// TestEveryCrashPointIsInTheTable compares the list with the source.
func CrashPoints() []CrashPoint {
	var all []CrashPoint
	add := func(group, process string, pauseLength time.Duration, points ...CrashPoint) {
		for _, p := range points {
			p.Group, p.Process, p.pauseFor = group, process, pauseLength
			if p.Path == "" {
				p.Path = pathSent
			}
			p.most = max(p.most, 1)
			all = append(all, p)
		}
	}
	// Where the policy does not matter, one policy is enough.
	add("booking", "bookingd", pastSession, // the idle transaction of a stopped process is ended after 5 s
		CrashPoint{Name: "booking.before-commit", most: 2, Between: "booking and event written → committed"},
		CrashPoint{Name: "booking.after-commit", most: 2, Between: "committed → relay notified, client answered"},
	)
	relay := []CrashPoint{
		{Name: "outbox.before-produce", Between: "rows read → given to the producer"},
		{Name: "outbox.after-produce", Between: "given to the producer → acknowledged by Kafka"},
		{Name: "outbox.before-mark", Between: "acknowledged → marked as published"},
		{Name: "outbox.after-mark", Between: "marked as published → next batch"},
	}
	add("booking", "bookingd", pastRelay, relay...)
	add("booking", "bookingd", pastRelay,
		CrashPoint{Name: "outbox.after-dead", Path: pathBroken, Policies: atLeastOnceOnly(), Between: "event marked as dead → alert"},
		CrashPoint{Name: "outbox.after-alert", Path: pathBroken, Policies: atLeastOnceOnly(), Between: "alert → alert recorded"},
	)
	add("bridge", "notifyd", pastSession,
		CrashPoint{Name: "bridge.after-poll", Between: "events fetched → rows inserted"},
		CrashPoint{Name: "bridge.after-park", Path: pathMalformed, Policies: atLeastOnceOnly(), Between: "malformed event parked → alert"},
		CrashPoint{Name: "bridge.after-rows", Between: "rows inserted → alert for events that are too old"},
		CrashPoint{Name: "bridge.after-insert", Between: "rows inserted → wake-up messages published"},
		CrashPoint{Name: "bridge.after-cancel", Path: pathCancelled, Between: "cancellations applied → rows inserted"},
		CrashPoint{Name: "bridge.after-publish", Between: "wake-up messages confirmed → earlier rows marked as published"},
		CrashPoint{Name: "bridge.after-stamp", Between: "earlier rows marked as published → offsets committed"},
		CrashPoint{Name: "bridge.after-commit", Between: "offsets committed → next poll"},
	)
	add("worker", "notifyd", pastLease,
		CrashPoint{Name: "worker.after-delivery", most: 3, Policies: everyPolicy(), Between: "message delivered → row claimed"},
		CrashPoint{Name: "worker.after-claim", most: 2, Policies: everyPolicy(), Between: "row claimed → email rendered"},
		CrashPoint{Name: "worker.after-render", most: 2, Policies: everyPolicy(), Between: "rendered email stored → MAIL FROM"},
	)
	for _, stage := range []struct {
		stage   script.Stage
		between string
	}{
		{smtp.StageEHLO, "connected → greeted"},
		{smtp.StageMail, "MAIL sent → answered"},
		{smtp.StageRcpt, "RCPT sent → answered"},
		{smtp.StageData, "DATA sent → answered"},
		{smtp.StageBody, "headers sent → rest of the email"},
		{smtp.StageDot, "final dot read by the mail server → email stored"},
		{smtp.StageStored, "email stored → 250 written"},
	} {
		add("session", "notifyd", pastLease, CrashPoint{
			Name: "smtp." + string(stage.stage), stage: stage.stage, Policies: everyPolicy(), Between: stage.between,
		})
	}
	add("worker", "notifyd", pastLease,
		CrashPoint{Name: "worker.before-dot", most: 2, Policies: everyPolicy(), Between: "email sent → final dot"},
		CrashPoint{Name: "worker.after-250", most: 2, Policies: everyPolicy(), Between: "250 read → outcome recorded"},
		CrashPoint{Name: "worker.after-failure", Path: pathLater, most: 2, Between: "rejection read → outcome recorded"},
		CrashPoint{Name: "worker.after-settle", most: 2, Policies: everyPolicy(), Between: "SENT recorded → message acked"},
		CrashPoint{Name: "worker.after-settle", Path: pathLater, most: 2, Between: "FAILED recorded → message for the next attempt published"},
		CrashPoint{Name: "worker.after-publish", Path: pathLater, most: 2, Between: "message for the next attempt confirmed → old message acked"},
		CrashPoint{Name: "worker.after-settle", Path: pathLost, most: 2, Policies: atMostOnceOnly(), Between: "UNKNOWN recorded → alert"},
		CrashPoint{Name: "worker.after-trace", Path: pathLost, most: 2, Policies: atMostOnceOnly(), Between: "alert → message acked"},
		CrashPoint{Name: "worker.after-ack", most: 3, Policies: everyPolicy(), Between: "message acked → next message"},
	)
	add("end", "notifyd", pastLease,
		CrashPoint{Name: "worker.after-settle", Path: pathRefused, most: 2, Between: "DEAD recorded → dead letter published"},
		CrashPoint{Name: "dlq.after-publish", Path: pathRefused, most: 2, Between: "dead letter confirmed → alert"},
		CrashPoint{Name: "dlq.after-alert", Path: pathRefused, most: 2, Between: "alert → dead letter recorded"},
		CrashPoint{Name: "dlq.after-stamp", Path: pathRefused, most: 2, Between: "dead letter recorded → message acked"},
		CrashPoint{Name: "sweeper.after-overdue", Path: pathStolen, Between: "overdue rows found → wake-up messages published again"},
		CrashPoint{Name: "sweeper.after-publish", Path: pathStolen, Between: "wake-up messages confirmed → next round"},
		CrashPoint{Name: "sweeper.after-leases", Path: pathOrphan, Policies: atMostOnceOnly(), Between: "expired leases set to UNKNOWN → alert"},
		CrashPoint{Name: "sweeper.after-expired", Path: pathOutdated, Between: "rows set to EXPIRED → alert"},
		CrashPoint{Name: "replay.after-move", Path: pathReplayed, Between: "row PENDING again → wake-up message published"},
		CrashPoint{Name: "replay.after-publish", Path: pathReplayed, Between: "wake-up message confirmed → dead letter removed"},
		CrashPoint{Name: "letters.after-remove", Path: pathReplayed, Between: "dead letter acked → next dead letter"},
		CrashPoint{Name: "replay.after-letters", Path: pathReplayed, Between: "dead letters removed → operator answered"},
		CrashPoint{Name: "discard.after-audit", Path: pathDiscarded, Policies: atLeastOnceOnly(), Between: "discard recorded → dead letter removed"},
	)
	add("campaign", "notifyd", pastLease,
		CrashPoint{Name: "campaign.after-read", Path: pathOffer, Policies: atLeastOnceOnly(), Between: "lines read → rows inserted"},
		CrashPoint{Name: "campaign.after-insert", Path: pathOffer, Policies: atLeastOnceOnly(), Between: "rows inserted → messages published"},
		CrashPoint{Name: "campaign.after-publish", Path: pathOffer, Policies: atLeastOnceOnly(), Between: "messages confirmed → rows of an earlier call marked as published"},
		CrashPoint{Name: "campaign.after-stamp", Path: pathOffer, Policies: atLeastOnceOnly(), Between: "rows of an earlier call marked as published → caller answered"},
	)
	add(groupRequest, "notifyd", pastLease,
		CrashPoint{Name: "request.after-insert", Path: pathPosted, Between: "request committed → caller answered, wake-up message published"},
		CrashPoint{Name: "request.after-hold", Path: pathWithdrawn, Policies: atLeastOnceOnly(), Between: "messages held → cancellation committed"},
		CrashPoint{Name: "request.after-cancel", Path: pathWithdrawn, Policies: atLeastOnceOnly(), Between: "cancellation committed → caller answered"},
	)
	add(groupRequest, "notifyd", pastSession,
		CrashPoint{Name: "request.after-insert", Path: pathProduced, Between: "request committed → offsets committed"},
		CrashPoint{Name: "request.after-insert", Path: pathOneBatch, Policies: atLeastOnceOnly(), Between: "request committed → its cancellation committed"},
		CrashPoint{Name: "request.after-cancel", Path: pathOneBatch, Policies: atLeastOnceOnly(), Between: "cancellation committed → offsets committed"},
	)
	add("reconciler", "notifyd", pastLease,
		CrashPoint{Name: "reconciler.after-lookup", Path: pathLost, Policies: atMostOnceOnly(), Between: "email found in the mail server's log → row SENT"},
		CrashPoint{Name: "reconciler.after-move", Path: pathOrphan, Policies: atMostOnceOnly(), Between: "email not in the log, row PENDING again → wake-up message"},
		CrashPoint{Name: "reconciler.after-publish", Path: pathOrphan, Policies: atMostOnceOnly(), Between: "wake-up message confirmed → next UNKNOWN email"},
	)
	add("events", "notifyd", pastRelay10, relay...)
	add("events", "bookingd", pastSession,
		CrashPoint{Name: "mailevents.after-poll", Between: "events about emails fetched → written"},
		CrashPoint{Name: "mailevents.after-write", Between: "written → offsets committed"},
		CrashPoint{Name: "mailevents.after-commit", Between: "offsets committed → next poll"},
	)
	return all
}

// elsewhere are crash points that the table does not run yet, each with the
// reason.
func elsewhere() map[string]string {
	return map[string]string{
		"letters.after-publish":    "notifyd.TestDeadMailsAreReplayed: a command is killed, the next one publishes the wake-up message",
		"send-again.after-insert":  "notifyd.TestSendAgainKilledAtEachStep",
		"send-again.after-publish": "notifyd.TestSendAgainKilledAtEachStep",
		"worker.after-dead-letter": "notifyd.TestUnreadableMessageKilledBeforeItsAlert",
	}
}

func (p CrashPoint) under(policy string) bool {
	if p.Policies == nil {
		return policy == "at-least-once" || policy == "at-most-once"
	}
	return slices.Contains(p.Policies, policy)
}

// Fits reports whether a filter of the command line means this point: the ID of
// one, or else the beginning of several up to a dot, "@" or "+".
func (p CrashPoint) Fits(filter string) bool {
	if slices.ContainsFunc(CrashPoints(), func(q CrashPoint) bool { return q.ID() == filter }) {
		return p.ID() == filter
	}
	rest, ok := strings.CutPrefix(p.ID(), filter)
	return ok && (rest == "" || strings.ContainsAny(rest[:1], ".@+") || strings.HasSuffix(filter, "."))
}
