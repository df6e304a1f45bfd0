package scenariocheck

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/verify"
)

// outageRun is the golden good history of broker-outage: RabbitMQ is unavailable from second 10
// to 20. 250 tickets were confirmed meanwhile and are delivered within five seconds
// of the return, 250 marketing emails that were there before within fifty; a second
// campaign's time was over at second 18.
type outageRun struct {
	tickets, marketing, stale []evidence.Attempt
	staleState                string
	staleEnds                 int64
	throttled                 bool
	faults                    []evidence.Fault
}

func goodOutage() *outageRun {
	r := &outageRun{staleState: "expired", staleEnds: 18 * sec, throttled: true, faults: []evidence.Fault{{
		Name: faults.MajorityKilledName, Target: "RabbitMQ", Start: 10 * sec, End: 20 * sec, Outcome: evidence.Installed, Witness: "seen", Count: 2,
	}}}
	for i := range int64(250) {
		r.tickets = append(r.tickets, storedAt(fmt.Sprintf("ticket:b%d", i), 20*sec+i*sec/50))
		r.marketing = append(r.marketing, storedAt(fmt.Sprintf("campaign:spring:%d", i), 20*sec+i*sec/5))
	}
	return r
}

func storedAt(key string, at int64) evidence.Attempt {
	return evidence.Attempt{Transport: "resend", Key: key, From: at, DotAt: at, To: at, Stored: true, ReplyWritten: true, Reply: "200"}
}

// history tells it as a run would have left it.
func (r *outageRun) history() *evidence.History {
	wall := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	at := func(t int64) time.Time { return wall.Add(time.Duration(t - sec)) }
	records := []evidence.Record{{T: sec, Kind: evidence.KindMeta, Meta: &evidence.Meta{Scenario: "broker-outage", Policy: "idempotent", Server: "deduplicating", Wall: wall}}}
	final := &evidence.Final{Counters: map[string]float64{}}
	op := func(o evidence.Op) {
		records = append(records, evidence.Record{T: o.Return, Kind: evidence.KindOp, Op: &o})
	}
	process := func(t int64, event string) {
		records = append(records, evidence.Record{T: t, Kind: evidence.KindProcess, Process: &evidence.Process{Name: "notifyd-1", Event: event, Wall: at(t)}})
	}
	for i, event := range []string{"started", "ready", "unready", "ready"} {
		process([]int64{sec, 2 * sec, 11 * sec, 20 * sec}[i], event)
	}
	for i, a := range r.tickets {
		t := 10*sec + int64(i+1)*9*sec/int64(len(r.tickets))
		op(evidence.Op{Name: "confirm", Booking: a.Key[7:], Key: a.Key, Recipient: a.Key + "@x.test", Intended: t, Call: t, Return: t + 1, Outcome: evidence.OpOK})
	}
	campaign := func(id string, t, until int64, ends time.Time, keys []string) {
		c := &evidence.Campaign{ID: id, ExpiresAt: ends, Keys: keys}
		for _, k := range keys {
			c.Recipients = append(c.Recipients, k+"@x.test")
		}
		op(evidence.Op{Name: "campaign", Key: "campaign:" + id, Intended: t, Call: t, Return: until, Outcome: evidence.OpOK, Campaign: c})
	}
	var lasting, stale []string
	for _, a := range r.marketing {
		lasting = append(lasting, a.Key)
	}
	for i := range 3 {
		stale = append(stale, fmt.Sprintf("campaign:tonight:%d", i))
		final.Rows = append(final.Rows, evidence.MailState{Key: stale[i], State: r.staleState})
	}
	campaign(LastingCampaign, 8*sec, 9*sec, time.Time{}, lasting)
	campaign(StaleCampaign, 12*sec, 21*sec, at(r.staleEnds), stale)
	all := append(append([]evidence.Attempt{storedAt("campaign:spring:0", 9*sec+1)}, r.tickets...), append(r.marketing[1:], r.stale...)...)
	if r.throttled {
		refused := storedAt(r.tickets[0].Key, 20*sec+1)
		refused.Stored, refused.Reply, refused.RetryAfter = false, "429 rate_limit_exceeded", 3*time.Second
		all = append(all, refused)
	}
	for _, a := range all {
		records = append(records, evidence.Record{T: a.To, Kind: evidence.KindAttempt, Attempt: &a})
	}
	for _, f := range r.faults {
		records = append(records, evidence.Record{T: f.End, Kind: evidence.KindFault, Fault: &f})
	}
	return evidence.FromRecords(append(records, evidence.Record{T: 90 * sec, Kind: evidence.KindFinal, Final: final}))
}

