package runner

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"mailproof/harness/evidence"
	"mailproof/harness/targets"
	"mailproof/harness/verify"
	"mailproof/harness/verify/scenariocheck"
	"mailproof/internal/sleep"
)

const (
	reconcileTimeout = 3 * time.Minute
)

// reconcile lets further customers book until no attempt's outcome is open. A killed worker's email becomes UNKNOWN
// only when its lease ends, and the log reader proves it absent only when the log has a later email. The checks
// judge what is left at the timeout.
func (x *variantRun) reconcile(ctx context.Context) error {
	if x.runner.NoTraffic {
		return nil
	}
	customers, err := drawBookings(x.env.Rand(evidence.PhaseReconcile), TicketRate*int(reconcileTimeout.Seconds()), TicketRate, "after-faults")
	if err != nil {
		return err
	}
	resolved := make(chan struct{})
	go func() {
		defer close(resolved)
		err = x.awaitResolved(ctx)
	}()
	var watching sync.WaitGroup
	if x.setup.wholeCampaign > 0 {
		awaited := x.timedTickets()
		watching.Go(func() {
			if !x.awaitArrival(awaited, resolved) {
				return
			}
			cue(x.cues.ticketsArrived)
			_ = x.readLateLog(ctx) // meanwhile leases expire; the next phase reads the rest, and reports an error
		})
	}
	x.clients.Drive(ctx, x.clock(), customers, resolved)
	<-resolved
	watching.Wait()
	if reader := x.env.reader.process; !reader.Running() {
		x.findings.Breach("no-crash", "", fmt.Sprintf("the log reader ended by itself with %v; see %s", reader, scenariocheck.ReaderOutputFile))
	}
	return err
}

// timedTickets has the tickets of the load's customers who have confirmed and do not cancel: by each key, the time
// of its booking.
func (x *variantRun) timedTickets() map[string]int64 {
	confirmed := map[string]bool{}
	for _, id := range x.states.lastConfirmed(math.MaxInt) {
		confirmed[id] = true
	}
	keys := map[string]int64{}
	for _, b := range x.plan.DuringFaults {
		if confirmed[b.ID] && len(b.Then) == 0 {
			keys[x.env.Target.Key(b.ID, 1)] = x.loadBegan + int64(b.At)
		}
	}
	return keys
}

// awaitArrival returns once the mail server has stored an email for each of the keys, or false if the phase ends first.
func (x *variantRun) awaitArrival(awaited map[string]int64, ended <-chan struct{}) bool {
	for {
		for _, a := range x.env.Mail.Ledger() {
			if a.Stored {
				delete(awaited, a.Key)
			}
		}
		if len(awaited) == 0 {
			return true
		}
		select {
		case <-ended:
			return false
		case <-time.After(time.Second):
		}
	}
}

// unresolvedSQL leaves out the attempts of the phase's own tickets, of which a slow system always has one under way.
// An email that waits behind an attempt with an unknown outcome counts, because a cancellation would make it UNKNOWN.
const unresolvedSQL = `
SELECT dedupe_key, status FROM notifications WHERE channel = 'EMAIL'
  AND (status = 'UNKNOWN'
    OR (status = 'SENDING' AND recipient NOT LIKE 'after-faults%')
    OR (status IN ('PENDING', 'FAILED') AND unsettled > 0))`

// ConnectToEmails connects to the database that has the rows of the emails.
func (env *Env) ConnectToEmails(ctx context.Context) (*pgx.Conn, error) {
	databases := env.Target.Databases()
	hasEmails := func(db targets.Database) bool { return slices.Contains(db.Tables, verify.DefaultColumns().Mails.Table) }
	return pgx.Connect(ctx, databases[slices.IndexFunc(databases, hasEmails)].URL)
}

func (x *variantRun) awaitResolved(ctx context.Context) error {
	conn, err := x.env.ConnectToEmails(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(ctx) }()
	deadline := time.Now().Add(reconcileTimeout)
	for time.Now().Before(deadline) && x.env.reader.process.Running() && sleep.For(ctx, time.Second) {
		unresolved := map[string]string{}
		var key, status string
		rows, _ := conn.Query(ctx, unresolvedSQL) // ForEachRow returns the error
		_, err := pgx.ForEachRow(rows, []any{&key, &status}, func() error {
			unresolved[key] = status
			return nil
		})
		if err != nil || len(unresolved) == 0 {
			return err
		}
		x.showPending(unresolved)
	}
	return ctx.Err()
}
