package runner

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

// Parameters of the history that only this package reads.
const (
	paramTitle   = "title"
	paramVariant = "cell" // the variant's name, where that is not the policy
)

// runnerFile holds what only the runner can know, beside the history.
const runnerFile = "runner.json"

// Findings is what the runner itself found and measured: whether the system
// became idle, whether the arrivals were made, whether the harness failed. It is saved
// with the evidence, so a later evaluation gives the same verdict.
type Findings struct {
	Findings []verify.Finding     `json:"findings,omitempty"`
	Measured []verify.Measurement `json:"measured,omitempty"`
	// Missed are time limits that were missed while the system ran. Their verdict
	// depends on the machine, so it is found once the history is whole.
	Missed []MissedLimit `json:"missed_limits,omitempty"`
	// Timeouts get their verdict then too.
	Timeouts []timeout `json:"timeouts,omitempty"`
	// StallAtStop is [evidence.Machine.Stall] for the time after the history, in which the system was stopped.
	StallAtStop float64 `json:"stall_at_stop,omitempty"`
	// NeverReady says that the run ended with a timeout at the system's start, so there is nothing to check.
	NeverReady bool `json:"never_ready,omitempty"`
	// Warnings name the faults of a schedule whose state never came.
	Warnings []string `json:"warnings,omitempty"`
}

// MissedLimit is a time limit that ran from From and was still missed at To.
type MissedLimit struct {
	From      int64  `json:"from"`
	To        int64  `json:"to"`
	Invariant string `json:"invariant"`
	Key       string `json:"key"`
	Text      string `json:"text"`
}

// find reports what is no failure of the system.
func (o *Findings) find(v verify.Verdict, invariant, key, text string) {
	o.Findings = append(o.Findings, verify.NoFailure(verify.Finding{Invariant: invariant, Key: key, Text: text}, v))
}

// Breach reports a failure that no timeout and no slowness can explain.
func (o *Findings) Breach(invariant, key, text string) {
	o.Findings = append(o.Findings, verify.Finding{Invariant: invariant, Verdict: verify.Fail, Key: key, Text: text})
}

func (o *Findings) miss(m MissedLimit) { o.Missed = append(o.Missed, m) }

// WithVerdicts returns all findings, with the verdict of each missed time limit and the
// timeline of the first emails.
func (o *Findings) WithVerdicts(e *verify.Evidence) []verify.Finding {
	all := slices.Clone(o.Findings)
	for _, m := range o.Missed {
		all = append(all, verify.Missed(e.History, verify.Finding{Invariant: m.Invariant, Key: m.Key, Text: m.Text}, m.From, m.To))
	}
	for i := range all {
		if all[i].Invariant == "comes-to-rest" && e.Ending.LeftBroken {
			all[i].Verdict = verify.Invalid
		}
	}
	for i := range all[:min(len(all), verify.MaxTimelines)] {
		if f := &all[i]; f.Key != "" && e.Meta != nil {
			f.Timeline = e.Timeline(f.Key)
		}
	}
	return all
}

// Measure adds a figure for the report.
func (o *Findings) Measure(name string, value float64, unit, note string) {
	o.Measured = append(o.Measured, verify.Measurement{Name: name, Value: value, Unit: unit, Note: note})
}

func (o *Findings) save(dir string) error {
	body, err := json.MarshalIndent(o, "", "  ")
	if err != nil {
		return fmt.Errorf("the runner's findings: %w", err)
	}
	if err := os.WriteFile(filepath.Join(dir, runnerFile), append(body, '\n'), 0o644); err != nil {
		return fmt.Errorf("the runner's findings: %w", err)
	}
	return nil
}

func loadRunnerFindings(dir string) (Findings, error) {
	var o Findings
	body, err := os.ReadFile(filepath.Join(dir, runnerFile))
	if err != nil {
		return o, fmt.Errorf("the runner's findings: %w", err)
	}
	if err := json.Unmarshal(body, &o); err != nil {
		return o, fmt.Errorf("the runner's findings in %s: %w", dir, err)
	}
	return o, nil
}

// writeQueues writes what "rabbitmqctl list_queues name type leader members
// online" prints, with the members counted, and then the dead-letter arguments (AC2).
func writeQueues(dir string, queues []evidence.QueueState) error {
	var b strings.Builder
	b.WriteString("name\ttype\tleader\tmembers\tonline\tx-dead-letter-exchange\tx-dead-letter-strategy\tx-overflow\n")
	for _, q := range queues {
		d := cmp.Or(q.DeadLettering, &evidence.DeadLettering{})
		fmt.Fprintf(&b, "%s\t%s\t%s\t%d\t%d\t%s\t%s\t%s\n", q.Name, q.Type, q.Leader, q.Members, q.Online, d.Exchange, d.Strategy, d.Overflow)
	}
	if err := os.WriteFile(filepath.Join(dir, "queues.txt"), []byte(b.String()), 0o644); err != nil {
		return fmt.Errorf("the list of queues: %w", err)
	}
	return nil
}
