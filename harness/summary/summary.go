// Package summary holds what a run found, as summary.json saves it. The runner fills it in,
// and package reports renders it.
package summary

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/infra"
	"mailproof/harness/verify"
)

// Format of the runs that are saved today.
const Format = 3

// Run is summary.json.
type Run struct {
	// Format is 0 in runs of formats 1 and 2.
	Format   int            `json:"format,omitempty"`
	Verdict  verify.Verdict `json:"verdict"`
	Seed     uint64         `json:"seed"`
	Seconds  float64        `json:"seconds"`
	Versions infra.Versions `json:"versions"`
	RunID    string         `json:"run_id"`
	Command  string         `json:"command"` // runs it again
	// Program is the version and commit of the mailproof that began the run; "" up to d26ea514.
	Program string `json:"program,omitempty"`
	// NotRun says why no variant was run, "" for a run that got so far.
	NotRun string `json:"not_run,omitempty"`
	// Left is how many variants an interrupted run has not finished. Args are the
	// arguments and System the binaries with which they can be run later.
	Left   int      `json:"left,omitempty"`
	Args   []string `json:"args,omitempty"`
	System string   `json:"system_sha256,omitempty"`
	// Gate is the decision on the acceptance criteria, nil for a run that was no gate.
	Gate      *Gate      `json:"gate,omitempty"`
	Scenarios []Scenario `json:"scenarios"`
	// Search is nil for a run without one.
	Search *Search `json:"search,omitempty"`
}

// Scenario is the result of one scenario under one policy.
type Scenario struct {
	Name      string               `json:"name"`
	Title     string               `json:"title"` // one line for people
	Verdict   verify.Verdict       `json:"verdict"`
	Seconds   float64              `json:"seconds"`
	Seed      uint64               `json:"seed"`
	Policy    string               `json:"policy"`
	Guarantee string               `json:"guarantee"` // the row by which it was evaluated
	Findings  []verify.Finding     `json:"findings"`
	Faults    []FaultResult        `json:"faults"`
	Counts    verify.Counts        `json:"counts"`
	Latency   verify.Latency       `json:"latency_ms"` // of all emails; an undelivered one is written as -1
	Measured  []verify.Measurement `json:"measured,omitempty"`
	Command   string               `json:"command"` // runs this one again
	// Outcomes are what the tables show, and Marketing the same for campaigns.
	Outcomes  verify.Outcomes `json:"outcomes,omitzero"`
	Marketing verify.Outcomes `json:"marketing,omitzero"`
	// Hits are the outcomes of the messages that the faults hit. Runs up to 7a906158 did not record them.
	Hits verify.Hits `json:"hits,omitzero"`
	// Kills is how often a process of the system was killed.
	Kills int `json:"kills,omitempty"`
	// RepliesToNobody is how many of the lost replies, marketing included, were lost because their sender had gone.
	RepliesToNobody int `json:"replies_to_nobody,omitempty"`
	// Overtaken is how many cancellations reached the mail service before their confirmation, if a check has counted them.
	Overtaken int `json:"overtaken,omitempty"`
	// Flood is nil unless tickets were delivered behind a full flood.
	Flood *Flood `json:"flood,omitempty"`
	// P95 is nil unless a check has compared the tickets' p95 with a limit.
	P95 *verify.TicketP95 `json:"ticket_p95,omitempty"`
	// PostfixLog is nil unless the system read the mail server's log in the format of Postfix.
	PostfixLog *verify.PostfixLog `json:"postfix_log,omitempty"`
	// Settings are those that differ from the defaults. Runs up to 2d12db98 did not record them.
	Settings []evidence.Setting `json:"settings,omitempty"`
	// Invariants that evaluated it, with how many pieces of evidence each looked at.
	Invariants []verify.Checked      `json:"invariants"`
	Queues     []evidence.QueueState `json:"queues,omitempty"`
	Dir        string                `json:"dir"` // below the run's folder
	// RetryDelays and MaxAttempts as the system under test had them.
	RetryDelays []time.Duration `json:"retry_delays_ns,omitempty"`
	MaxAttempts int             `json:"max_attempts,omitempty"`
	// Evidence is the SHA-256 of the history when it was first evaluated.
	Evidence string `json:"evidence_sha256,omitempty"`
	// Runner is the SHA-256 of what the runner itself found and measured.
	Runner string `json:"runner_sha256,omitempty"`
	// Headline is one line with the figures that the table has no column for.
	Headline string `json:"headline,omitempty"`
	// Machine says why the machine could not decide about a time limit; "" if it could.
	Machine string `json:"machine,omitempty"`
	// Schedule is the file in Dir that the variant ran, "" if it ran none.
	Schedule string `json:"schedule,omitempty"`
	// UserTemplates name the templates whose wording the harness has no model of.
	UserTemplates []string `json:"user_templates,omitempty"`
	// Warnings name the faults of a user's schedule that did not meet what the file says. They change no verdict.
	Warnings []string `json:"warnings,omitempty"`
	// First is the run beside other variants that had no verdict. This one then ran alone.
	First *Scenario `json:"first,omitempty"`

	// Timeline is nil unless the history was evaluated and has an email. summary.json does not hold it.
	Timeline *Timeline `json:"-"`

	anyKill bool // also of a server, which Kills does not count
}

// Flood is the latency of the delivered tickets while at least Waiting marketing emails waited.
type Flood struct {
	Waiting int            `json:"waiting"`
	Tickets verify.Latency `json:"tickets_ms"`
}

type FaultResult struct {
	Name    string                `json:"name"`
	Outcome evidence.FaultOutcome `json:"outcome"`
	Witness string                `json:"witness"`
	Count   int                   `json:"count"`
	Reason  string                `json:"reason,omitempty"` // of a skip or a failure
}

// LimitsAllTickets reports that the p95 with a limit excuses no timed ticket, as in the combined test.
func (s Scenario) LimitsAllTickets() bool { return s.P95 != nil && s.P95.Only == "" }

// Read reads the summary.json of a run.
func Read(dir string) (s Run, err error) {
	path := filepath.Join(dir, "summary.json")
	body, err := os.ReadFile(path)
	if err != nil {
		return s, fmt.Errorf("no finished run in %s: %w", dir, err)
	}
	if err := json.Unmarshal(body, &s); err != nil {
		return s, fmt.Errorf("reading %s: %w", path, err)
	}
	return s, nil
}
