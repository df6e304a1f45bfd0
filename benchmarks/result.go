package benchmarks

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"mailproof/harness/infra"
)

// Result is everything that one run measured: the only source of the document. A
// section that did not run leaves its field empty.
type Result struct {
	Run      RunInfo          `json:"run"`
	Machine  Machine          `json:"machine"`
	Sections []SectionOutcome `json:"parts"`

	Hops      *Hops         `json:"hops,omitempty"`
	Latency   []Comparison  `json:"latency,omitempty"`
	Queues    []QueueRate   `json:"queues,omitempty"`
	Marketing *Marketing    `json:"marketing,omitempty"`
	Dead      *Dead         `json:"dead,omitempty"`
	Recovery  []RecoveryGap `json:"recovery,omitempty"`

	Architectures []Architecture `json:"architectures,omitempty"`
	Limited       *Limited       `json:"limited,omitempty"`

	Peer      *Peer      `json:"peer,omitempty"`
	Scale     *Scale     `json:"scale,omitempty"`
	Processes *Processes `json:"processes,omitempty"`
	// Beside are tickets that arrive while a large campaign is handed over and sent.
	Beside      *Comparison `json:"beside,omitempty"`
	TicketQueue []QueueRate `json:"ticket_queue,omitempty"`

	// Backlog are tickets behind queued marketing emails, in each layout. Results of earlier releases have
	// only the default layout here, and the others in Latency.
	Backlog   *Comparison `json:"backlog,omitempty"`
	Drains    []drain     `json:"drains,omitempty"`
	Burst     []burstCase `json:"burst,omitempty"`
	SlowBurst []burstCase `json:"slow_burst,omitempty"`

	// Events are tickets behind other events in Kafka.
	Events []*eventFlood `json:"events,omitempty"`

	// Requests are the ways in which an application asks monolithd for an email, beside River.
	Requests []RequestRow `json:"requests,omitempty"`

	// requiredRun is a later run of the required sections. If it is set, the first page shows it, and
	// only the second page shows the fields above.
	requiredRun *Result
}

// savedResult is the JSON form of a [Result].
type savedResult struct {
	*Result
	RequiredRun *Result `json:"required_run,omitempty"`
}

type RunInfo struct {
	Began    time.Time      `json:"began"`
	Seconds  float64        `json:"seconds"`
	Seed     uint64         `json:"seed"`
	Quick    bool           `json:"quick"`
	Command  string         `json:"command"` // that repeats it
	From     []string       `json:"from"`    // chaos runs whose evidence shows recovery
	Revision string         `json:"revision"`
	Versions infra.Versions `json:"versions"`
}

type SectionOutcome struct {
	Name    string  `json:"name"`
	Seconds float64 `json:"seconds"`
	Load    float64 `json:"load"` // the machine's load average when the section began
	// Error that ended it; what it had measured until then is kept.
	Error string `json:"error,omitempty"`
	// Later is set if the section is not from the run of the rest.
	Later *Later `json:"later,omitempty"`
}

// Hops is the way of a ticket through the system, hop by hop.
type Hops struct {
	Idle     HopTimes `json:"idle"`
	Baseline HopTimes `json:"baseline"`
	floodedHops
}

// HopTimes are the latencies of tickets by the hop's name, see [hopNames].
type HopTimes map[string]Repeats

// Comparison is the latency of tickets beside a flood of marketing emails, with
// one mail server and several layouts of the system. The first layout is idle.
type Comparison struct {
	// EmailMillis is the time that the mail server takes for each email.
	EmailMillis int64    `json:"email_ms"`
	Flood       int      `json:"flood"` // marketing emails queued before the first ticket
	Layouts     []Layout `json:"layouts"`
	// HandOverSeconds is set if the marketing emails were submitted while the tickets arrived.
	HandOverSeconds float64 `json:"hand_over_seconds,omitempty"`
	// UploadSeconds has that time for each repeat; HandOverSeconds is their median.
	UploadSeconds []float64 `json:"upload_seconds,omitempty"`
}

// Layout is one way to share queues and connections between tickets and marketing.
type Layout struct {
	Name string `json:"name"`
	// Tickets: from the intended time of the confirmation until the mail server
	// has accepted the email.
	Tickets            Repeats   `json:"tickets"`
	MarketingPerSecond []float64 `json:"marketing_per_second,omitempty"`
}

