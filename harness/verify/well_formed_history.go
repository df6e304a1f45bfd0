package verify

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"mailproof/harness/evidence"
)

// Its findings are the harness's fault, and nothing else is evaluated then.
var wellFormedHistory = Check{
	Name:      "well-formed-history",
	Statement: "The evidence is complete and consistent. Every record is well-formed, and no client had two operations open. No attempt or change is missing. The last change of each row matches its final state.",
	Run:       checkWellFormed,
}

func checkWellFormed(e *Evidence, r *Report) {
	harness := func(key, format string, args ...any) { r.Find(HarnessError, key, format, args...) }
	r.Looked(len(e.Ops) + len(e.Attempts) + len(e.Changes) + len(e.faults))
	for _, p := range e.Problems {
		harness("", "%v", p)
	}
	for _, x := range e.Refused {
		harness("", "the recorder refused a record of kind %s: %s", x.Kind, x.Reason)
	}
	if e.Meta == nil {
		harness("", "there is no meta record: nothing says by what to evaluate")
		return
	}
	if e.Final == nil {
		harness("", "there is no final record: the run ended before what was left had been read")
		return
	}
	if jump := e.ClockJump(); jump.Abs() > clockTolerance {
		harness("", "the machine's wall clock jumped by %s during the run: commits cannot be ordered against other events", jump.Round(time.Millisecond))
	}
	checkParams(e.config.Params, harness)
	checkClients(e.Ops, harness)
	checkWhole(e.Attempts, e.Changes, e.Final, harness)
	checkLogEnds(e, harness)
}

// clockTolerance covers NTP, and the time between the readings of the two clocks on a busy machine.
const clockTolerance = 2 * time.Second

type harnessFinding func(key, format string, args ...any)

func checkParams(params map[string]string, harness harnessFinding) {
	for _, name := range []string{evidence.ParamSendDeadline, evidence.ParamReplyDeadline, evidence.ParamStaleAfter, evidence.ParamDrain, evidence.ParamSweepGrace, evidence.ParamTicketSweepGrace} {
		if text, ok := params[name]; ok {
			if _, err := time.ParseDuration(text); err != nil {
				harness("", "param %s: %v", name, err)
			}
		}
	}
	if text, ok := params[evidence.ParamArrivals]; ok {
		if _, err := strconv.Atoi(text); err != nil {
			harness("", "param %s: %v", evidence.ParamArrivals, err)
		}
	}
}

// checkClients looks for a client with two operations open at once. The
// recorder refuses that; a history made elsewhere may hold it.
func checkClients(ops []evidence.Op, harness harnessFinding) {
	open := map[string]*evidence.Op{}
	for i := range ops {
		o := &ops[i]
		if o.Client == "" {
			continue
		}
		if before := open[o.Client]; before != nil && o.Call < before.Return {
			harness(o.Key, "client %s called %s while its %s of %s was open", o.Client, o.Name, before.Name, before.Key)
		}
		open[o.Client] = o
	}
}

// checkWhole finds missing records, which could hide a duplicate. Attempts and changes are
// numbered from 1 without gaps, and each collector reports its total.
func checkWhole(attempts []evidence.Attempt, changes []evidence.Change, final *evidence.Final, harness harnessFinding) {
	ids := make([]int64, len(attempts))
	for i := range attempts {
		ids[i] = attempts[i].ID
	}
	if hole := firstHole(ids); hole != 0 {
		harness("", "the ledger holds %d attempts, and none (or more than one) of number %d", len(ids), hole)
	}
	orders := map[string][]int64{}
	for i := range changes {
		db := changes[i].Database
		orders[db] = append(orders[db], changes[i].Order)
	}
	for _, db := range slices.Sorted(maps.Keys(orders)) {
		if hole := firstHole(orders[db]); hole != 0 {
			harness("", "the log of %s holds %d changes, and none (or more than one) of order %d", db, len(orders[db]), hole)
		}
	}
	for _, what := range slices.Sorted(maps.Keys(final.Counted)) {
		have := int64(len(ids))
		if db, ok := strings.CutPrefix(what, evidence.CountedChanges); ok {
			have = int64(len(orders[db]))
		} else if what != evidence.CountedAttempts {
			continue // a newer harness counted it
		}
		if n := final.Counted[what]; n != have {
			harness("", "%d %s were collected, and the history holds %d", n, what, have)
		}
	}
}

// firstHole is the first number of 1, 2, 3 … that does not stand in its place; 0
// where all do.
func firstHole(numbers []int64) int64 {
	slices.Sort(numbers)
	for i, n := range numbers {
		if n != int64(i+1) {
			return int64(i + 1)
		}
	}
	return 0
}

// checkLogEnds compares the last status in the log with the final row. A difference means that
// the log is incomplete.
func checkLogEnds(e *Evidence, harness harnessFinding) {
	if !hasWAL(e.Columns.Mails, e.Changes) {
		return
	}
	for _, m := range e.Mails.All {
		if e.Ending.inFlight(m) {
			continue
		}
		if len(m.Rows) == 0 && len(m.Transitions) > 0 && m.Transitions[len(m.Transitions)-1].Op != "DELETE" {
			// No other check would notice that the row of a delivered email was not read.
			harness(m.Key, "the log leaves a row at %q, and none was read at the end", m.Transitions[len(m.Transitions)-1].To)
			continue
		}
		if len(m.Rows) != 1 || m.rowsMade() > 1 || e.Ending.waiting(m) {
			continue // one-row-per-key and quiesced evaluate those
		}
		i := slices.IndexFunc(m.Transitions, func(tr Transition) bool { return tr.Op != "DELETE" })
		if i < 0 {
			harness(m.Key, "the row is %s and the log holds no change of it", m.State())
			continue
		}
		last := m.Transitions[len(m.Transitions)-1]
		if !strings.EqualFold(last.To, m.State()) {
			harness(m.Key, "the row is %s, the log ends at %q", m.State(), last.To)
		}
	}
}
