package verify_test

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

func TestOutcomesOfEachRowAddUp(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w, defects := drawWorld(t), mutations()
		if rapid.Bool().Draw(t, "with a defect") {
			defect := defects[rapid.SampledFrom(slices.Sorted(maps.Keys(defects))).Draw(t, "defect")]
			if sites := defect.sites(w); len(sites) > 0 {
				defect.apply(w, rapid.SampledFrom(sites).Draw(t, "site"))
			}
		}
		res := w.evaluate()
		rows := map[*verify.Counts]verify.Outcomes{&res.Counts: res.Outcomes}
		if res.Counts.Campaign != nil {
			rows[res.Counts.Campaign] = res.Marketing
		}
		for counts, o := range rows {
			require.Equal(t, o.Confirmed, o.Delivered+o.Cancelled+o.Alerted+o.Lost+o.Pending+o.Discarded)
			require.InDelta(t, counts.Confirmed, o.Confirmed, float64(o.Lost), "only a lost email counts without a response")
			require.Equal(t, []int{counts.Lost, counts.Duplicates}, []int{o.Lost, o.Duplicates})
			require.Equal(t, o.Delivered, o.Latency.N)
			require.GreaterOrEqual(t, o.Latency.Max, 0.0)
			if res.Verdict == verify.Pass {
				require.Zero(t, o.Lost+o.Pending+o.Forbidden)
			}
		}
	})
}

func TestOutcomesPutEachMessageInItsColumn(t *testing.T) {
	t.Parallel()
	twice := func(m *mail) { m.confirmed().claimed(worker).try(lost250).try().sent() }
	for name, c := range map[string]struct {
		policy string
		life   func(*mail)
		want   verify.Outcomes
	}{
		"cancelled":   {"at-most-once", func(m *mail) { m.confirmed().cancelled() }, verify.Outcomes{Confirmed: 1, Cancelled: 1}},
		"no row":      {"at-most-once", func(m *mail) { m.op("confirm", evidence.OpOK) }, verify.Outcomes{Confirmed: 1, Lost: 1}},
		"no response": {"at-most-once", func(m *mail) { m.op("confirm", evidence.OpUnknown) }, verify.Outcomes{}},
		"in progress": {"at-most-once", func(m *mail) { m.confirmed() }, verify.Outcomes{Confirmed: 1, Pending: 1}},
		"rejected": {
			"at-most-once", func(m *mail) { m.confirmed().claimed(worker).try(refuse("550 5.1.1 no")).dead() },
			verify.Outcomes{Confirmed: 1, Alerted: 1},
		},
		"DEAD, but it arrived": {
			"at-most-once", func(m *mail) { m.confirmed().claimed(worker).try(lost250).dead() },
			verify.Outcomes{Confirmed: 1, Delivered: 1, LostReplies: 1},
		},
		"a ticket and its SMS": {
			"at-most-once", func(m *mail) { m.withSMS().arrives().claimed(worker).try(byTwilio).sent() },
			verify.Outcomes{Confirmed: 2, Delivered: 2, SMS: 1},
		},
		"twice, as the policy allows": {"at-least-once", twice, verify.Outcomes{Confirmed: 1, Delivered: 1, Duplicates: 1, LostReplies: 1}},
		"twice, against the policy":   {"at-most-once", twice, verify.Outcomes{Confirmed: 1, Delivered: 1, Duplicates: 1, Forbidden: 1, LostReplies: 1}},
		"twice without a cause": {
			"at-least-once", func(m *mail) { m.confirmed().claimed(worker).try().try().sent() },
			verify.Outcomes{Confirmed: 1, Delivered: 1, Duplicates: 1, Forbidden: 1},
		},
	} {
		w := newWorld(c.policy, "plain")
		c.life(w.mail("b1"))
		got := w.rest().evaluate().Outcomes
		got.Latency = verify.Latency{}
		require.Equal(t, c.want, got, name)
	}
}

// The sender is killed two seconds after the reply, and has not recorded it.
func TestADuplicateIsForbiddenOnlyIfItsCheckFails(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		policy               string
		busyCores            float64
		want                 verify.Verdict
		forbidden, undecided int
	}{
		"an idle machine":    {"at-least-once", 0, verify.Fail, 1, 0},
		"a busy machine":     {"at-least-once", 1.8, verify.Invalid, 0, 1},
		"against the policy": {"at-most-once", 1.8, verify.Fail, 1, 0},
	} {
		w := newWorld(c.policy, "plain")
		w.mail("b0").delivered() // shows how fast an outcome is recorded
		m := w.mail("b1").confirmed().claimed("notifyd-1.w1").try()
		w.pass(2*time.Second).process("notifyd-1", "killed")
		m.after(simLease).claimed("notifyd-2.w1").try().sent()
		w.add(evidence.Record{T: w.now, Kind: evidence.KindMachine, Machine: &evidence.Machine{Seconds: 60, Cores: 2, Others: 60 * c.busyCores}})
		res := w.rest().evaluate()
		require.Equal(t, c.want, res.Verdict, "%s: %s", name, explain(res))
		require.Equal(t, c.forbidden, res.Outcomes.Forbidden, name)
		require.Equal(t, c.undecided, res.Outcomes.Undecided, name)
	}
}

func TestOutcomesMeasureADelayedRequestFromItsTime(t *testing.T) {
	t.Parallel()
	w := newWorld("at-most-once", "plain")
	m := w.asked("b0001", evidence.Terms{SendAfter: w.meta.Wall.Add(time.Hour)})
	w.pass(time.Hour + time.Minute)
	m.claimed(worker).try().sent()
	require.InDelta(t, 60_000, w.rest().evaluate().Outcomes.Latency.P95, 5000)
}
