package verify_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

// symptom is a history in which one check finds something.
type symptom struct {
	check, policy string
	tell          func(m *mail)
	edit          func(w *world) // after the end was read
}

func (s symptom) evaluate(w *world, machine evidence.Machine) verify.Result {
	w.mail("b0").delivered()
	s.tell(w.mail("b1"))
	w.pass(time.Minute).on(machine).rest()
	if s.edit != nil {
		s.edit(w)
	}
	return w.evaluate()
}

func published(m *mail) {
	m.op("confirm", evidence.OpOK)
	m.relayed()
	m.w.final.Pending = map[string]string{m.key: "published, not yet with the mail service"}
}

func consumedUpTo(offset int64) func(w *world) {
	return func(w *world) { w.final.Committed = map[int32]int64{0: offset} }
}

func exits(detail string, events ...string) func(m *mail) {
	return func(m *mail) {
		w := m.delivered().w
		for _, event := range append(events, "exited") {
			w.process("notifyd-1", event)
		}
		w.records[len(w.records)-1].Process.Detail = detail
	}
}

var slowSymptoms = map[string]symptom{
	"its event waits in Kafka": {"nothing-lost", "at-most-once", published, consumedUpTo(1)},
	"its row waits":            {"nothing-lost", "at-most-once", func(m *mail) { m.confirmed() }, nil},
	"its alert waits": {"nothing-lost", "at-most-once", func(m *mail) {
		m.confirmed().claimed(worker).try(lostBeforeStored).unknown().alerts = nil
	}, nil},
	"a further claim": {"failures-have-a-cause", "at-most-once", func(m *mail) {
		m.confirmed().claimed(worker).try(brokenOff).failed().claimed(worker).try().sent()
	}, nil},
	"a low count": {"counters-are-true", "at-most-once", func(m *mail) { m.delivered() }, func(w *world) {
		w.final.Counters[`claims_total{answer="won"}`]--
	}},
	"a message waits in its queue": {"queue-conservation", "at-most-once", func(m *mail) { m.delivered() }, func(w *world) {
		w.final.Queues[0].Messages = 1
	}},
	"an event is published again": {"repeats-explained", "at-most-once", func(m *mail) { m.delivered().topic = 2 }, func(w *world) {
		w.final.Topic[2].Producer = ""
	}},
	"a service exits late": {"no-crash", "at-most-once", exits("exit status 1", "terminated"), nil},
	"a duplicate after an expired lease": {"duplicates-explained", "at-least-once", func(m *mail) {
		m.confirmed().claimed(worker).try().after(simLease + time.Second).claimed("notifyd-2.w1").try().sent()
	}, nil},
}

func verdictOf(res verify.Result, check string) verify.Verdict {
	worst := verify.Pass
	for _, f := range res.Findings {
		if f.Invariant == check {
			worst = verify.Worse(worst, f.Verdict)
		}
	}
	return worst
}

func TestTheMachineDecidesAboutWhatSlownessCanExplain(t *testing.T) {
	t.Parallel()
	for story, s := range slowSymptoms {
		for name, machine := range machines {
			res := s.evaluate(newWorld(s.policy, "plain"), machine.Machine)
			require.Equal(t, machine.want, verdictOf(res, s.check), "%s, %s: %s", story, name, explain(res))
			require.Equal(t, machine.want, res.Verdict, "%s, %s: %s", story, name, explain(res))
			if machine.want == verify.Invalid {
				require.Zero(t, res.Counts.Lost+res.Outcomes.Lost+res.Outcomes.Forbidden, "%s, %s", story, name)
			}
		}
	}
}

func TestASavedRunKeepsItsFailure(t *testing.T) {
	t.Parallel()
	for story, s := range slowSymptoms {
		res := s.evaluate(newWorld(s.policy, "plain").ofEarlierRelease(), machines["beside other programs"].Machine)
		require.Equal(t, verify.Fail, verdictOf(res, s.check), "%s: %s", story, explain(res))
	}
}

