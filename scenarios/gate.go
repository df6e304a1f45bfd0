package scenarios

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/harness/verify/scenariocheck"
	"mailproof/reports"
)

// Criterion is one acceptance criterion of the notification system, and the scenario
// that decides it.
type Criterion struct {
	ID       string // AC1
	Text     string // what must hold, one line
	Scenario string
	// Variant is the one variant of it that counts; "" means each.
	Variant string
	// variants are those that count, in place of Variant, if there are several but not all.
	variants []string
	// Also is a second scenario that must pass, and AlsoBy what By is for it. May be empty.
	Also   string
	AlsoBy []string
	// further are more scenarios that must pass, each with its By.
	further []Criterion
	// By names the checks that decide it. Each must have looked at something in each
	// variant. A finding of any other check fails the criterion too, unless that check
	// decides another criterion of the same variant.
	By []string
	// Everywhere is for a criterion about the whole run: its checks count in every
	// scenario, and a failure of any other check does not count.
	Everywhere bool
	// RealDelays says that only the delays of the requirements decide it: with
	// others a pass is skipped.
	RealDelays bool
	// Missing returns what the evidence must hold and does not, "" for nothing. May be
	// nil.
	Missing func(results) string
	// Figure is what was measured, one line.
	Figure func(results) string
	// Evidence is the file of a variant's folder to look at first; "" means its history.
	Evidence string
}

// realDelays are those of M6-04.
func realDelays() []time.Duration {
	return []time.Duration{10 * time.Second, time.Minute, 5 * time.Minute}
}

// combinedID names the criterion that tests the whole promise at once. The gates of ecb38825 and earlier lack it.
const combinedID = "COMBINED"

// faultsID names the criterion of the failure scenarios. The gates of 90a51c68 and earlier lack it.
const faultsID = "FAULTS"

