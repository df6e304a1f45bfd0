package faults

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/wire"
)

// stepsOf learns from sightings that follow each other.
func stepsOf(busy, idle [][]sighting) []Step {
	steps, _ := learnFrom(busy, idle)
	return steps
}

func learnFrom(busy, idle [][]sighting) (steps, statements []Step) {
	at := int64(0)
	p := probed{busy, idle}.mapped(func(s *sighting) bool { at++; s.at = at; return true })
	return p.learned(p.vocabulary(), nil)
}

func namesOf(steps []Step) (names []string) {
	for _, s := range steps {
		names = append(names, s.Name)
	}
	return names
}

func TestAStepIsNamedAfterItsTargetAndKeepsItsFormerName(t *testing.T) {
	t.Parallel()
	redis := func(name, target string) sighting {
		return sighting{call: call{process: "web", name: name, target: target}}
	}
	order := func(code, shard string) []sighting {
		return []sighting{
			{call: call{process: "web", name: "COMMIT", writes: "INSERT orders, UPDATE stock"}},
			redis("SET", "lock:"+code), redis("LPUSH", "celery (index)"), redis("LPUSH", "celery (send)"), redis("INCR", shard),
		}
	}
	beat := []sighting{redis("SET", "heartbeat")}
	steps := stepsOf([][]sighting{order("ABCDE", "left:x"), order("FGHJK", "left:x"), order("LMNPQ", "right")}, [][]sighting{beat, beat, beat})
	require.Equal(t, []string{"COMMIT orders", "SET lock:*", "LPUSH celery (index)", "LPUSH celery (send)", "INCR"}, namesOf(steps))
	for _, name := range []string{"web: LPUSH #2", "web: LPUSH celery (send)"} {
		for i, s := range steps {
			require.Equal(t, i == 3, (&Application{OnlyStep: name}).chosenStep(s), "%s: %s", name, s.Name)
		}
	}
}

func TestOfALoopOnlyTheFirstAndTheLastStatementCount(t *testing.T) {
	t.Parallel()
	read := func(name string) sighting { return sighting{call: call{process: "web", name: name, shape: name}} }
	item, poll := read("SELECT items"), read("SELECT jobs")
	order := []sighting{item, item, poll, {call: call{process: "web", name: "INSERT orders"}}, item, item, read("INSERT orders")}
	steps, statements := learnFrom([][]sighting{order, order, order}, [][]sighting{{poll}, {poll}, {poll}})
	require.Equal(t, []string{"INSERT orders"}, namesOf(steps))
	require.Equal(t, []string{"SELECT items", "SELECT items #2", "INSERT orders #2"}, namesOf(statements))
	require.Equal(t, []int{0, 1, 3}, []int{statements[0].After, statements[1].After, statements[1].nth})
}

func TestAnExtraCallOfOneOrderMovesNoStatement(t *testing.T) {
	t.Parallel()
	own := func(name, shape string) sighting {
		return sighting{call: call{process: "web", name: name, shape: shape}, own: true}
	}
	before, commit, after, send := own("SELECT users", "a"), own("COMMIT", ""), own("SELECT accounts", "b"), own("final dot", "")
	usual := []sighting{before, commit, after, send}
	for name, extra := range map[string]sighting{"a read": own("SELECT blocked", "c"), "an equal read": after, "a write": own("UPDATE users", "")} {
		for order := range probes {
			busy := [][]sighting{usual, usual, usual}
			busy[order] = append([]sighting{extra}, usual...)
			steps, statements := learnFrom(busy, nil)
			require.Equal(t, []string{"COMMIT", "final dot"}, namesOf(steps))
			require.Equal(t, []string{"SELECT users", "SELECT accounts"}, namesOf(statements))
			require.Equal(t, []int{0, 1}, []int{statements[0].After, statements[1].After}, "%s in order %d", name, order)
		}
	}
}

func TestStepsLeaveOutPollingAndHeartbeats(t *testing.T) {
	t.Parallel()
	seen := func(process, name string, empty bool) sighting {
		return sighting{call: call{process: process, service: "redis", name: name, empty: empty}}
	}
	add, take, finish, note := seen("web", "add", false), seen("worker", "take", false), seen("worker", "finish", true), seen("worker", "note", false)
	poll, beat, rare := seen("worker", "take", true), seen("worker", "beat", false), seen("worker", "cleanup", false)
	order := []sighting{poll, add, beat, take, note, note, finish, poll}
	steps := stepsOf([][]sighting{order, order, append(order, rare, note)}, [][]sighting{{beat}, {beat, poll}, nil})
	var labels []string
	for _, s := range steps {
		labels = append(labels, s.Label())
		require.Equal(t, s.Name == "take", s.polled, s.Name)
	}
	require.Equal(t, []string{"web: add", "worker: take", "worker: note", "worker: note #2", "worker: finish"}, labels)
}

