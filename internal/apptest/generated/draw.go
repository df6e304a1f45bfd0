package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"mailproof/harness/targets/application"
	"mailproof/internal/apptest"
	"mailproof/internal/apptest/facts"
)

// shop has the switches of shop.py, and what is done to it.
type shop struct {
	transport string // smtp, or an API: resend with an idempotency key, sendgrid without
	queue     string // outbox (SQLite) or redis
	senders   int    // threads
	prefetch  int    // jobs that are claimed before a sender is free
	keep      bool   // a sender keeps its connection
	pending   bool   // the file has that command
	// A worker looks for jobs each poll. After phase, and then each scheduler, jobs are requeued whose lease is over.
	poll, lease, scheduler, phase time.Duration

	defect defect // the zero value for a correct shop
	faults []string
	busy   bool // the cores are kept busy
}

// defect is one that shop.py can plant.
type defect struct {
	name  string
	fault string // that must find it
	loses bool   // emails; otherwise it causes avoidable duplicates
	// show sets the switches without which the defect does no harm. It may be nil.
	show func(*shop)
}

var defects = []defect{
	{name: "ack-first", fault: "killed-before-storing", loses: true},
	{name: "no-reclaim", fault: "killed-before-storing", loses: true},
	{name: "no-retry", fault: "rejected-once", loses: true},
	{name: "forgets-prefetched", fault: "killed-after-storing", loses: true, show: prefetchForOneSender},
	{name: "stops-at-error", fault: "service-restarted", loses: true, show: useRedis},
	{name: "short-timeout", fault: "slow-reply", show: avoidKeys},
	{name: "no-claim", fault: "overlap", show: sendOneAtATime},
	{name: "no-key", fault: "reply-lost", show: useResend},
}

func prefetchForOneSender(s *shop) { s.senders, s.prefetch = 1, 5 }

// sendOneAtATime keeps a worker from taking its own unclaimed job again, which would need no fault.
func sendOneAtATime(s *shop) {
	s.senders, s.prefetch = 1, 0
	avoidKeys(s)
}

func useRedis(s *shop) { s.queue = "redis" }

func useResend(s *shop) { s.transport = "resend" }

func avoidKeys(s *shop) {
	if s.transport == "resend" {
		s.transport = "sendgrid"
	}
}

// A correct shop gets one of the kills, where the judge must infer most, and further faults of any kind.
var kills = []string{"killed-before-storing", "killed-after-storing", "killed-at-random", "worker-lost", "stopped"}

const faultsPerShop = 4

func oneOf[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

// draw gives one shop in three a defect.
func draw(seed uint64) shop {
	r := rand.New(rand.NewPCG(seed, 0))
	s := shop{
		transport: oneOf(r, "smtp", "smtp", "resend", "sendgrid"),
		queue:     oneOf(r, "outbox", "redis"),
		senders:   oneOf(r, 1, 1, 2, 4, 8, 32),
		prefetch:  oneOf(r, 0, 5),
		keep:      oneOf(r, false, true),
		pending:   oneOf(r, false, true),
		poll:      oneOf(r, 50*time.Millisecond, 200*time.Millisecond, time.Second),
		lease:     oneOf(r, time.Minute, 5*time.Minute, time.Hour),
		scheduler: oneOf(r, time.Second, 10*time.Second, time.Minute),
		busy:      oneOf(r, false, true),
	}
	s.phase = time.Duration(r.Int64N(int64(s.scheduler))).Truncate(time.Second)
	if r.IntN(3) == 0 {
		s.defect = oneOf(r, defects...)
		s.faults = []string{s.defect.fault}
		if s.defect.show != nil {
			s.defect.show(&s)
		}
		return s
	}
	s.faults = []string{oneOf(r, kills...)}
	for all := apptest.FaultsOf(application.File{}); len(s.faults) < faultsPerShop; {
		name := oneOf(r, all...).Name
		lacksService := facts.Watched(name) && s.queue != "redis"
		if !lacksService && !slices.Contains(s.faults, name) {
			s.faults = append(s.faults, name)
		}
	}
	return s
}

// switches are the variables of shop.py, in YAML.
func (s shop) switches() string {
	return fmt.Sprintf(`{TRANSPORT: %s, QUEUE: %s, SENDERS: %d, PREFETCH: %d, KEEP: "%t", POLL: %g, LEASE: %g, SCHEDULER: %g, PHASE: %g, DEFECT: %q}`,
		s.transport, s.queue, s.senders, s.prefetch, s.keep, s.poll.Seconds(), s.lease.Seconds(), s.scheduler.Seconds(), s.phase.Seconds(), s.defect.name)
}

// file is its mailproof.yaml.
func (s shop) file() string {
	text := "env: " + s.switches() + `
processes:
  worker: python3 shop.py worker
  scheduler: {run: python3 shop.py scheduler, single: yes}
order: python3 shop.py order $EMAIL
`
	if s.queue == "redis" {
		text += "services: [redis]\n"
	}
	if s.pending {
		text += "pending: python3 shop.py pending\n"
	}
	return text
}