// Criteria are AC1 to AC8 (requirements, section 1), the combined test and the failure scenarios.
func Criteria() []Criterion {
	return []Criterion{
		{
			ID: "AC1", Text: "an event that arrives several times makes one row and one email",
			Scenario: "duplicate-events", By: []string{"duplicates-explained", "one-row-per-key", "nothing-lost", "content-and-recipient"},
			Figure: andSMS(func(r results) string {
				return fmt.Sprintf("each event arrived five times, and once more under a new id (%d extra records): %s", r.injections("duplicate-records")+r.injections("foreign-duplicate"), r.once())
			}),
		},
		{
			ID: "AC2", Text: "main queues and dead-letter queue are quorum queues, and main and retry queues have their dead-letter arguments",
			Scenario: "duplicate-events", By: []string{"quorum-queues"}, Everywhere: true,
			Missing: results.queuesMissing, Figure: results.queueTypes, Evidence: "queues.txt",
		},
		{
			ID: "AC3", Text: "the service is killed while it sends: delivered again, nothing lost",
			Scenario: "kill-mid-send", By: []string{"nothing-lost", "duplicates-explained", "single-flight"},
			Figure: andSMS(func(r results) string {
				return fmt.Sprintf("%d SIGKILLs, %d of them with a session held: %s", r.injections("kill-while-held")+r.injections("kill-at-random"), r.injections("kill-while-held"), r.perPolicy())
			}),
		},
		{
			ID: "AC4", Text: "SMTP fails for every email: exactly N attempts at growing delays, then dead letter, DEAD, alert",
			Scenario: "smtp-rejects-all", By: []string{"exact-attempts", "dead-justified", "retry-discipline", "nothing-lost"},
			RealDelays: true, Figure: andSMS(results.givenUp),
		},
		{
			ID: "AC5", Text: "permanent error: dead letter at once, no retry",
			Scenario: "permanent-errors", By: []string{scenariocheck.DeadAtOnce, scenariocheck.StillTried, "dead-justified"},
			Figure: andSMS(func(r results) string {
				return fmt.Sprintf("%.0f emails with a permanent error: %.3g attempts each, dead letter %s later (p95, %s); %.0f with a temporary error alongside them: %.3g attempts each",
					r.measured("emails with a permanent error"), r.measured(scenariocheck.AttemptsPermanent), milliseconds(r.measured(scenariocheck.DeadLetterDelay)), summary.WithKills(r.first().Kills > 0),
					r.measured("emails with a temporary error"), r.measured(scenariocheck.AttemptsTemporary))
			}),
		},
		{
			ID: "AC6", Text: "with 50k marketing emails queued, tickets CONFIRMED→sent p95 < 5 s",
			Scenario: floodName, Variant: runner.AtLeastOnce().Name(), By: []string{"ticket-latency", "backlog-present", "flood-is-accepted", "marketing-rate", "nothing-lost"},
			Figure: func(r results) string {
				return fmt.Sprintf("tickets p95 %s in the flood, %s alone (< 5 s), %s; at least %.0f marketing emails waited",
					milliseconds(r.measured("tickets in the flood, to SENT, p95")), milliseconds(r.measured("tickets alone, to SENT, p95")),
					summary.WithKills(r.first().Kills > 0), r.measured("marketing queue, shortest"))
			},
		},
		{
			ID: "AC7", Text: "replay from the dead-letter queue sends, and never sends an email twice",
			Scenario: "dlq-replay", By: []string{"duplicates-explained", "no-needless-send", "nothing-lost"},
			Figure: func(r results) string {
				return fmt.Sprintf("four operators replayed %d dead emails: %s", r.injections(faults.DeadThenReplayedName), r.once())
			},
		},
		{
			ID: "AC8", Text: "no hot loop: with SMTP down notifyd uses < 30 % CPU and redeliveries follow the delays",
			Scenario: "smtp-rejects-all", By: []string{scenariocheck.NoHotLoop, "retry-discipline", "nothing-lost"},
			Also: refusedName, AlsoBy: []string{scenariocheck.IdleWhileRefused, "nothing-lost"},
			RealDelays: true, Figure: results.idling,
		},
		{
			ID: combinedID, Text: "with default settings, 50k marketing emails are sent through kills, lost replies and cancellations that overtake: nothing lost, nothing twice, nothing cancelled sent, p95 of all tickets < 5 s",
			Scenario: wholeFloodName,
			variants: []string{runner.AtMostOnce().Name(), runner.IdempotentHTTP().Name()}, // their guarantee depends on no timing
			By: []string{
				"nothing-lost", "duplicates-explained", "cancel-is-honoured", "enough-delivered", "campaign-delivered", scenariocheck.AllTicketsFast, scenariocheck.CancellationsOvertake,
			},
			Figure: results.wholeFlood,
		},
		{
			ID: faultsID, Text: "cancellations meet sends and retries, events are malformed, a worker outlives its lease, the queue's leader is lost: nothing lost, nothing cancelled sent, nothing sent after its lease",
			Scenario: "cancel-races", By: []string{"cancel-is-honoured", scenariocheck.CancelsMeetSends, "reported-status-is-true", "nothing-lost"},
			further: []Criterion{
				{Scenario: "malformed-events", By: []string{"parked-and-alerted", "nothing-lost"}},
				{Scenario: "expired-lease", By: []string{"expired-lease-sends-nothing", "dot-within-lease", "nothing-lost"}},
				{Scenario: "queue-leader-lost", By: []string{"outlives-leader", "recovers-without-restart", "nothing-lost"}},
			},
			Figure: results.failureScenarios,
		},
	}
}

// parts returns a criterion for each of its scenarios.
func (c Criterion) parts() []Criterion {
	parts := []Criterion{c}
	if c.Also != "" {
		parts = append(parts, Criterion{Scenario: c.Also, By: c.AlsoBy})
	}
	return append(parts, c.further...)
}

// names returns its scenarios or variants as the command line takes them.
func (c Criterion) names() (names []string) {
	for _, part := range c.parts() {
		if len(part.variants) == 0 {
			names = append(names, strings.TrimSuffix(part.Scenario+"/"+part.Variant, "/"))
		}
		for _, variant := range part.variants {
			names = append(names, part.Scenario+"/"+variant)
		}
	}
	return names
}

