package scenariocheck

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

// killRun is a flood in evidence. Its mail service is killed at 20 s and is ready again at 21 s.
type killRun struct {
	untouched       int
	takes           time.Duration // each untouched ticket
	begins          time.Duration // the untouched tickets
	hit             time.Duration // until the ticket that the kill hits is sent; 0: it hits none
	lostReplies     int
	cancelOvertakes bool
}

func (k killRun) history() *evidence.History {
	const kill, stop = 20 * time.Second, 70 * time.Second
	b := floodBuilder{}
	b.add(evidence.Record{T: 1, Kind: evidence.KindMeta, Meta: &evidence.Meta{Policy: "at-most-once", Server: "plain", Wall: time.Unix(floodWall, 1), Lease: 10 * time.Second}})
	b.campaign(time.Second, time.Second, 0, 0)
	for i := range k.untouched {
		b.ticket(fmt.Sprint("untouched", i), k.begins, k.takes)
	}
	for i := range 50 {
		b.ticket(fmt.Sprint("while it is down", i), kill+500*time.Millisecond, 8*time.Second)
	}
	for i := range k.lostReplies {
		b.ticket(fmt.Sprint("reply lost", i), 5*time.Second, 8*time.Second)
		b.records[len(b.records)-1].Attempt.Fault = "dot:delay,stored:drop"
	}
	if k.hit > 0 {
		b.op(kill-time.Second, time.Millisecond, &evidence.Op{Name: "confirm", Key: "ticket:hit"})
		b.change("ticket:hit", "PENDING", kill-time.Second)
		b.change("ticket:hit", "SENDING", kill-500*time.Millisecond)
		b.attempt("ticket:hit", kill-400*time.Millisecond, time.Second)
		b.change("ticket:hit", "SENT", kill+k.hit)
	}
	b.add(evidence.Record{T: int64(kill), Kind: evidence.KindProcess, Process: &evidence.Process{Name: "notifyd-1", Event: "killed"}})
	b.add(evidence.Record{T: int64(kill + time.Second), Kind: evidence.KindProcess, Process: &evidence.Process{Name: "notifyd-1", Event: "ready"}})
	b.op(stop, time.Millisecond, &evidence.Op{Name: "stop", Key: "campaign:flood", Campaign: &evidence.Campaign{ID: "flood"}})
	final := &evidence.Final{Wall: time.Unix(floodWall, int64(stop+time.Minute))}
	if k.cancelOvertakes {
		final.Topic = []evidence.TopicRecord{{Key: "ticket:while it is down0", Type: "BookingCancelled"}}
	}
	b.add(evidence.Record{T: int64(stop + time.Minute), Kind: evidence.KindFinal, Final: final})
	return evidence.FromRecords(b.records)
}

func TestAFloodWithFaultsIsEvaluatedByItsUntouchedTickets(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change  func(k *killRun)
		verdict verify.Verdict
		check   string
	}{
		"touched tickets may be slow":            {func(*killRun) {}, verify.Pass, ""},
		"untouched tickets are slow":             {func(k *killRun) { k.takes = 6 * time.Second }, verify.Fail, UntouchedStayFast},
		"they were late before the kill":         {func(k *killRun) { k.begins, k.takes = 10*time.Second, 15*time.Second }, verify.Fail, UntouchedStayFast},
		"they are slow long after the restart":   {func(k *killRun) { k.begins, k.takes = 25*time.Second, 6*time.Second }, verify.Fail, UntouchedStayFast},
		"the ticket that was hit waits for ever": {func(k *killRun) { k.hit = time.Minute }, verify.Fail, TicketsGoFirst},
		"too few are untouched":                  {func(k *killRun) { k.untouched = 99 }, verify.Invalid, FaultsMeetFlood},
		"the kill hits no send":                  {func(k *killRun) { k.hit = 0 }, verify.Invalid, FaultsMeetFlood},
		"no cancellation overtakes":              {func(k *killRun) { k.cancelOvertakes = false }, verify.Invalid, FaultsMeetFlood},
	} {
		k := killRun{untouched: 100, takes: 200 * time.Millisecond, begins: 5 * time.Second, hit: 11 * time.Second, lostReplies: 30, cancelOvertakes: true}
		c.change(&k)
		verdict, checks := verify.Pass, []string{}
		found := runChecks(k.history(), nil, FaultsMeetFlood, UntouchedStayFast, TicketsGoFirst)
		for _, f := range found {
			verdict, checks = verify.Worse(verdict, f.Verdict), append(checks, f.Invariant)
		}
		require.Equal(t, c.verdict, verdict, "%s: %v", name, found)
		require.Equal(t, c.check, strings.Join(checks, " "), name)
	}
}
