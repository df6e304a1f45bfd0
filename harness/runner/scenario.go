package runner

import (
	"context"
	"hash/fnv"
	"math/rand/v2"
	"time"
)

// Scenario is one way to break the system: a name, its variants, and a function that returns what a variant does.
type Scenario struct {
	Name  string // as on the command line: "lost-reply"
	Title string // one line for people
	// Proves names the requirements that a green run shows.
	Proves   []string
	Variants []Variant
	// Schedule returns the load, faults and checks of a variant. Everything random comes from the seed.
	Schedule func(v Variant, seed uint64) Schedule
	// Setup takes its place in a scenario that needs more than a schedule can say, such as crash points.
	Setup func(v Variant, seed uint64) Setup

	// OnDemand leaves the scenario out of a run that names none.
	OnDemand bool
	// Unavailable returns why a variant cannot run here; it is then skipped. May be nil.
	Unavailable func(ctx context.Context, v Variant) error
	// NeedsProcesses says why the scenario is skipped if the servers run in containers; "": it is not.
	NeedsProcesses string

	// The rest decides when a variant starts, and beside which others.

	// Expect is how long a variant takes on two cores, for the time left.
	Expect time.Duration
	// Cost is how many cores a variant keeps busy under its load; 0: what the rate of its [Load] suggests.
	Cost float64
	// Waits is for a variant that mostly waits: it runs beside all others, however
	// many there are.
	Waits bool
	// Alone is for a variant that measures how fast the system is: only those that
	// wait run beside it.
	Alone bool
	// Exclusive is for faults in servers that all variants share: no other variant may run
	// in parallel, and the servers are restored afterwards.
	Exclusive bool
	RunsFirst bool // it runs before all others, and alone until its timed tickets have arrived
	RunsEarly bool // it starts before all ordinary ones, because the first verdict needs it
	Serial    bool // its variants never run beside each other
}

// For returns what one variant does.
func (s Scenario) For(v Variant, seed uint64) Setup {
	if s.Setup != nil {
		return s.Setup(v, seed)
	}
	return s.Schedule(v, seed).MustSetup()
}

// Sample returns what the first variant does under one seed. It is for questions that all of them answer alike, such
// as on which system they run.
func (s Scenario) Sample() Setup { return s.For(s.Variants[0], 1) }

// With returns the scenario with a change to what each variant does. No schedule describes such a run, so none is saved.
func (s Scenario) With(change func(*Setup)) Scenario {
	changed := s
	changed.Schedule = nil
	changed.Setup = func(v Variant, seed uint64) Setup {
		setup := s.For(v, seed)
		setup.Schedule = nil
		change(&setup)
		return setup
	}
	return changed
}

// Variant is one combination of policy and server.
type Variant struct {
	Policy string // idempotent, at-least-once, at-most-once
	// Deduplicating says that the fake server keeps one copy per key.
	Deduplicating bool
	// HTTP says that emails go to an API over HTTP, not to an SMTP server.
	HTTP bool
	// Release is the commit of an earlier release whose services run at the start; "": today's.
	Release   string
	Procedure string // of the scenarios recovery, handover and cancel-in-outage
	// DefaultPolicies leaves each policy to the system. Policy then tells the checks the default for tickets.
	defaultPolicies bool
}

func (v Variant) Name() string {
	name := v.Policy
	if v.defaultPolicies {
		name = "default-policies"
	}
	if v.HTTP {
		name += "-http"
	}
	if v.Release != "" {
		name += "-from-" + v.Release
	}
	if v.Procedure != "" {
		name += "-" + v.Procedure
	}
	return name
}

// Server is the word for the kind of server in evidence and reports.
func (v Variant) Server() string {
	if v.Deduplicating {
		return "deduplicating"
	}
	return "plain"
}

// Idempotent is SMTP with a server that keeps one copy per key. Like each variant below, it is a row of the
// guarantee's table (verify.Guarantee).
func Idempotent() Variant { return Variant{Policy: "idempotent", Deduplicating: true} }

// AtMostOnce is SMTP with the policy at-most-once.
func AtMostOnce() Variant { return Variant{Policy: "at-most-once"} }

// IdempotentHTTP is [Idempotent] with a mail API.
func IdempotentHTTP() Variant {
	return Variant{Policy: "idempotent", Deduplicating: true, HTTP: true}
}

// AtMostOnceHTTP is [AtMostOnce] with a mail API.
func AtMostOnceHTTP() Variant { return Variant{Policy: "at-most-once", HTTP: true} }

// AtLeastOnce is SMTP with the policy at-least-once.
func AtLeastOnce() Variant { return Variant{Policy: "at-least-once"} }

// DefaultPolicies is SMTP with at-least-once for tickets and at-most-once for marketing.
func DefaultPolicies() Variant { return Variant{Policy: "at-least-once", defaultPolicies: true} }

// variantFolder returns the name of a variant's folder.
func variantFolder(s Scenario, v Variant) string { return s.Name + "-" + v.Name() }

// NewRand is the stream of random numbers for one purpose: adding a purpose changes
// no other.
func NewRand(seed uint64, scenario, purpose string) *rand.Rand {
	h := fnv.New64a()
	h.Write([]byte(scenario + "\x00" + purpose))
	return rand.New(rand.NewPCG(seed, h.Sum64()))
}