func TestAStepWithTheAddressCountsIfOneOrderLacksIt(t *testing.T) {
	t.Parallel()
	commit, send := sighting{call: call{process: "web", name: "COMMIT"}, own: true}, sighting{call: call{process: "worker", name: "send"}, own: true}
	steps := stepsOf([][]sighting{{commit, send}, {commit, send}, {send}}, nil)
	require.Len(t, steps, 2)
	require.Len(t, stepsOf([][]sighting{{commit, send}, {send}, {send}}, nil), 1)
}

func TestAJobIsTheSameStepAtEachPriority(t *testing.T) {
	for _, queue := range []string{"mail", "mail:*", "mail*"} {
		require.Equal(t, "mail (send)", targetOf(wire.Step{Target: queue, Task: "send"}))
	}
	require.Equal(t, "cart:*", targetOf(wire.Step{Target: "cart:*"}))
}

func TestAWriteBetweenTheOrdersIsBrokenOrListed(t *testing.T) {
	t.Parallel()
	write := func(service, name string) sighting {
		return sighting{call: call{process: "cron", service: service, name: name}}
	}
	lock, release, rare := write("postgres", "INSERT lock"), write("postgres", "DELETE lock"), write("postgres", "DELETE sessions")
	heartbeat, sent := write("redis", "Redis PUBLISH"), write("postgres", "UPDATE outbox")
	order, pause := []sighting{lock, sent, heartbeat, release}, []sighting{lock, heartbeat, release}
	p := probed{[][]sighting{order, order, order}, [][]sighting{pause, pause, append(pause, rare)}}
	steps, statements := p.learned(p.vocabulary(), nil)
	idle, unbroken := p.idleWrites(p.vocabulary(), nil, steps, statements)
	require.Equal(t, []string{"UPDATE outbox"}, namesOf(steps))
	require.Equal(t, []string{"INSERT lock", "DELETE lock"}, namesOf(idle))
	require.Equal(t, []string{"cron: DELETE sessions", "cron: Redis PUBLISH"}, unbroken)
}

func TestWhatOnlySomeOrdersChangeIsListed(t *testing.T) {
	t.Parallel()
	write := func(process, name string) sighting { return sighting{call: call{process: process, name: name}} }
	insert, update, beat := write("web", "INSERT orders"), write("worker", "UPDATE mails"), write("worker", "SET heartbeat")
	poll := sighting{call: call{process: "worker", name: "EVAL", empty: true}}
	p := probed{
		busy: [][]sighting{{insert, update, update, poll}, {insert, update, write("other", "DELETE jobs")}, {insert, beat, update}},
		idle: [][]sighting{{beat}, nil, nil},
	}
	steps, _ := p.learned(p.vocabulary(), nil)
	require.Equal(t, []string{"INSERT orders", "UPDATE mails"}, namesOf(steps))
	require.Equal(t, []string{"other: DELETE jobs", "worker: UPDATE mails #2"}, p.dropped(p.vocabulary(), steps))
}

func TestAStepIsChosenUnderAnyOfTheEqualProcesses(t *testing.T) {
	t.Parallel()
	step := Step{Process: "worker-1", Name: "LPUSH jobs", Former: "LPUSH"}
	for label, chosen := range map[string]bool{"worker-1: LPUSH jobs": true, "worker-2: LPUSH jobs": true, "worker-2: LPUSH": true, "web: LPUSH jobs": false} {
		require.Equal(t, chosen, (&Application{OnlyStep: label, Equal: Equal{"worker-2": "worker-1"}}).chosenStep(step), label)
	}
}

func TestThePollOfAnEqualProcessIsNotTheNextStep(t *testing.T) {
	t.Parallel()
	busy, idle := new(application.Process), new(application.Process)
	claim := Step{Process: "worker", call: call{process: "worker", name: "UPDATE mails"}}
	set := &trap{target: target{Step: claim}, needs: &claim}
	require.False(t, set.isNext(nil, busy))
	seen := []sighting{{call: claim.call, by: busy}}
	require.True(t, set.isNext(seen, busy))
	require.False(t, set.isNext(seen, idle))

	insert := Step{Process: "web", call: call{process: "web", name: "INSERT mails"}}
	set.needs = &insert
	require.True(t, set.isNext([]sighting{{call: insert.call, by: new(application.Process)}}, idle), "any of them may take the order")
}
