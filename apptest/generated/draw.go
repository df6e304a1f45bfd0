package main

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"mailproof/apptest"
	"mailproof/apptest/application"
	"mailproof/apptest/facts"
)

// shop has the switches of shop.py, and what is done to it.
type shop struct {
	transport string // smtp, or an API: resend with an idempotency key, sendgrid without
	queue     string // outbox (SQLite) or redis
	senders   int    // threads
	prefetch  int    // jobs that are claimed before a sender is free
	batch     int    // if above 0, a worker claims so many jobs, sends them all, and only then looks for more
	cron      bool   // a worker ends when it finds no job, and is started again
	keep      bool   // a sender keeps its connection
	pending   bool   // the file has that command
	// A worker looks for jobs each poll. After phase, and then each scheduler, jobs are requeued whose lease is over.
	poll, lease, scheduler, phase time.Duration
	// So long a client waits for each reply. Then it closes its connection, and tries again on a new one.
	mailTimeout, redisTimeout time.Duration

	defect defect // the zero value for a correct shop
	faults []string
	busy   bool // the cores are kept busy
}

// defect is one that shop.py can plant.
type defect struct {
	name   string
	faults []string // each of them must find it
	loses  bool     // emails; otherwise it causes avoidable duplicates
	// ids are those of the findings that are true of it, besides the one that names no cause.
	ids []string
	// inBatches is true for a defect of a worker with batches. The others are those of a worker without.
	inBatches bool
	// show sets the switches without which the defect does no harm. It may be nil.
	show func(*shop)
}

var defects = []defect{
	{name: "ack-first", ids: []string{"job-not-recovered"}, faults: []string{"killed-before-storing"}, loses: true},
	{name: "no-reclaim", ids: []string{"job-not-recovered"}, faults: []string{"killed-before-storing"}, loses: true},
	{name: "no-retry", ids: []string{"not-retried"}, faults: []string{"rejected-once"}, loses: true},
	{name: "forgets-prefetched", ids: []string{"job-not-recovered"}, faults: []string{"killed-after-storing"}, loses: true, show: prefetchForOneSender},
	{name: "stops-at-error", ids: []string{"sending-stops"}, faults: []string{"service-restarted"}, loses: true, show: useRedis},
	{name: "short-timeout", ids: []string{"timeout-too-short"}, faults: []string{"slow-reply"}, show: avoidKeys},
	{name: "no-claim", ids: []string{"two-senders"}, faults: []string{"overlap"}, show: sendOneAtATime},
	{name: "no-key", ids: []string{"no-idempotency-key"}, faults: []string{"reply-lost"}, show: useResend},
	{name: "exits-at-sigterm", ids: []string{"no-graceful-shutdown"}, faults: []string{"stopped"}, show: awaitRepeats},
	{
		name: "notes-after-batch", ids: []string{"batch-repeated"}, faults: []string{"killed-before-storing", "killed-after-storing", "worker-lost"},
		inBatches: true, show: useBatches,
	},
}

func prefetchForOneSender(s *shop) { s.senders, s.prefetch = 1, 5 }

// sendOneAtATime keeps a worker from taking its own unclaimed job again, which would need no fault.
func sendOneAtATime(s *shop) {
	s.senders, s.prefetch = 1, 0
	avoidKeys(s)
}

func useBatches(s *shop) {
	s.batch = cmp.Or(s.batch, 10)
	if s.batch == 2 { // with a second worker, a line-up fits only into a batch of three
		s.defect.faults = slices.DeleteFunc(slices.Clone(s.defect.faults), func(name string) bool { return name == "worker-lost" })
	}
	awaitRepeats(s)
}

// awaitRepeats makes a duplicate show that comes after a lease.
func awaitRepeats(s *shop) {
	if s.scheduler == time.Minute { // if no email is missing, only pending makes a run wait for it
		s.pending = true
	}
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

// longFaults are those in which the timeouts end. Half of the correct shops get them together, so that their waits overlap.
var longFaults = []string{"reply-held", "service-long-outage", "service-long-pause"}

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
	drawTimeouts(&s, seed)
	s.batch = oneOf(r, 0, 0, 0, 2, 3, 100)
	s.cron = s.batch > 0 && oneOf(r, false, true)
	if r.IntN(3) == 0 {
		s.defect = oneOf(r, defects...)
		if !s.defect.inBatches {
			s.batch, s.cron = 0, false
		}
		if s.defect.show != nil {
			s.defect.show(&s)
		}
		s.faults = s.defect.faults
		return s
	}
	s.faults = []string{oneOf(r, kills...)}
	if r.IntN(2) == 0 {
		s.faults = append(s.faults, facts.Filter(longFaults, s.admits)...)
	}
	for all := apptest.FaultsOf(application.File{}); len(s.faults) < faultsPerShop; {
		name := oneOf(r, all...).Name
		if s.admits(name) && !slices.Contains(s.faults, name) {
			s.faults = append(s.faults, name)
		}
	}
	return s
}

// admits is false for a fault that needs a service which the shop lacks, and for one under which the shop is not correct:
// a large batch of slow emails outlasts the shortest lease.
func (s shop) admits(fault string) bool {
	if fault == facts.SlowBacklog {
		return s.batch <= 10 || s.lease > time.Minute
	}
	return s.queue == "redis" || !facts.Watched(fault)
}

// drawTimeouts has numbers of its own, so that it changes nothing else of a seed's shop. Some timeouts end within the
// long faults, and some outlast them. In a correct shop, that of the mail client is above a slow reply, and well
// below the lease.
func drawTimeouts(s *shop, seed uint64) {
	r := rand.New(rand.NewPCG(seed, 1))
	s.mailTimeout = min(oneOf(r, 25*time.Second, 30*time.Second, time.Minute, 90*time.Second), s.lease/2)
	s.redisTimeout = oneOf(r, 2*time.Second, 5*time.Second, 30*time.Second, time.Minute)
}

// switches are the variables of shop.py, in YAML.
func (s shop) switches() string {
	return fmt.Sprintf(`{TRANSPORT: %s, QUEUE: %s, SENDERS: %d, PREFETCH: %d, BATCH: %d, CRON: "%t", KEEP: "%t", POLL: %g, LEASE: %g, SCHEDULER: %g, PHASE: %g, `+
		`MAIL_TIMEOUT: %g, REDIS_TIMEOUT: %g, DEFECT: %q}`,
		s.transport, s.queue, s.senders, s.prefetch, s.batch, s.cron, s.keep, s.poll.Seconds(), s.lease.Seconds(), s.scheduler.Seconds(), s.phase.Seconds(),
		s.mailTimeout.Seconds(), s.redisTimeout.Seconds(), s.defect.name)
}

// file is its mailproof.yaml.
func (s shop) file() string {
	worker := "python3 shop.py worker"
	if s.cron {
		worker = "{run: " + worker + ", again: 1s}"
	}
	text := "env: " + s.switches() + `
processes:
  worker: ` + worker + `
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
