package verify

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"mailproof/harness/evidence"
)

// assurance makes a run invalid that proves nothing. Most known harnesses have passed runs
// without traffic, or with faults that never took effect.
var assurance = Check{
	Name:      "assurance",
	Statement: "The run can prove something: it started empty, the traffic was made, every planned fault was seen to take effect.",
	Run:       checkAssurance,
}

func checkAssurance(e *Evidence, r *Report) {
	invalid := func(key, format string, args ...any) { r.Find(Invalid, key, format, args...) }
	r.Looked(len(e.Ops) + len(e.faults))
	checkTraffic(e.config, e.Mails, e.Ops, invalid)
	checkFaults(e.config, e.faults, invalid)
	checkEmptyStart(e.Mails, e.Ops, e.Attempts, invalid)
}

func checkTraffic(config *systemConfig, mails *MailIndex, ops []evidence.Op, invalid harnessFinding) {
	confirmed := 0
	for _, m := range mails.All {
		if m.Confirmed() && m.Campaign == "" {
			confirmed++
		}
	}
	if confirmed < config.Minimums.Confirmed {
		invalid("", "%d confirmations were acknowledged, the minimum is %d", confirmed, config.Minimums.Confirmed)
	}
	if len(ops) == 0 {
		invalid("", "no client made an operation")
	}
	okays, kinds := map[string]int{}, []string{}
	made := map[[2]string]bool{}
	for i := range ops {
		o := &ops[i]
		if _, seen := okays[o.Name]; !seen {
			okays[o.Name] = 0
			kinds = append(kinds, o.Name)
		}
		if o.Outcome == evidence.OpOK || o.Refused() || o.RolledBack {
			okays[o.Name]++
		}
		if o.Campaign == nil && o.Name != refusal && o.Name != evidence.OpCommand { // these are not arrivals of the schedule
			made[[2]string{o.Name, o.Key}] = true
		}
	}
	for _, kind := range kinds {
		if okays[kind] == 0 {
			invalid("", "no %s was ever acknowledged", kind)
		}
	}
	// A malformed number was reported by well-formed-history.
	if planned, err := strconv.Atoi(config.Params[evidence.ParamArrivals]); err == nil && len(made) < planned {
		invalid("", "%d of %d scheduled operations were made", len(made), planned)
	}
}

func checkFaults(config *systemConfig, faults faultLog, invalid harnessFinding) {
	installed, recorded, injections := 0, map[string]bool{}, map[string]int{}
	for i := range faults {
		f := &faults[i]
		recorded[f.Name] = true
		injections[f.Name] += f.Count
		switch f.Outcome {
		case evidence.Indeterminate:
			invalid("", "it is not known whether fault %s on %s took hold%s", f.Name, f.Target, reasonOf(f))
		case evidence.Installed:
			installed++
			if f.Unfinished {
				invalid("", "fault %s on %s did not finish%s", f.Name, f.Target, reasonOf(f))
			} else if f.Witness == "" {
				invalid("", "fault %s on %s was injected, and nothing shows that it took effect", f.Name, f.Target)
			} else if f.Count == 0 {
				invalid("", "fault %s on %s was injected and took effect 0 times", f.Name, f.Target)
			}
		}
	}
	if installed < config.Minimums.Faults {
		invalid("", "%d faults were injected, the minimum is %d", installed, config.Minimums.Faults)
	}
	for _, name := range slices.Sorted(maps.Keys(config.Minimums.Injections)) {
		if least := config.Minimums.Injections[name]; injections[name] < least {
			invalid("", "fault %s took effect %d times, the minimum is %d", name, injections[name], least)
		}
	}
	for _, name := range splitList(config.Params[evidence.ParamFaults]) {
		if !recorded[name] {
			invalid("", "fault %s was planned, and the history holds no record of it", name)
		}
	}
}

// reasonOf returns the first line of a fault's error, for the end of a finding.
func reasonOf(f *evidence.Fault) string {
	if f.Reason == "" {
		return ""
	}
	line, _, _ := strings.Cut(f.Reason, "\n")
	return ": " + line
}

// checkEmptyStart finds leftovers of an earlier run: an email that reached the
// mail server, or a row that stood, before the first operation.
func checkEmptyStart(mails *MailIndex, ops []evidence.Op, attempts []evidence.Attempt, invalid harnessFinding) {
	if len(ops) == 0 {
		return
	}
	first := ops[0].Call
	isEmail := func(a evidence.Attempt) bool { return a.DotAt > 0 || !strings.HasSuffix(a.Client, ".probe") }
	if i := slices.IndexFunc(attempts, isEmail); i >= 0 && attempts[i].From < first {
		a := &attempts[i]
		invalid(a.Key, "attempt %d began %d ms before the first operation: the start was not empty", a.ID, (first-a.From)/1e6)
	}
	for _, m := range mails.All {
		if len(m.Transitions) > 0 && m.Transitions[0].Op != "INSERT" {
			invalid(m.Key, "the first change of its row in the log is an %s: the table was not empty at the start", m.Transitions[0].Op)
		}
	}
}