// QueueRate is the throughput of one quorum queue with one pair of settings, in
// messages per second.
type QueueRate struct {
	Prefetch  int       `json:"prefetch"`
	Consumers int       `json:"consumers"`
	Baseline  []float64 `json:"baseline_per_second"`
	System    float64   `json:"system_per_second"`
	// BaselineSends is false in results of earlier releases, whose bare consumers only acked.
	BaselineSends bool `json:"baseline_sends,omitempty"`
	// Samples have System as their median. Results of earlier releases have none, and measured marketing with a
	// campaign's chunks, where the two settings only limited the connections.
	Samples []queueSample `json:"samples,omitempty"`
}

// Marketing is the throughput of whole campaigns.
type Marketing struct {
	Campaigns []Work `json:"campaigns"`
	// Baseline is the work of each server alone, done by bare clients.
	Baseline []Work `json:"baseline"`
}

// Work is a number of emails and what they cost.
type Work struct {
	Name    string  `json:"name"`
	Emails  int     `json:"emails"`
	Seconds float64 `json:"seconds"`
	// BusyPercent is the share of all cores in use, by any program.
	BusyPercent float64 `json:"busy_percent"`
	// CPU seconds by program.
	CPU map[string]float64 `json:"cpu_seconds"`
	// PeakBytes is the most memory that notifyd had in use.
	PeakBytes uint64 `json:"peak_bytes,omitempty"`
	// Connections is the most that a sender had in use at the mail server.
	Connections int `json:"connections,omitempty"`
}

// Dead is the way of emails to the dead-letter queue while the mail server rejects
// every recipient.
type Dead struct {
	DelaysMillis []int64 `json:"delays_ms"`
	Emails       int     `json:"emails"`
	DeadLetters  int     `json:"dead_letters"`
	// Latency from the end of the first attempt to the confirmed dead letter.
	Latency      Samples `json:"latency"`
	Attempts     int     `json:"attempts"`
	Redeliveries float64 `json:"redeliveries"` // by the broker
	// CPU of notifyd in percent of one core, before and meanwhile.
	IdleCPU float64 `json:"idle_cpu_percent"`
	CPU     float64 `json:"cpu_percent"`
}

// RecoveryGap is the longest time without a delivery around one fault.
type RecoveryGap struct {
	Variant        string  `json:"variant"` // scenario/policy
	Fault          string  `json:"fault"`
	Injections     int     `json:"strikes"`
	Delivered      int     `json:"delivered"`
	BaselineMillis float64 `json:"baseline_ms"` // before any fault
	FaultMillis    float64 `json:"fault_ms"`
}

// numberList is a list of numbers as json.MarshalIndent writes it.
var numberList = regexp.MustCompile(`\[\n[-+.,\deE\s]+\]`)

// Save writes the result to path. Lists of numbers stand on one line, so that the
// file stays readable and a diff short.
func (r *Result) Save(path string) error {
	body, err := json.MarshalIndent(savedResult{r, r.requiredRun}, "", " ")
	if err != nil {
		return fmt.Errorf("benchmark result: %w", err)
	}
	body = numberList.ReplaceAllFunc(body, func(list []byte) []byte { return bytes.Join(bytes.Fields(list), nil) })
	return writeFile(path, append(body, '\n'))
}

func Read(path string) (*Result, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("benchmark result: %w", err)
	}
	defer f.Close()
	in := json.NewDecoder(f)
	in.DisallowUnknownFields() // a result of another version must not lose figures silently
	var r Result
	saved := savedResult{Result: &r}
	if err := in.Decode(&saved); err != nil {
		return nil, fmt.Errorf("benchmark result %s: %w", path, err)
	}
	r.requiredRun = saved.RequiredRun
	for _, c := range slices.Concat(r.Burst, r.SlowBurst) {
		c.System.summarize()
		c.River.summarize()
	}
	return &r, nil
}

// writeFile replaces a file whole, because an interrupt may end the program.
func writeFile(path string, body []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(path+".tmp", body, 0o644); err != nil {
		return err
	}
	return os.Rename(path+".tmp", path)
}