func TestBrokerOutageIsEvaluated(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		edit    func(r *outageRun)
		verdict verify.Verdict
		found   string // invariant
		text    string
	}{
		"good": {edit: func(*outageRun) {}},
		"half of the marketing came first": {
			edit: func(r *outageRun) { r.tickets[249] = storedAt(r.tickets[249].Key, 46*sec) }, verdict: verify.Fail,
			found: "urgent-first", text: "129 of 249 marketing emails of the backlog were delivered before the last of 250 tickets, 12 before the middle one",
		},
		"one queue, in the order of arrival": {
			edit: func(r *outageRun) {
				for i := range r.tickets {
					r.tickets[i] = storedAt(r.tickets[i].Key, 71*sec+int64(i))
				}
			}, verdict: verify.Fail, found: "urgent-first", text: "249 of 249",
		},
		"a slow machine is in order too": {
			edit: func(r *outageRun) {
				for i := range r.tickets {
					slow := func(a evidence.Attempt) evidence.Attempt { return storedAt(a.Key, 20*sec+2*(a.DotAt-20*sec)) }
					r.tickets[i], r.marketing[i] = slow(r.tickets[i]), slow(r.marketing[i])
				}
			},
		},
		"marketing went on during the outage": {
			edit: func(r *outageRun) {
				for i := int64(1); i < 20; i++ {
					r.marketing[i] = storedAt(r.marketing[i].Key, 10*sec+i*sec/2)
				}
			},
		},
		"too few tickets waited": {
			edit: func(r *outageRun) { r.tickets = r.tickets[:150] }, verdict: verify.Invalid,
			found: "outage-backlog", text: "150 tickets and 249 marketing emails waited",
		},
		"too little marketing waited": {
			edit: func(r *outageRun) { r.marketing = r.marketing[:150] }, verdict: verify.Invalid,
			found: "outage-backlog", text: "250 tickets and 149 marketing emails waited",
		},
		"nothing was throttled": {
			edit: func(r *outageRun) { r.throttled = false }, verdict: verify.Invalid, found: "outage-backlog", text: "no attempt of a ticket got 429",
		},
		"stale marketing was sent": {
			edit:    func(r *outageRun) { r.stale = []evidence.Attempt{storedAt("campaign:tonight:1", 30*sec)} },
			verdict: verify.Fail, found: "expired-not-sent", text: "it was delivered",
		},
		"stale marketing waits on": {
			edit: func(r *outageRun) { r.staleState = "pending" }, verdict: verify.Fail, found: "expired-not-sent", text: `its state is "pending"`,
		},
		"the outage was too short": {
			edit: func(r *outageRun) { r.staleEnds = 25 * sec }, verdict: verify.Invalid, found: "expired-not-sent", text: "before the campaign expired",
		},
		"no outage": {
			edit: func(r *outageRun) { r.faults[0].Witness = "" }, verdict: verify.Invalid, found: "faults-under-load", text: "holds nothing",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := goodOutage()
			c.edit(r)
			h := r.history()
			require.Empty(t, h.Problems)
			found := runChecks(h, nil, "faults-under-load", "recovers-without-restart", "readiness-follows-outage",
				"outage-backlog", "urgent-first", "expired-not-sent")
			if c.verdict == "" {
				require.Empty(t, found)
				return
			}
			require.NotEmpty(t, found)
			require.Equal(t, c.found, found[0].Invariant)
			require.Equal(t, c.verdict, found[0].Verdict)
			require.Contains(t, found[0].Text, c.text)
		})
	}
}

// After an outage, deliveries resume at the end of its longest silence.
func TestTheBacklogDrainsFromTheEndOfTheSilence(t *testing.T) {
	t.Parallel()
	outage := evidence.Fault{Start: 10, End: 20}
	for name, c := range map[string]struct {
		delivered []int64
		want      int64
	}{
		"what was on its way still arrives":  {[]int64{8, 11, 12, 17, 18, 22}, 17},
		"nothing before it was whole":        {[]int64{8, 25, 40}, 25},
		"a silence that begins in it counts": {[]int64{8, 16, 19, 50, 90}, 50},
		"a silence that began later is none": {[]int64{8, 16, 21, 90}, 16},
		"nothing came any more":              {[]int64{8, 9}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Equal(t, c.want, resumedAt(c.delivered, outage))
		})
	}
}