// ChooseCriteria returns those that ids names, in their order; no ids means all.
func ChooseCriteria(all []Criterion, ids []string) ([]Criterion, error) {
	named := func(id string) func(Criterion) bool {
		return func(c Criterion) bool { return strings.EqualFold(c.ID, id) }
	}
	for _, id := range ids {
		if !slices.ContainsFunc(all, named(id)) {
			var known []string
			for _, c := range all {
				known = append(known, c.ID)
			}
			return nil, fmt.Errorf("no criterion is called %q; there are %s", id, strings.Join(known, ", "))
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(c Criterion) bool {
		return len(ids) > 0 && !slices.ContainsFunc(ids, func(id string) bool { return named(id)(c) })
	}), nil
}

// GateScenarios are the scenarios that decide the criteria, each once, in the order of
// the criteria.
func GateScenarios(all []runner.Scenario, criteria []Criterion) []runner.Scenario {
	var parts []Criterion
	for _, c := range criteria {
		parts = append(parts, c.parts()...)
	}
	var chosen []runner.Scenario
	for _, part := range parts {
		named := func(s runner.Scenario) bool { return s.Name == part.Scenario }
		i := slices.IndexFunc(all, named)
		if i < 0 || slices.ContainsFunc(chosen, named) {
			continue
		}
		s := all[i]
		s.RunsFirst = false // in a gate, it uses the time in which AC4 waits for its retries
		s.RunsEarly = false
		// Company excuses a missed time limit, so the variants of a scenario must not be company for each other.
		s.Serial = true
		s.Variants = slices.DeleteFunc(slices.Clone(s.Variants), func(v runner.Variant) bool {
			return !slices.ContainsFunc(parts, func(c Criterion) bool { return c.restsOn(s.Name, v.Name()) })
		})
		chosen = append(chosen, s)
	}
	return chosen
}

// restsOn reports whether a variant of a scenario decides the criterion.
func (c Criterion) restsOn(scenario, variant string) bool {
	switch {
	case scenario != c.Scenario:
		return false
	case len(c.variants) > 0:
		return slices.Contains(c.variants, variant)
	default:
		return c.Variant == "" || c.Variant == variant
	}
}

// AsksForRealDelays reports that one of the names is a criterion that only the
// delays of the requirements decide.
func AsksForRealDelays(names []string) bool {
	return slices.ContainsFunc(Criteria(), func(c Criterion) bool {
		return c.RealDelays && slices.ContainsFunc(names, func(n string) bool { return strings.EqualFold(n, c.ID) })
	})
}

// DecideGate decides each criterion from the summary of a run alone, so it can be
// decided again. If the run never reached its scenarios, each criterion has the run's
// verdict and its reason. again returns the command that decides one criterion again.
// A gate that was saved without the combined test or the failure scenarios is decided without them, so it keeps its verdict.
func DecideGate(sum summary.Run, criteria []Criterion, again func(id string) string) summary.Gate {
	g, all := summary.Gate{Verdict: verify.Pass}, All(Draw{})
	for _, c := range criteria {
		isLater := c.ID == combinedID || c.ID == faultsID
		if isLater && savedWithout(sum.Gate, c.ID) {
			continue
		}
		if c.ID == combinedID && savedWithFormerCombined(sum.Gate) {
			c = formerCombined()
		}
		if sum.Format == 0 { // the gate of formats 1 and 2 had one scenario for each criterion
			c.Also = ""
		}
		r := c.results(sum, all)
		decided := c.decide(r)
		for _, part := range c.parts()[1:] {
			decided = both(decided, part.decide(part.results(sum, all)))
		}
		if sum.NotRun != "" && len(sum.Scenarios) == 0 {
			decided = summary.Criterion{ID: c.ID, Text: c.Text, Verdict: sum.Verdict, Reason: "not evaluated: " + sum.NotRun}
		}
		decided.Command = again(c.ID)
		g.Criteria = append(g.Criteria, decided)
		g.Verdict = verify.Worse(g.Verdict, decided.Verdict)
		g.Short = g.Short || c.RealDelays && slices.ContainsFunc(r.list, func(s summary.Scenario) bool {
			return len(s.RetryDelays) > 0 && !slices.Equal(s.RetryDelays, realDelays()) // a variant that failed at its start has none
		})
	}
	if len(g.Criteria) == 0 {
		g.Verdict = verify.Invalid
	}
	g.Busy = busyCriteria(g, sum.Scenarios)
	return g
}

func savedWithout(saved *summary.Gate, id string) bool {
	return saved != nil && !slices.ContainsFunc(saved.Criteria, func(c summary.Criterion) bool { return c.ID == id })
}

// busyCriteria returns the criteria that have not passed, if each of them is invalid and ran while the
// machine was measured to be too busy to decide a time limit. Otherwise it returns none.
func busyCriteria(g summary.Gate, variants []summary.Scenario) (ids []string) {
	excusedLimit := func(f verify.Finding) bool { return f.Limit && f.Verdict == verify.Invalid }
	for _, c := range g.Red() {
		ranBusy := func(s summary.Scenario) bool {
			return s.Machine != "" && s.Verdict != verify.Pass && slices.Contains(c.Variants, s.Name+"/"+s.Policy)
		}
		busy := slices.ContainsFunc(c.Findings, excusedLimit) || slices.ContainsFunc(variants, ranBusy)
		if c.Verdict != verify.Invalid || !busy {
			return nil
		}
		ids = append(ids, c.ID)
	}
	return ids
}

// both adds the decision of a criterion's next scenario to that of those before.
func both(first, second summary.Criterion) summary.Criterion {
	if verify.Worse(first.Verdict, second.Verdict) != first.Verdict {
		first.Verdict, first.Reason = second.Verdict, second.Reason
		first.Evidence = slices.Concat(second.Evidence, first.Evidence)
	} else {
		first.Evidence = append(first.Evidence, second.Evidence...)
	}
	first.Variants = append(first.Variants, second.Variants...)
	first.SecondTries = append(first.SecondTries, second.SecondTries...)
	first.Findings, first.Seconds = append(first.Findings, second.Findings...), first.Seconds+second.Seconds
	return first
}

// results are the variants of one run that decide a criterion.
type results struct {
	list    []summary.Scenario
	missing []string
	others  []summary.Scenario // of the same run
}

func (c Criterion) results(sum summary.Run, all []runner.Scenario) results {
	var r results
	there := map[string]bool{}
	for _, s := range sum.Scenarios {
		if !c.restsOn(s.Name, s.Policy) {
			r.others = append(r.others, s)
			continue
		}
		r.list = append(r.list, s)
		there[s.Policy] = true
	}
	for _, s := range GateScenarios(all, []Criterion{c}) {
		for _, v := range s.Variants {
			if s.Name == c.Scenario && !there[v.Name()] {
				r.missing = append(r.missing, s.Name+"/"+v.Name())
			}
		}
	}
	return r
}

func (c Criterion) decide(r results) summary.Criterion {
	out := summary.Criterion{ID: c.ID, Text: c.Text, Verdict: verify.Pass}
	worst := "" // the evidence for out.Reason
	worsen := func(v verify.Verdict, reason, file string) {
		if verify.Worse(out.Verdict, v) != out.Verdict {
			out.Verdict, out.Reason = v, reason
			worst = file
		}
	}
	for _, name := range r.missing {
		worsen(verify.Invalid, "the run holds no variant "+name, "")
	}
	for _, s := range r.list {
		id := s.Name + "/" + s.Policy
		out.Variants = append(out.Variants, id)
		out.Seconds += s.Seconds
		file := c.evidenceOf(s)
		out.Evidence = append(out.Evidence, file)
		v, why, findings := c.decideVariant(s)
		worsen(v, why, file)
		if v == verify.Pass && s.First != nil {
			out.SecondTries = append(out.SecondTries, id+" passed at the second try: "+reports.FirstRun(s))
		}
		out.Findings = append(out.Findings, findings...)
		for _, name := range c.By {
			if why := notEvaluated(s, name); why != "" {
				worsen(verify.Invalid, id+": "+why, file)
			}
		}
		if c.RealDelays && !slices.Equal(s.RetryDelays, realDelays()) {
			worsen(verify.SkippedRun, fmt.Sprintf("the delays were %s, and only %s decide it", durations(s.RetryDelays), durations(realDelays())), file)
		}
	}
	for _, s := range r.others {
		for _, f := range s.Findings {
			if c.Everywhere && slices.Contains(c.By, f.Invariant) {
				worsen(f.Verdict, s.Name+"/"+s.Policy+": "+f.Invariant+": "+f.Text, c.evidenceOf(s))
				out.Findings = append(out.Findings, f)
			}
		}
	}
	if c.Missing != nil && len(r.list) > 0 {
		if missing := c.Missing(r); missing != "" {
			worsen(verify.Invalid, missing, "")
		}
	}
	if c.Figure != nil && len(r.list) > 0 && len(r.missing) == 0 {
		out.Figure = c.Figure(r)
	}
	if worst != "" {
		others := slices.DeleteFunc(out.Evidence, func(file string) bool { return file == worst })
		out.Evidence = append([]string{worst}, others...)
	}
	return out
}

func (c Criterion) evidenceOf(s summary.Scenario) string {
	return filepath.Join(s.Dir, cmp.Or(c.Evidence, evidence.FileName))
}

// decideVariant is what one variant says about the criterion.
func (c Criterion) decideVariant(s summary.Scenario) (v verify.Verdict, why string, mine []verify.Finding) {
	v = verify.Pass
	all, spoken := verify.Pass, false // of every finding; by a check of By
	for _, f := range s.Findings {
		all = verify.Worse(all, f.Verdict)
		if !c.concerns(s, f) {
			continue
		}
		mine = append(mine, f)
		// Among the worst findings, prefer a hang or one of a check in By.
		named := f.Invariant == runner.NoHang || slices.Contains(c.By, f.Invariant)
		if verify.Worse(v, f.Verdict) != v || f.Verdict == v && named && !spoken {
			v, why, spoken = f.Verdict, strings.TrimSpace(f.Invariant+" "+f.Key)+": "+f.Text, named
		}
	}
	// A verdict that no finding explains counts for every criterion.
	if verify.Worse(all, s.Verdict) != all && verify.Worse(v, s.Verdict) != v {
		v, why = s.Verdict, fmt.Sprintf("variant %s/%s is %s", s.Name, s.Policy, s.Verdict)
	}
	return v, why, mine
}

// concerns reports whether a finding in one of the criterion's variants counts for it: see By
// and Everywhere.
func (c Criterion) concerns(s summary.Scenario, f verify.Finding) bool {
	if slices.Contains(c.By, f.Invariant) {
		return true
	}
	if c.Everywhere && f.Verdict == verify.Fail {
		return false
	}
	return !slices.ContainsFunc(Criteria(), func(other Criterion) bool {
		return (other.Everywhere || other.restsOn(s.Name, s.Policy)) && slices.Contains(other.By, f.Invariant)
	})
}

// notEvaluated says why an invariant decided nothing in a variant; "" if it did.
func notEvaluated(result summary.Scenario, name string) string {
	for _, k := range result.Invariants {
		if k.Name != name {
			continue
		}
		switch {
		case k.Skipped != "":
			return name + " was not evaluated: " + k.Skipped
		case k.Looked == 0:
			return name + " had nothing to look at"
		}
		return ""
	}
	return name + " was not evaluated"
}

// durations writes delays as the requirements do: 10s, 1m, 5m.
func durations(all []time.Duration) string {
	words := make([]string, len(all))
	for i, d := range all {
		words[i] = d.String()
		for _, end := range []string{"m0s", "h0m"} {
			if strings.HasSuffix(words[i], end) {
				words[i] = words[i][:len(words[i])-2]
			}
		}
	}
	return strings.Join(words, ", ")
}

// decideGateAgain decides the criteria of a finished gate from its new summary.
func decideGateAgain(sum summary.Run) (*summary.Gate, error) {
	criteria, err := ChooseCriteria(Criteria(), sum.Gate.Only)
	if err != nil {
		return nil, err
	}
	commands := map[string]string{}
	for _, c := range sum.Gate.Criteria {
		commands[c.ID] = c.Command
	}
	g := DecideGate(sum, criteria, func(id string) string { return commands[id] })
	g.Only = sum.Gate.Only
	return &g, nil
}
