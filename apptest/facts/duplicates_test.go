package facts

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/faults"
	"mailproof/fakes/ledger"
)

func TestEachFaultOfAChainExcusesOneDuplicate(t *testing.T) {
	at := func(s float64) int64 { return int64(s * float64(time.Second)) }
	sent := func(s float64, answered bool) Attempt {
		return Attempt{Recipient: "a@x", Subject: "Order", Transport: "smtp", Stored: true, ReplyWritten: answered, From: at(s), To: at(s + 0.1)}
	}
	own := Case{Case: faults.Case{Label: "relay: DELETE", Customers: []string{"a@x"}, From: at(1), To: at(1)}}
	other := Case{Case: faults.Case{Label: "worker: UPDATE", From: at(9), To: at(9)}}
	paused := []application.Event{{At: at(2.2), Process: "worker", What: application.Paused}, {At: at(8.5), Process: "worker", What: application.Resumed}}
	for name, c := range map[string]struct {
		rows    []Attempt
		cases   []Case
		events  []application.Event
		excused bool // the last copy
	}{
		"two faults before the first copy":   {rows: []Attempt{sent(2, true), sent(3, true), sent(4, true)}, cases: []Case{own, own}, excused: true},
		"one fault for two duplicates":       {rows: []Attempt{sent(2, true), sent(3, true), sent(4, true)}, cases: []Case{own}},
		"a lost reply uses up no fault":      {rows: []Attempt{sent(2, false), sent(3, true), sent(4, true)}, cases: []Case{own}, excused: true},
		"a fault long after the email":       {rows: []Attempt{sent(2, true), sent(10, true)}, cases: []Case{other}},
		"the same, but its sender was held":  {rows: []Attempt{sent(2, true), sent(10, true)}, cases: []Case{other}, events: paused, excused: true},
		"a duplicate from before the faults": {rows: []Attempt{sent(0.1, true), sent(0.5, true)}, cases: []Case{own}},
	} {
		h := newHistory(c.rows, c.events)
		h.Cases, h.chained = c.cases, true
		require.Equal(t, c.excused, h.Unavoidable(c.rows[len(c.rows)-2], c.rows[len(c.rows)-1]), name)
	}
}

func TestTheGraceDoesNotPassWhileAStepIsHeld(t *testing.T) {
	events := []application.Event{{At: 2, Process: "worker: COMMIT", What: faults.StepHeld}, {At: 7, Process: "worker: COMMIT", What: faults.StepGoesOn}}
	require.Equal(t, time.Duration(5), Healthy(events, 0, 10))
}

func TestWhoCouldNotKnowThatTheEmailHadArrived(t *testing.T) {
	second := int64(time.Second)
	answered := ledger.Attempt{From: second, To: 2 * second, Stored: true, ReplyWritten: true}
	noReply := ledger.Attempt{From: second, To: 2 * second, Stored: true}
	left := ledger.Attempt{From: second, To: 2 * second, Stored: true, PeerGone: true}
	withoutKey := ledger.Attempt{Transport: "resend", From: second, To: 2 * second, Stored: true}
	again := ledger.Attempt{From: 10 * second, To: 11 * second, Stored: true}
	other := ledger.Attempt{From: 2*second + 1, To: 3 * second}
	event := func(at int64, what string) application.Event {
		return application.Event{At: at, Process: "worker", What: what}
	}
	for name, c := range map[string]struct {
		first  ledger.Attempt
		more   []ledger.Attempt
		events []application.Event
		want   bool
	}{
		"the reply was lost on purpose":                      {first: noReply, want: true},
		"the same, but a key would have avoided it":          {first: withoutKey},
		"the reply was read":                                 {first: answered},
		"the sender left before the reply":                   {first: left},
		"killed while it waited for the reply":               {first: left, events: []application.Event{event(second+1, application.Killed)}, want: true},
		"killed right after the reply":                       {first: answered, events: []application.Event{event(2*second+1, application.Killed)}, want: true},
		"killed long after the reply":                        {first: answered, events: []application.Event{event(5*second, application.Killed)}},
		"killed after it had begun the next email":           {first: answered, more: []ledger.Attempt{other}, events: []application.Event{event(2*second+2, application.Killed)}},
		"killed before the email was sent":                   {first: answered, events: []application.Event{event(1, application.Killed)}},
		"another one took over while it was paused":          {first: answered, events: []application.Event{event(second+1, application.Paused), event(20*second, application.Resumed)}, want: true},
		"it sent again itself when it was continued":         {first: answered, events: []application.Event{event(second+1, application.Paused), event(9*second, application.Resumed)}},
		"it got SIGTERM, and left without reading the reply": {first: left, events: []application.Event{event(second+1, application.Terminated)}},
	} {
		h := newHistory(append([]ledger.Attempt{c.first, again}, c.more...), c.events)
		require.Equal(t, c.want, h.Unavoidable(c.first, again), name)
	}
}

func TestACaseExcusesOneDuplicateOfEachEmailInProgress(t *testing.T) {
	t.Parallel()
	at := func(second int) int64 { return int64(time.Duration(second) * time.Second) }
	web := faults.Case{Label: "web: COMMIT", Customers: []string{"own@x"}, From: at(10), To: at(11)}
	worker := web
	worker.Label, worker.Sends = "worker: COMMIT", true
	broker := faults.Case{Label: "rabbitmq", Sends: true, Queues: 2, From: at(10), To: at(11)}
	for name, c := range map[string]struct {
		faults.Case
		to, transport string
		copies        []int
		excused       []bool
	}{
		"its own customer, once":            {web, "own@x", "smtp", []int{12, 13, 14}, []bool{true, false}},
		"another, in the affected process":  {worker, "other@x", "smtp", []int{9, 13, 14}, []bool{true, false}},
		"another, in another process":       {web, "other@x", "smtp", []int{9, 13}, []bool{false}},
		"one that was sent long before":     {worker, "other@x", "smtp", []int{5, 13}, []bool{false}},
		"one that was first sent later":     {worker, "other@x", "smtp", []int{12, 13}, []bool{false}},
		"a duplicate from before the fault": {worker, "own@x", "smtp", []int{8, 9}, []bool{false}},
		"two queues in a row":               {broker, "other@x", "smtp", []int{9, 30, 31, 32}, []bool{true, true, false}},
		"two queues, and sent long before":  {broker, "other@x", "smtp", []int{5, 12, 13}, []bool{false, false}},
		"an API that removes duplicates":    {worker, "own@x", "resend", []int{9, 13}, []bool{false}},
	} {
		var rows []Attempt
		for _, second := range c.copies {
			rows = append(rows, Attempt{Recipient: c.to, Transport: c.transport, Stored: true, ReplyWritten: true, From: at(second), To: at(second) + 1})
		}
		h := newHistory(rows, nil)
		h.Cases = []Case{{Case: c.Case}}
		for i, want := range c.excused {
			require.Equal(t, want, h.Unavoidable(rows[i], rows[i+1]), "%s, duplicate %d", name, i+1)
			if c.Queues > 0 && c.excused[0] {
				require.Equal(t, want, h.excusedByOneOf(rows[i], rows[i+1]), "%s, duplicate %d in a schedule", name, i+1)
			}
		}
	}
}
