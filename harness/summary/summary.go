// Package reports writes what a run found, for machines (summary.json,
// junit.xml) and for people (summary.md, index.html, the closing table).
package reports

import (
	"cmp"
	"fmt"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/infra"
	"mailproof/harness/verify"
)

// Format of the runs that are saved today.
const Format = 3

// Summary is summary.json.
type Summary struct {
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

// Infrastructure names the servers of a run and their versions.
func Infrastructure(v infra.Versions) string {
	if v == (infra.Versions{}) {
		return "no infrastructure was started"
	}
	if v.RabbitMQ == "" {
		return postgresName(v.Postgres)
	}
	return fmt.Sprintf("%s, RabbitMQ %s, Kafka %s", postgresName(v.Postgres), v.RabbitMQ, v.Kafka)
}

// origin says in Markdown how, and by which commit, the run was made.
func (s Summary) origin() string {
	servers := Infrastructure(s.Versions)
	if s.NotRun != "" && s.Verdict == verify.Undecided {
		servers = "interrupted before the servers were ready"
	}
	program := cmp.Or(s.Program, "a release that did not record its commit")
	return Markdown(fmt.Sprintf("Seed %d, %.0f s, %s. Run by %s.", s.Seed, s.Seconds, servers, program))
}

// Scenario is the result of one scenario under one policy.
type Scenario struct {
	Name      string           `json:"name"`
	Title     string           `json:"title"` // one line for people
	Verdict   verify.Verdict   `json:"verdict"`
	Seconds   float64          `json:"seconds"`
	Seed      uint64           `json:"seed"`
	Policy    string           `json:"policy"`
	Guarantee string           `json:"guarantee"` // the row by which it was evaluated
	Findings  []verify.Finding `json:"findings"`
	Faults    []FaultResult    `json:"faults"`
	Counts    Counts           `json:"counts"`
	Latency   Latency          `json:"latency_ms"`
	Measured  []Measurement    `json:"measured,omitempty"`
	Command   string           `json:"command"` // runs this one again
	// Outcomes are what the tables show, and Marketing the same for campaigns.
	Outcomes  verify.Outcomes `json:"outcomes,omitzero"`
	Marketing verify.Outcomes `json:"marketing,omitzero"`
	// Kills is how often a process of the system was killed.
	Kills int `json:"kills,omitempty"`
	// Overtaken is how many cancellations reached the mail service before their confirmation, if a check has counted them.
	Overtaken int `json:"overtaken,omitempty"`
	// Flood is nil unless tickets were delivered behind a full flood.
	Flood *Flood `json:"flood,omitempty"`
	// P95 is nil unless a check has compared the tickets' p95 with a limit.
	P95 *TicketP95 `json:"ticket_p95,omitempty"`
	// PostfixLog is nil unless the system read the mail server's log in the format of Postfix.
	PostfixLog *PostfixLog `json:"postfix_log,omitempty"`
	// Settings are those that differ from the defaults. Runs up to 2d12db98 did not record them.
	Settings []evidence.Setting `json:"settings,omitempty"`
	// Invariants that evaluated it, with how many pieces of evidence each looked at.
	Invariants []Checked             `json:"invariants"`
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

	chart   chart // for the page, from the history
	anyKill bool  // also of a server, which Kills does not count
}

// Flood is the latency of the delivered tickets while at least Waiting marketing emails waited.
type Flood struct {
	Waiting int     `json:"waiting"`
	Tickets Latency `json:"tickets_ms"`
}

// Chart is what the page draws; summary.json does not hold it.
func (s Scenario) Chart() any { return s.chart }

type FaultResult struct {
	Name    string                `json:"name"`
	Outcome evidence.FaultOutcome `json:"outcome"`
	Witness string                `json:"witness"`
	Count   int                   `json:"count"`
	Reason  string                `json:"reason,omitempty"` // of a skip or a failure
}

type Counts = verify.Counts

// Latency of all emails, as package verify counts it: an undelivered one is written
// as -1.
type Latency = verify.Latency

type Checked = verify.Checked

// Measurement is a figure that the scenario took beside its verdict.
type Measurement struct {
	Name  string  `json:"name"`
	Value float64 `json:"value"`
	Unit  string  `json:"unit"`
	Note  string  `json:"note,omitempty"`
}
