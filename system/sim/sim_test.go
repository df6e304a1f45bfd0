package sim

import (
	"flag"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

var most = flag.Int("faults", 2, "try all schedules of one customer with at most so many faults")

func init() { _ = flag.Set("rapid.checks", "3000") } // the command line may say more

var policies = []string{"at-least-once", "at-most-once", "idempotent"}

func TestEmailsArriveWithoutFaults(t *testing.T) {
	for _, customers := range [][]string{{"c"}, {"c", "cx", "xc", "cxr", "ccxrxy"}} {
		res := simulate(t, schedule{Policy: "at-least-once", Customers: customers}, true)
		t.Log("\n" + res.log)
		if res.wrong != "" {
			t.Error(res.wrong)
		}
	}
}

func TestEveryScheduleWithOneFault(t *testing.T) { everySchedule(t, 1) }

func TestLongEveryScheduleWithFewFaults(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-long runs it")
	}
	everySchedule(t, *most)
}

// everySchedule tries all schedules of one customer, those with the fewest
// faults first: what fails needs no shrinking.
func everySchedule(t *testing.T, most int) {
	began, n := time.Now(), 0
	for _, events := range []string{"c", "cx"} {
		for _, policy := range policies {
			n += every(t, schedule{Policy: policy, Customers: []string{events}}, most)
			t.Logf("%d schedules, %s", n, time.Since(began))
		}
	}
}

func every(t *testing.T, s schedule, most int) (n int) {
	row := [][]fault{nil}
	for faults := 0; faults <= most; faults++ {
		var longer [][]fault
		for _, f := range row {
			s.Faults = f
			res := simulate(t, s, false)
			n++
			if res.wrong != "" {
				t.Fatalf("%s, after %d schedules\n%s", res.wrong, n, simulate(t, s, true).log)
			}
			if faults == most {
				continue
			}
			after := res.places
			if faults > 0 {
				last := f[faults-1]
				after = after[1+slices.IndexFunc(after, func(p place) bool { return p.who == last.Who && p.step == last.Step }):]
			}
			for _, p := range after {
				for _, k := range faultsOf(p.name) {
					if k == goesOn && (p.who == "bridge" || p.who == "sweeper" || len(s.Customers[0]) == 1) {
						continue
					}
					longer = append(longer, append(slices.Clone(f), fault{p.who, p.step, k}))
				}
			}
		}
		row = longer
	}
	return n
}

func TestSeveralCustomers(t *testing.T) {
	kinds := []kind{refused, replyLost, dies, pauses, panics, sessionCut, loses, rejected, notAllowed, slow, outage, failsOn, goesOn}
	faults := rapid.Custom(func(t *rapid.T) fault {
		return fault{
			Who:  rapid.SampledFrom([]string{"0", "1", "2", "bridge", "sweeper"}).Draw(t, "who"),
			Step: rapid.IntRange(0, 20).Draw(t, "step"), Kind: rapid.SampledFrom(kinds).Draw(t, "kind"),
		}
	})
	rapid.Check(t, func(rt *rapid.T) {
		s := schedule{
			Policy:    rapid.SampledFrom(policies).Draw(rt, "policy"),
			Customers: rapid.SliceOfN(rapid.StringOfN(rapid.SampledFrom([]rune("cxry")), 1, 4, -1), 1, 3).Draw(rt, "customers"),
			Faults:    rapid.SliceOfN(faults, 0, 6).Draw(rt, "faults"),
		}
		if res := simulate(t, s, false); res.wrong != "" {
			rt.Log("\n" + simulate(t, s, true).log)
			rt.Fatal(kindOf(res.wrong))
		}
	})
}

// kindOf returns the constant part of a violation: rapid keeps to one text while it shrinks.
func kindOf(wrong string) string {
	first, _, _ := strings.Cut(wrong, ":")
	return first
}
