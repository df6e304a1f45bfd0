package search

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
)

// Coverage counts the emails that were in a state when a fault began: fault → state → emails.
// Under the state "while " and the name of another fault, it counts how often the fault began inside that one.
type Coverage map[string]map[string]int

// justNow is how long a final state counts after an email has entered it.
const justNow = int64(time.Second)

// reaction is how long a fault takes to begin once an email has entered a state.
const reaction = int64(100 * time.Millisecond)

// add counts what a run has visited. It reads the states from the write-ahead log.
func (c Coverage) add(h *evidence.History) {
	for _, f := range h.Faults {
		if !tookEffect(&f) || !slices.Contains(runner.SearchedFaults(false), f.Name) {
			continue
		}
		type entered struct {
			state string
			at    int64
		}
		began := f.Start
		if losesAnswer(f.Name) {
			began = f.End // from Start on it waits for the answer
		}
		// A fault of a process may first wait for a session, or for another fault.
		if i := slices.IndexFunc(h.Processes, func(p evidence.Process) bool {
			return f.ActsOn(p.Name) && p.At >= f.Start && p.At <= f.End && p.Event == eventOf[kind(f.Name).Effect]
		}); i >= 0 {
			began = h.Processes[i].At
		}
		c.addPairs(h, f.Name, began)
		rows := map[string]entered{}
		for i := range h.Changes {
			ch := &h.Changes[i]
			if state := runner.StateOf(ch); state != "" && ch.At <= began {
				if row := ch.Database + ch.Row; began-ch.At < reaction {
					c.visit(f.Name, state)
					delete(rows, row)
				} else {
					rows[row] = entered{state, ch.At}
				}
			}
		}
		for _, row := range rows {
			if moves := []string{"WRITTEN", "PENDING", "SENDING", "FAILED"}; slices.Contains(moves, row.state) || began-row.at < justNow {
				c.visit(f.Name, row.state)
			}
		}
	}
}

func tookEffect(f *evidence.Fault) bool { return f.Outcome == evidence.Installed && f.Witness != "" }

// eventOf is the event of a process with which an effect begins.
var eventOf = map[evidence.Effect]string{evidence.Killed: "killed", evidence.Paused: "paused", evidence.Stopped: "terminated"}

// losesAnswer reports a fault that waits for an answer of a database or a broker, and loses it.
func losesAnswer(fault string) bool {
	k := kind(fault)
	return k.Effect == evidence.AnswerLost && !k.Breaks(evidence.MailServer)
}

func needsAttempt(fault string) bool { return runner.FaultNeeds(fault, faults.NeedsAttempt) }

// certain reports a fault that always has a witness.
func certain(fault string) bool {
	k, _ := faults.Find(faults.BuiltIn, fault)
	return k.Certain
}

func (c Coverage) visit(fault, state string) {
	if !meets(fault, state) {
		return
	}
	if c[fault] == nil {
		c[fault] = map[string]int{}
	}
	c[fault][state]++
}

// field is a fault that begins while an email is in a state.
type field struct{ fault, state string }

// meets reports whether a fault can do anything to an email in a state: some are never sent again.
// Only an SMTP server rejects emails here, which is the way to FAILED.
func meets(fault, state string) bool {
	if runner.FaultNeeds(fault, faults.NeedsDead) {
		return state == "DEAD"
	}
	if runner.FaultNeeds(fault, faults.NeedsUnknown) {
		return state == "UNKNOWN"
	}
	if runner.FaultNeeds(fault, faults.NeedsDesk|faults.NeedsList|faults.NeedsOwnRun) { // it has emails of its own
		return state == "PENDING"
	}
	if state == "FAILED" && runner.FaultNeeds(fault, faults.NeedsHTTP) {
		return false
	}
	return !needsAttempt(fault) || !slices.Contains([]string{"SENT", "CANCELLED", "UNKNOWN", "DEAD"}, state)
}

func fields(monolith bool) (all []field) {
	for _, fault := range runner.SearchedFaults(monolith) {
		for _, state := range runner.States(monolith) {
			if meets(fault, state) {
				all = append(all, field{fault, state})
			}
		}
	}
	return all
}

// wanted returns the fields to draw from: those of faults that were never injected, or else the
// unvisited ones. Otherwise it returns all, and repeats those with few visits.
func (c Coverage) wanted(fields []field) (all []field) {
	for _, visited := range []func(field) bool{
		func(f field) bool { return len(c[f.fault]) > 0 },
		func(f field) bool { return c[f.fault][f.state] > 0 },
	} {
		if left := slices.DeleteFunc(slices.Clone(fields), visited); len(left) > 0 {
			return left
		}
	}
	for _, f := range fields {
		all = append(all, slices.Repeat([]field{f}, 1+8/(1+c[f.fault][f.state]))...)
	}
	return all
}

// empty returns the fields that were never visited.
func (c Coverage) empty(monolith bool) []field {
	return slices.DeleteFunc(fields(monolith), func(f field) bool { return c[f.fault][f.state] > 0 })
}

// Visited returns how many fields were visited, of how many.
func (c Coverage) Visited(monolith bool) (visited, of int) {
	of = len(fields(monolith))
	return of - len(c.empty(monolith)), of
}

func (c Coverage) clone() Coverage {
	same := Coverage{}
	for fault, states := range c {
		same[fault] = maps.Clone(states)
	}
	return same
}

// Table has a line for each fault, and a column for each state. Below it stand the pairs that were not visited.
func (c Coverage) Table(monolith bool) string {
	var b strings.Builder
	width := 0
	for _, fault := range runner.SearchedFaults(monolith) {
		width = max(width, len(fault))
	}
	fmt.Fprintf(&b, "%-*s", width, "fault, and emails then in")
	for _, state := range runner.States(monolith) {
		fmt.Fprintf(&b, " %9s", state)
	}
	for _, fault := range runner.SearchedFaults(monolith) {
		fmt.Fprintf(&b, "\n%-*s", width, fault)
		for _, state := range runner.States(monolith) {
			n := "·"
			if v := c[fault][state]; !meets(fault, state) {
				n = ""
			} else if v > 0 {
				n = fmt.Sprint(v)
			}
			fmt.Fprintf(&b, " %9s", n)
		}
	}
	return b.String() + "\n\n" + c.pairsLeft(monolith)
}

// LoadCoverage reads what earlier searches have visited; nothing if there is no such file.
func LoadCoverage(path string) (Coverage, error) {
	c := Coverage{}
	body, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return c, nil
	}
	if err == nil {
		err = json.Unmarshal(body, &c)
	}
	if err != nil {
		return nil, fmt.Errorf("coverage of earlier searches: %w", err)
	}
	return c, nil
}

func writeJSON(path string, v any) error {
	body, err := json.MarshalIndent(v, "", " ")
	if err == nil {
		err = os.WriteFile(path+".new", append(body, '\n'), 0o644)
	}
	if err == nil {
		err = os.Rename(path+".new", path)
	}
	if err != nil {
		return fmt.Errorf("writing %s: %w", path, err)
	}
	return nil
}