func TestNoMachineExcusesWhatSlownessCannotExplain(t *testing.T) {
	t.Parallel()
	for story, s := range map[string]symptom{
		"its event was consumed, and it has no row": {"nothing-lost", "at-most-once", published, consumedUpTo(2)},
		"it is nowhere":         {"nothing-lost", "at-most-once", func(m *mail) { m.op("confirm", evidence.OpOK) }, nil},
		"SENT without a copy":   {"sent-is-true", "at-most-once", func(m *mail) { m.confirmed().timesOut().sent() }, nil},
		"a forbidden duplicate": {"duplicates-explained", "at-most-once", slowSymptoms["a duplicate after an expired lease"].tell, nil},
		"a duplicate without a timeout": {"duplicates-explained", "at-least-once", func(m *mail) {
			m.confirmed().claimed(worker).try().unclear().claimed(worker).try().sent()
		}, nil},
		"a high count": {"counters-are-true", "at-most-once", func(m *mail) { m.delivered() }, func(w *world) {
			w.final.Counters[`claims_total{answer="won"}`]++
		}},
		"a service exits unasked": {"no-crash", "at-most-once", exits("exit status 1"), nil},
		"a panic": {"no-crash", "at-most-once", func(m *mail) { m.delivered() }, func(w *world) {
			w.final.Logs[0].Panics = []string{"panic: boom"}
		}},
	} {
		for name, machine := range machines {
			res := s.evaluate(newWorld(s.policy, "plain"), machine.Machine)
			require.Equal(t, verify.Fail, verdictOf(res, s.check), "%s, %s: %s", story, name, explain(res))
		}
	}
}

// The last ticket passes the events ahead of it, among them the cancellation of an email that is then tried again.
func TestABacklogThatPiledUpExplainsAPassedCancellation(t *testing.T) {
	t.Parallel()
	for backlog, want := range map[int]verify.Verdict{10: verify.Fail, 600: verify.Invalid} {
		w := newWorld("at-most-once", "plain")
		m := w.mail("first").confirmed().claimed(worker).try(refuse("451 later"))
		m.op("cancel", evidence.OpOK)
		var ahead []*mail
		for i := range backlog {
			one := w.mail(simName(i))
			one.op("confirm", evidence.OpOK)
			ahead = append(ahead, one.relayed())
		}
		w.mail("last").delivered()
		m.failed().claimed(worker).try().sent()
		for _, one := range ahead {
			one.arrives().claimed(worker).try().sent()
		}
		w.on(machines["stalled"].Machine).rest()
		for i := range w.final.Topic {
			w.final.Topic[i].Offset *= 2
		}
		w.final.Topic = append(w.final.Topic, evidence.TopicRecord{Offset: 1, Key: m.key, Booking: m.booking, Type: "BookingCancelled"})
		require.Equal(t, want, verdictOf(w.evaluate(), "cancel-is-honoured"), backlog)
	}
}

// A time limit was missed from second 300 to second 600, on two cores.
func TestWhenADisturbanceCounts(t *testing.T) {
	t.Parallel()
	const second = int64(time.Second)
	stall := evidence.Machine{Seconds: 2, Stall: 1}
	starved := evidence.Machine{Seconds: 2, Others: 3.9}
	busy := evidence.Machine{Seconds: 2, Others: 2}
	for name, c := range map[string]struct {
		reading  evidence.Machine
		from, to int64
		want     verify.Verdict
	}{
		"a stall meanwhile":                 {stall, 400, 402, verify.Invalid},
		"a stall one hold before":           {stall, 226, 228, verify.Invalid},
		"a stall long before":               {stall, 100, 102, verify.Fail},
		"a stall afterwards":                {stall, 610, 612, verify.Fail},
		"starved in one reading":            {starved, 400, 402, verify.Invalid},
		"starved one lease before":          {starved, 238, 240, verify.Invalid},
		"busy for a short part of the span": {busy, 400, 420, verify.Invalid},
		"busy for a moment":                 {busy, 400, 402, verify.Fail},
		"busy one lease before":             {busy, 220, 240, verify.Fail},
	} {
		h := &evidence.History{Meta: &evidence.Meta{Params: map[string]string{evidence.ParamMeasuresStalls: "true"}}}
		for at := int64(2); at <= 700; at += 2 {
			reading := evidence.Machine{Seconds: 2}
			if at > c.from && at <= c.to {
				reading = c.reading
			}
			reading.At = at * second
			reading.Cores = 2
			h.Machine = append(h.Machine, reading)
		}
		v, why := verify.MissedLimit(h, 300*second, 600*second)
		require.Equal(t, c.want, v, "%s%s", name, why)
	}
}

func TestAFailureMustSayWhetherSlownessCanExplainIt(t *testing.T) {
	t.Parallel()
	require.Equal(t, verify.HarnessError, verify.NoFailure(verify.Finding{}, verify.Fail).Verdict)
	require.Equal(t, verify.Undecided, verify.NoFailure(verify.Finding{}, verify.Undecided).Verdict)
}
