package verify

import (
	"fmt"
	"slices"
	"strings"

	"mailproof/harness/evidence"
)

// Result is what a history proves.
type Result struct {
	Verdict   Verdict   `json:"verdict"`
	Guarantee string    `json:"guarantee"` // the delivery guarantee against which it was evaluated
	Findings  []Finding `json:"findings"`  // at most [MaxFindings] of each invariant
	Checked   []Checked `json:"checked"`
	Counts    Counts    `json:"counts"`
	Latency   Latency   `json:"latency_ms"`
	// Outcomes are of all messages but those of campaigns, which are in Marketing.
	Outcomes  Outcomes `json:"outcomes"`
	Marketing Outcomes `json:"marketing,omitzero"`
	Hits      Hits     `json:"hits,omitzero"`
	Figures   Figures  `json:"-"`
}

type Checked struct {
	Name      string `json:"name"`
	Statement string `json:"statement"`
	Looked    int    `json:"looked"`
	Findings  int    `json:"findings"` // all of them, also those that are not listed
	Skipped   string `json:"skipped,omitempty"`
}

// MaxFindings limits the listed findings of one check, and MaxTimelines those with a timeline.
// One defect can cause 50,000 findings.
const (
	MaxFindings  = 50
	MaxTimelines = 10
)

// Evaluate evaluates the evidence by the invariants that its meta names, all when it names none.
// more are checks that the meta can name beside those of this package. They can read the figures that the runner has measured.
func Evaluate(e *Evidence, measured []Measurement, more ...Check) Result {
	h := e.History
	res := Result{Verdict: Pass, Figures: Figures{Measured: slices.Clone(measured)}}
	if !evaluateOne(e, wellFormedHistory, &res) {
		// A history that contradicts itself proves nothing, neither way.
		return res
	}
	res.Guarantee = Guarantee(*h.Meta)
	res.Counts = countMails(e)
	res.Latency = latency(e)
	res.Outcomes = e.Outcomes(func(m *Mail) bool { return m.Campaign == "" })
	res.Marketing = e.Outcomes(func(m *Mail) bool { return m.Campaign != "" })
	res.Hits = hitsOf(e)
	chosen, strangers := choose(h.Meta.Invariants, more)
	chosen = withSubject(e.config, e.Ops, chosen)
	res.Outcomes.CancelledButSent, res.Marketing.CancelledButSent = cancelledButSent(e, chosen)
	for _, c := range chosen {
		if c.Name != wellFormedHistory.Name {
			evaluateOne(e, c, &res)
		}
	}
	for _, name := range strangers {
		res.add(Finding{
			Invariant: wellFormedHistory.Name, Verdict: HarnessError,
			Text: fmt.Sprintf("the scenario names invariant %q, and there is none of that name", name),
		})
	}
	for _, c := range res.Checked {
		if c.Skipped != "" && promised(h.Meta, c.Name) {
			res.add(Finding{
				Invariant: assurance.Name, Verdict: Invalid,
				Text: fmt.Sprintf("the scenario names %s, but it could not be evaluated: %s", c.Name, c.Skipped),
			})
		}
	}
	for _, c := range chosen {
		if c.IfEmpty == EmptyFailsAssurance && slices.Contains(h.Meta.Invariants, c.Name) && res.lookedAtNothing(c.Name) {
			res.add(Finding{
				Invariant: assurance.Name, Verdict: Invalid,
				Text: fmt.Sprintf("the scenario names %s, and the run held nothing that it evaluates", c.Name),
			})
		}
	}
	slices.SortStableFunc(res.Findings, worstFirst)
	return res
}

func worstFirst(a, b Finding) int { return lattice[b.Verdict].rank - lattice[a.Verdict].rank }

// evaluateOne adds what one check found, and reports whether that was nothing.
func evaluateOne(e *Evidence, c Check, res *Result) bool {
	out := c.Evaluate(e, &res.Figures)
	res.Checked = append(res.Checked, Checked{
		Name: c.Name, Statement: c.Statement, Looked: out.Looked, Findings: len(out.Findings), Skipped: out.Skipped,
	})
	slices.SortStableFunc(out.Findings, worstFirst)
	for i, f := range out.Findings {
		res.Verdict = Worse(res.Verdict, f.Verdict)
		if i >= MaxFindings {
			continue
		}
		if f.Key != "" && i < MaxTimelines && e.Meta != nil {
			f.Timeline = e.Timeline(f.Key)
		}
		res.Findings = append(res.Findings, f)
	}
	return len(out.Findings) == 0
}

func (r *Result) lookedAtNothing(name string) bool {
	return slices.ContainsFunc(r.Checked, func(c Checked) bool { return c.Name == name && c.Skipped == "" && c.Looked == 0 })
}

func (r *Result) add(f Finding) {
	r.Verdict = Worse(r.Verdict, f.Verdict)
	r.Findings = append(r.Findings, f)
	for i := range r.Checked {
		if r.Checked[i].Name == f.Invariant {
			r.Checked[i].Findings++
		}
	}
}

// promised reports that a scenario relies on an invariant whose evidence the
// target said it can show.
func promised(meta *evidence.Meta, name string) bool {
	if !slices.Contains(meta.Invariants, name) {
		return false
	}
	list, limited := meta.Params[evidence.ParamEvidence]
	if !limited {
		return true
	}
	for _, c := range Checks() {
		if c.Name == name && c.needs != needsNothing {
			return slices.Contains(splitList(list), string(c.needs))
		}
	}
	return false
}

func splitList(text string) []string {
	var items []string
	for item := range strings.SplitSeq(text, ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

// Guarantee returns the guarantee that applies to a run's policy and mail server.
func Guarantee(meta evidence.Meta) string {
	const never = "Nothing is lost, and nothing is sent again without need."
	switch {
	case meta.Policy == "at-least-once" && slices.Contains(meta.Invariants, "exactly-once"):
		return "Default policies with the log reader: everybody receives each email exactly once, because the mail server's log decides each unknown outcome before its retry. " + never
	case meta.Policy == "at-most-once":
		return "Policy at-most-once: nobody receives an email twice. One whose outcome only the mail server knows stays visible as UNKNOWN until the server's log proves it. " + never
	case meta.Policy == "at-least-once" && meta.Server == "plain":
		return "Policy at-least-once, plain mail server: at most one duplicate for each attempt whose outcome was unknown, each explained by the ledger or a fault. " + never
	default:
		return "Policy " + meta.Policy + ", mail server that deduplicates: everybody receives each email once. " + never
	}
}
