package sim

import (
	"flag"
	"slices"
	"testing"
	"time"
)

var most = flag.Int("faults", 2, "try all schedules of one customer with at most so many faults")

func init() { _ = flag.Set("rapid.checks", "3000") } // the command line may say more

var policies = []string{"at-least-once", "at-most-once", "idempotent"}

func TestEmailsArriveWithoutFaults(t *testing.T) {
	for _, customers := range [][]string{{"c"}, {"c", "cx", "xc", "cxr", "ccxrxy"}, {"cq", "qz", "zq", "xq", "yc"}} {
		s := schedule{Policy: "at-least-once", Customers: customers}
		if res := simulate(t, s); res.wrong != "" {
			t.Error(report(s, res, wholeTimeline))
		}
	}
}

func TestEveryScheduleWithOneFault(t *testing.T) {
	everySchedule(t, 1)
	for _, events := range []string{"qz", "qx"} {
		for together := range 2 {
			every(t, schedule{Policy: "at-most-once", Customers: []string{events}, Together: together}, 1)
		}
	}
}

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
			res := simulate(t, s)
			n++
			if res.wrong != "" {
				t.Fatalf("after %d schedules\n%s", n, report(s, res, wholeTimeline))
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
					if k == goesOn && (p.who != "0" || len(s.Customers[0]) == 1) {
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
