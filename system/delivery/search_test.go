package delivery

import (
	"flag"
	"fmt"
	"maps"
	"math/bits"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/delivery/rowmodel"
)

// The search walks over every state that two workers, a mail server, a
// sweeper, a reconciler, cancels, replays and the clock can reach in any order
// with the model's row between them, and checks each state and each step.
//
// What it covers: workers that crash, are paused past their lease, lose the
// database's answer and settle again; servers that store or refuse, whose
// reply is lost, or who finish an email after the worker is gone; messages that
// are doubled (any worker may claim at any time); a proof of absence and a
// confirmed dead letter that are acted upon late.
//
// What it does not cover: more than two workers at once, more than maxAttempts
// attempts of one email, lost rows, and the queue (a wake-up message that never comes
// is the sweeper's matter; here somebody always looks in the end).

// maxAttempts bounds the attempts of one email over all replays, throttles and
// proofs of absence; a new row may be tried modelLimit times.
var maxAttempts = flag.Int("attempts", 3, "search all states with at most so many attempts of one email")

const modelLimit = 3

// workerState is where a worker is in one attempt.
type workerState uint8

const (
	idle workerState = iota
	claimed
	dotted // the final dot is out, no reply yet
	has250
	has4xx
	has5xx
	hasNothing // gave up waiting for a reply
)

type worker struct {
	state  workerState
	serial uint8 // which attempt, counted by the observer; 1 is the first
	token  uint8 // what the claim returned
	prompt bool  // it keeps to the dot window; modelled only beside the log reader
	late   bool  // its dot window has passed, and it has not extended its lease since
}

// world is one state of everything. The fields after serial are the
// observer's: sets of attempts by serial, and what was promised to whom.
type world struct {
	row     rowmodel.Row
	workers [2]worker
	serial  uint8 // attempts so far

	leases     uint8 // attempts whose lease has passed
	processing uint8 // attempts whose email the server has and has not decided on
	stored     uint8 // attempts whose email the server kept
	faulty     uint8 // attempts that a fault left unresolved: killed, paused past the lease, reply lost

	proof    uint8 // token+1 that a proof of absence in hand covers
	letter   uint8 // death whose letter the sweeper has published and not marked
	lettered uint8 // newest death that has a letter

	reader readerFacts

	told      bool // the store was told of a 250
	cancelled bool // a cancel is on record
	aborted   bool // a 5xx ended the email
	cancels   bool // the cancel event was delivered
	freed     bool // a throttle was used
	asked     bool // the reconciler let the email be asked for again
	replayed  bool
}

func bit(serial uint8) uint8 { return 1 << serial }

// flags are variations of the world, searched one by one.
type flags struct {
	dedup     bool // the server drops a second copy
	noCheck   bool // the sender does not check its lease before the dot
	noProof   bool // the reconciler takes "not found so far" for absent
	campaign  bool // the campaign may be stopped
	suppress  bool // the address may be suppressed, and that may be lifted
	expiry    bool // the email may expire
	sms       bool // the channel has no sender
	held      bool // a cancellation may be held, and then stored or discarded
	later     bool // the email may be postponed
	logReader bool // a log reader ends and prolongs waits, beside workers of this release and of an earlier one
	noWindow  bool // a worker of this release ignores the dot window
}

// search explores one model.
type search struct {
	rowmodel.Model
	flags
	seen  map[world]int32
	queue []node
	taken map[string]bool // the names of the steps that have changed a state
}

type node struct {
	w      world
	parent int32
	name   string
	serial uint8
}

// step is one move out of a state; wrong says what it broke. serial is the
// attempt that it is about, 0 for none.
type step struct {
	name   string
	serial uint8
	to     world
	wrong  string
}

// run explores until the states are used up or something is broken; it returns
// the number of states, and the story of the first violation.
func (s *search) run() (states int, violation string) {
	start := world{row: rowmodel.Row{SMS: s.sms}, leases: 0xff}
	s.seen = map[world]int32{start: 0}
	s.taken = map[string]bool{}
	s.queue = []node{{w: start, parent: -1}}
	var steps []step
	for i := 0; i < len(s.queue); i++ {
		steps = s.steps(s.queue[i].w, steps[:0])
		for _, st := range steps {
			to := s.normal(st.to)
			if to != s.queue[i].w {
				s.taken[st.name] = true
			}
			if st.wrong == "" {
				if _, ok := s.seen[to]; ok {
					continue // and was checked when it was new
				}
				st.wrong = s.broken(to)
			}
			if st.wrong != "" {
				return len(s.queue), s.story(int32(i), st)
			}
			s.seen[to] = int32(len(s.queue))
			s.queue = append(s.queue, node{to, int32(i), st.name, st.serial})
		}
	}
	return len(s.queue), ""
}

func (s *search) story(at int32, last step) string {
	lines := []string{last.wrong, told(last.name, last.serial) + "  <- here"}
	for i := at; i > 0; i = s.queue[i].parent {
		lines = append(lines, told(s.queue[i].name, s.queue[i].serial))
	}
	slices.Reverse(lines[1:])
	return strings.Join(lines, "\n")
}

func told(name string, serial uint8) string {
	if serial == 0 {
		return "  " + name
	}
	return fmt.Sprintf("  %s [attempt %d]", name, serial)
}

// normal forgets what can no longer matter, and which worker is which.
func (s *search) normal(w world) world {
	active := uint8(0)
	for _, k := range w.workers {
		if k.state != idle {
			active |= bit(k.serial)
		}
	}
	held := active
	if w.row.Status == rowmodel.Sending {
		held |= bit(w.serial)
	}
	w.leases |= ^held
	w.faulty &= active | w.processing | w.stored
	if less(w.workers[1], w.workers[0]) {
		w.workers[0], w.workers[1] = w.workers[1], w.workers[0]
	}
	return w
}

func less(a, b worker) bool {
	if a.state != b.state {
		return a.state < b.state
	}
	return a.serial < b.serial
}

// mayDot: the worker is about to send and knows of no reason not to.
func (s *search) mayDot(w world, k worker) bool {
	if k.late && !s.noWindow {
		return false
	}
	return withinLease(w, k) || s.noCheck && k.state == claimed
}

func mayStillDot(w world, k worker) bool { return withinLease(w, k) && !k.late }

func withinLease(w world, k worker) bool {
	return k.state == claimed && w.leases&bit(k.serial) == 0
}

func (s *search) broken(w world) string {
	r := w.row
	copies := bits.OnesCount8(w.stored)
	if s.dedup {
		copies = min(copies, 1)
	}
	coming := w.processing != 0 || s.mayDot(w, w.workers[0]) || s.mayDot(w, w.workers[1])
	switch {
	case (Policy(s.Policy) == AtMostOnce || s.dedup) && copies > 1:
		return fmt.Sprintf("doubled: %d copies under %s", copies, s.Policy)
	case copies > 1+bits.OnesCount8(w.faulty):
		return fmt.Sprintf("doubled: %d copies, %d unresolved attempts", copies, bits.OnesCount8(w.faulty))
	case r.Status == rowmodel.Sent && copies == 0:
		return "untrue: SENT without a copy"
	case (r.Status == rowmodel.Dead || r.Status == rowmodel.Cancelled || r.Status == rowmodel.Expired) && copies > 0:
		return fmt.Sprintf("untrue: %s with a copy", rowmodel.Names[r.Status])
	case (r.Status == rowmodel.Dead || r.Status == rowmodel.Cancelled || r.Status == rowmodel.Expired) && coming:
		return fmt.Sprintf("untrue: %s while a copy may still come", rowmodel.Names[r.Status])
	case r.Status == rowmodel.Dead && r.Cancel:
		return "cancel not answered: DEAD with a cancel request"
	case r.Cancel && !w.cancelled:
		return "lost: an old cancel hit a newer generation"
	case r.Status == rowmodel.Dead && r.DLQPublished && w.lettered != r.Deaths:
		return "invisible: DEAD, marked, without a dead letter of its own"
	case r.Status == rowmodel.Unknown && w.told:
		return "untrue: UNKNOWN though a 250 was reported"
	case r.Status == rowmodel.Unknown && s.Resendable() && !s.mayGiveUp(w):
		return "given up: UNKNOWN with tries left under " + string(s.Policy)
	case !s.movesOn(r):
		return "stuck: " + rowmodel.Names[r.Status] + " and no statement that applies once its clocks ran out"
	}
	return ""
}

func (s *search) mayGiveUp(w world) bool {
	r := w.row
	return r.Attempts >= r.Limit || r.Cancel || r.Old || r.Stopped || r.Suppressed || w.aborted
}

// movesOn: someone who looks at the row after all its clocks ran out can do
// something about it.
func (s *search) movesOn(r rowmodel.Row) bool {
	if r.Status == rowmodel.Absent || r.Status.Finished() || r.Status == rowmodel.Unknown {
		return true // UNKNOWN is listed, and ends by found or proven_absent
	}
	r.Due, r.Over, r.Later, r.Held = r.Status.Waiting(), r.Status == rowmodel.Sending, false, false
	_, claim := s.Claim(r)
	_, over := s.LeaseOver(r)
	_, expire := s.Expire(r)
	_, campaign := s.CancelCampaign(r)
	return claim || over || expire || campaign || r.SMS && r.Status.Waiting()
}

func (s *search) steps(w world, out []step) []step {
	out = s.eventSteps(w, out)
	out = s.clockSteps(w, out)
	out = s.serverSteps(w, out)
	out = s.sweeperSteps(w, out)
	out = s.reconcilerSteps(w, out)
	for i := range w.workers {
		out = s.workerSteps(w, i, out)
	}
	if s.logReader {
		out = s.logReaderSteps(w, out)
	}
	return out
}

func apply(out []step, w world, name string, r rowmodel.Row, ok bool) []step {
	if !ok {
		return out
	}
	w.row = r
	return append(out, step{name: name, to: w})
}

func (s *search) eventSteps(w world, out []step) []step {
	r, ok := s.Insert(w.row)
	out = apply(out, w, "insert", r, ok)

	if !w.cancels {
		// Delivered once here: a repeated one finds the same row and changes
		// nothing, which the differential test shows.
		c := w
		c.cancels = true
		if r := w.row; r.Status != rowmodel.Sent && r.Status != rowmodel.Expired {
			c.cancelled = true
		}
		c.row, _ = s.Cancel(w.row)
		out = append(out, step{name: "cancel", to: c})
	}
	r, ok = s.CancelOld(w.row)
	out = apply(out, w, "cancel (of an older generation)", r, ok)

	r, ok = s.CancelCampaign(w.row)
	if ok {
		c := w
		c.row, c.cancelled = r, true
		out = append(out, step{name: "cancel_campaign", to: c})
	}
	if !w.replayed {
		if r, ok := s.Replay(w.row, 1); ok {
			c := w
			c.row, c.replayed, c.aborted = r, true, false
			st := step{name: "replay", to: c}
			if w.told {
				st.wrong = "needless send: an email reported as accepted is replayed"
			}
			out = append(out, st)
		}
	}
	r, ok = s.GiveUp(w.row)
	if s.sms {
		out = apply(out, w, "give_up", r, ok)
	}
	return s.fromOutside(out, w, "expire", s.Expire)
}

// fromOutside adds a step by someone who does not hold the row: it must leave
// a holder within its lease alone.
func (s *search) fromOutside(out []step, w world, name string, statement func(rowmodel.Row) (rowmodel.Row, bool)) []step {
	r, ok := statement(w.row)
	if !ok {
		return out
	}
	st := step{name: name, to: w}
	st.to.row = r
	if w.row.Status == rowmodel.Sending && w.leases&bit(w.serial) == 0 {
		st.wrong = "given up: the holder is within its lease"
	}
	return append(out, st)
}

func (s *search) clockSteps(w world, out []step) []step {
	if w.row.Status.Waiting() && !w.row.Due {
		c := w
		c.row.Due = true
		out = append(out, step{name: "the wait is over", to: c})
	}
	if s.later {
		c := w
		c.row.Later = !w.row.Later
		out = append(out, step{name: "postponed, or released", to: c})
	}
	if s.held && !w.row.Stored {
		c := w
		c.row.Held = !w.row.Held
		out = append(out, step{name: "a cancellation is held, or discarded", to: c})
		if c.row.Stored = w.row.Held; c.row.Stored {
			out = append(out, step{name: "the cancellation is stored", to: c})
		}
	}
	if s.expiry && !w.row.Old {
		c := w
		c.row.Old = true
		out = append(out, step{name: "expires_at passes", to: c})
	}
	if s.campaign && !w.row.Stopped {
		c := w
		c.row.Stopped = true
		out = append(out, step{name: "the campaign is stopped", to: c})
	}
	// After a cancellation a lift changes nothing, but mayGiveUp could not tell why the email was given up.
	if s.suppress && !w.row.Cancel && w.row.Status != rowmodel.Unknown {
		c := w
		c.row.Suppressed = !w.row.Suppressed
		out = append(out, step{name: "the address is suppressed, or that is lifted", to: c})
	}
	// Leases were given one after the other and end in that order.
	for serial := uint8(1); serial <= w.serial; serial++ {
		if w.leases&bit(serial) != 0 {
			continue
		}
		c := w
		c.leases |= bit(serial)
		for _, k := range w.workers {
			if k.state != idle && k.serial == serial {
				c.faulty |= bit(serial)
			}
		}
		if w.row.Status == rowmodel.Sending && serial == w.serial {
			c.row.Over = true
		}
		out = append(out, step{name: "lease passes", serial: serial, to: c})
		break
	}
	return out
}

// serverSteps: the server finishes an email whose worker is not listening.
func (s *search) serverSteps(w world, out []step) []step {
	for serial := uint8(1); serial <= w.serial; serial++ {
		if w.processing&bit(serial) == 0 || listens(w, serial) {
			continue
		}
		c := w
		c.processing &^= bit(serial)
		out = append(out, step{name: "server: not stored, nobody listens", serial: serial, to: c})
		c.stored |= bit(serial)
		out = append(out, step{name: "server: stored, nobody listens", serial: serial, to: c})
	}
	return out
}

func listens(w world, serial uint8) bool {
	for _, k := range w.workers {
		if k.state == dotted && k.serial == serial {
			return true
		}
	}
	return false
}

func (s *search) sweeperSteps(w world, out []step) []step {
	out = s.fromOutside(out, w, "lease_over", s.LeaseOver)
	if w.row.Status == rowmodel.Dead && !w.row.DLQPublished && w.letter == 0 {
		c := w
		c.letter, c.lettered = w.row.Deaths, w.row.Deaths
		out = append(out, step{name: "dead letter and alert confirmed", to: c})
	}
	if w.letter != 0 {
		c := w
		c.letter = 0
		c.row, _ = s.MarkDLQPublished(w.row, w.letter)
		out = append(out, step{name: "stamp_dlq", to: c})
		c.row = w.row
		out = append(out, step{name: "sweeper crashes before stamp_dlq", to: c})
	}
	return out
}

func (s *search) reconcilerSteps(w world, out []step) []step {
	if w.stored != 0 {
		r, ok := s.Found(w.row)
		out = apply(out, w, "found", r, ok)
	}
	if !w.asked {
		if r, ok := s.AskAgain(w.row, w.row.Token); ok {
			c := w
			c.row, c.asked = r, true
			out = append(out, step{name: "ask_again", to: c})
		}
	}
	// The proof trusts that nobody sends past his lease: it looks at the end of
	// the lease, since it cannot look at the workers.
	proven := w.stored == 0 && w.processing == 0 && !mayStillDot(w, w.workers[0]) && !mayStillDot(w, w.workers[1])
	if w.row.Status == rowmodel.Unknown && w.proof == 0 && (proven || s.noProof && w.stored == 0) {
		c := w
		c.proof = w.row.Token + 1
		out = append(out, step{name: "reconciler proves absence", to: c})
	}
	if w.proof != 0 {
		c := w
		c.proof = 0
		out = append(out, step{name: "reconciler drops its proof", to: c})
		r, ok := s.ProvenAbsent(w.row, w.proof-1)
		if ok {
			c.row, c.aborted = r, false
			out = append(out, step{name: "proven_absent", to: c})
			c.proof = w.proof
			out = append(out, step{name: "proven_absent (a second reconciler has the same proof)", to: c})
		}
	}
	return out
}

func (s *search) workerSteps(w world, i int, out []step) []step {
	k := w.workers[i]
	if k.state == idle {
		return s.claimSteps(w, i, out)
	}
	out = s.crash(w, i, out)
	if r, ok := s.Extend(w.row, k.token); ok {
		c := w
		c.row = r
		c.leases &^= bit(k.serial)
		c.workers[i].late = false
		out = append(out, step{name: "extend", serial: k.serial, to: c})
	}
	switch k.state {
	case claimed:
		out = append(out, with(w, i, has4xx, "worker: refused before the dot, may pass"))
		out = append(out, with(w, i, has5xx, "worker: refused before the dot, permanently"))
		if s.mayDot(w, k) {
			st := with(w, i, dotted, "worker: dot")
			st.to.processing |= bit(k.serial)
			st.wrong = needless(w, k.serial)
			out = append(out, st)
		}
	case dotted:
		out = s.replySteps(w, i, out)
	default:
		out = s.settleSteps(w, i, out)
	}
	return out
}

// needless: a further dot needs each earlier email to be left unresolved by a fault.
func needless(w world, serial uint8) string {
	earlier := (w.stored | w.processing) & (bit(serial) - 1)
	if earlier&^w.faulty != 0 {
		return "needless send: an earlier attempt is under way or delivered, and no fault left it unresolved"
	}
	return ""
}

func with(w world, i int, state workerState, name string) step {
	w.workers[i].state = state
	return step{name: name, serial: w.workers[i].serial, to: w}
}

func (s *search) crash(w world, i int, out []step) []step {
	c := w
	c.faulty |= bit(w.workers[i].serial)
	c.workers[i] = worker{}
	return append(out, step{name: "worker: crashes", serial: w.workers[i].serial, to: c})
}

func (s *search) claimSteps(w world, i int, out []step) []step {
	if i == 1 && w.workers[0].state == idle || int(w.serial) == *maxAttempts {
		return out
	}
	r, ok := s.Claim(w.row)
	if !ok {
		return out
	}
	c := w
	c.row = r
	c.serial++
	c.leases &^= bit(c.serial)
	c.workers[i] = worker{state: claimed, serial: c.serial, token: r.Token}
	st := step{name: "claim", serial: c.serial, to: c}
	switch {
	case w.told:
		st.wrong = "needless send: claimed though a 250 was reported"
	case w.cancelled:
		st.wrong = "cancel not honoured: claimed after it was on record"
	case w.row.Old:
		st.wrong = "stale: claimed past expires_at"
	case w.row.Held, w.row.Stored:
		st.wrong = "cancel not honoured: claimed after it was received"
	case w.row.Stopped:
		st.wrong = "cancel not honoured: claimed after the campaign was stopped"
	case w.row.Suppressed:
		st.wrong = "cancel not honoured: claimed while the address was suppressed"
	case w.row.Status.Waiting() && !w.row.Due:
		st.wrong = "not spaced: claimed before next_attempt_at"
	case w.row.Later:
		st.wrong = "not spaced: claimed before send_after"
	case r.Attempts > r.Limit:
		st.wrong = "too many attempts: attempts above the limit"
	}
	return append(out, st)
}

// replySteps: what comes back after the dot.
func (s *search) replySteps(w world, i int, out []step) []step {
	serial := w.workers[i].serial
	stores, drops := w, w
	stores.processing &^= bit(serial)
	stores.stored |= bit(serial)
	drops.processing &^= bit(serial)
	lost := func(w world, name string) step {
		st := with(w, i, hasNothing, name)
		st.to.faulty |= bit(serial)
		return st
	}
	return append(out,
		with(stores, i, has250, "server: stored, 250"),
		lost(stores, "server: stored, reply lost"),
		with(drops, i, has4xx, "server: 4xx after the dot"),
		with(drops, i, has5xx, "server: 5xx after the dot"),
		lost(drops, "server: not stored, reply lost"),
		lost(w, "worker: no reply in time, server goes on"),
	)
}

// settleSteps: the worker reports what it has. It may lose the answer of the
// database and report again.
func (s *search) settleSteps(w world, i int, out []step) []step {
	k := w.workers[i]
	both := func(c world, name string) {
		out = append(out, step{name: name, serial: k.serial, to: c}) // the database's answer is lost
		c.workers[i] = worker{}
		out = append(out, step{name: name, serial: k.serial, to: c})
	}
	c := w
	switch k.state {
	case has250:
		name := "accepted"
		var ok bool
		if c.row, ok = s.Accepted(w.row, k.token); !ok {
			name = "accepted_late"
			c.row, _ = s.AcceptedLate(w.row, k.token)
		}
		c.told = true
		both(c, name)
	case has4xx:
		c.row, _ = s.Transient(w.row, k.token, false)
		both(c, "transient")
		if !w.freed && w.row.Attempts > 0 {
			c = w
			c.freed = true
			c.row, _ = s.Transient(w.row, k.token, true)
			both(c, "transient (free)")
		}
	case has5xx:
		var ok bool
		c.row, ok = s.Permanent(w.row, k.token)
		c.aborted = c.aborted || ok
		both(c, "permanent")
	case hasNothing:
		c.row, _ = s.Ambiguous(w.row, k.token)
		both(c, "ambiguous")
	}
	return out
}

func newSearch(p Policy, f flags, off ...rowmodel.Guard) *search {
	s := &search{Model: rowmodel.Model{Policy: string(p), Attempts: modelLimit}, flags: f}
	if len(off) > 0 {
		s.Off = map[rowmodel.Guard]bool{}
	}
	for _, g := range off {
		s.Off[g] = true
	}
	return s
}

func TestLongSearchFindsNoViolation(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-long runs it")
	}
	t.Parallel()
	begin, total := time.Now(), 0
	taken := map[string]bool{}
	statuses := map[string]int{}
	for _, c := range worlds() {
		t.Run(c.name, func(t *testing.T) {
			start := time.Now()
			s := newSearch(c.policy, c.flags)
			states, violation := s.run()
			require.Empty(t, violation)
			maps.Copy(taken, s.taken)
			for _, n := range s.queue {
				statuses[rowmodel.Names[n.w.row.Status]]++
			}
			total += states
			t.Logf("%d states in %s", states, time.Since(start).Round(time.Millisecond))
		})
	}
	t.Logf("%d states in all, %s", total, time.Since(begin).Round(time.Millisecond))

	// A search that never takes a step, or never sees a state, proves nothing
	// about it.
	for _, name := range []string{
		"insert", "claim", "extend", "accepted", "accepted_late", "transient", "transient (free)", "permanent", "ambiguous",
		"lease_over", "cancel", "cancel_campaign", "expire", "give_up", "replay", "found", "proven_absent", "ask_again", "stamp_dlq",
		"absent_failed", "absent_sending", "await_evidence", "claim (by an earlier release)",
		"lease passes", "worker: crashes", "worker: dot", "server: stored, nobody listens",
	} {
		require.True(t, taken[name], "%q changed no state", name)
	}
	for _, status := range rowmodel.Names {
		require.NotZero(t, statuses[status], "%s was never reached", status)
	}
}

type namedWorld struct {
	name   string
	policy Policy
	flags  flags
}

func worlds() []namedWorld {
	return []namedWorld{
		{"idempotent", Idempotent, flags{dedup: true}},
		{"at-least-once", AtLeastOnce, flags{}},
		{"at-most-once", AtMostOnce, flags{}},
		{"resend, campaign that may be stopped", AtLeastOnce, flags{campaign: true}},
		{"hold, address that may be suppressed", AtMostOnce, flags{suppress: true}},
		{"hold, campaign that may be stopped", AtMostOnce, flags{campaign: true}},
		{"resend, email that may expire", AtLeastOnce, flags{expiry: true}},
		{"hold, email that may expire", AtMostOnce, flags{expiry: true}},
		{"resend, cancellation that may be held", AtLeastOnce, flags{held: true}},
		{"resend, email that may be postponed", AtLeastOnce, flags{later: true}},
		{"resend, beside the log reader", AtLeastOnce, flags{logReader: true}},
		{"hold, beside the log reader", AtMostOnce, flags{logReader: true}},
		{"a channel without a sender", AtLeastOnce, flags{sms: true, expiry: true}},
	}
}

// sender and reconciler are guards that stand outside the row.
const (
	gSenderCheck rowmodel.Guard = "sender: checks its lease before the dot"
	gDotWindow   rowmodel.Guard = "sender: extends its lease before a late dot"
	gReconciler  rowmodel.Guard = "reconciler: absent only as proof"
)

// removal says what the search must find when guards are taken away.
type removal struct {
	guards []rowmodel.Guard
	policy Policy
	flags  flags
	finds  string // the violation's first word or words
}

func removals() []removal {
	one := func(g rowmodel.Guard, p Policy, finds string) removal {
		return removal{[]rowmodel.Guard{g}, p, flags{dedup: p == Idempotent}, finds}
	}
	return []removal{
		one(rowmodel.InsertAbsent, AtLeastOnce, "cancel not honoured"),
		one(rowmodel.ClaimDue, AtLeastOnce, "not spaced"),
		one(rowmodel.ClaimLimit, AtLeastOnce, "too many attempts"),
		one(rowmodel.ClaimCancel, AtLeastOnce, "cancel not honoured"),
		one(rowmodel.ClaimFlag, AtLeastOnce, "needless send"),
		one(rowmodel.ClaimWaiting, AtMostOnce, "needless send"),
		one(rowmodel.ClaimLeaseOver, Idempotent, "needless send"),
		one(rowmodel.ClaimLeaseOver, AtLeastOnce, "needless send"),
		one(rowmodel.ClaimResendable, AtMostOnce, "doubled"),
		one(rowmodel.ClaimToken, AtLeastOnce, "untrue: DEAD"),
		one(rowmodel.ClaimUnresolved, AtLeastOnce, "untrue: CANCELLED"),
		{[]rowmodel.Guard{rowmodel.ClaimLater}, AtLeastOnce, flags{later: true}, "not spaced"},
		{[]rowmodel.Guard{rowmodel.ClaimOld}, AtLeastOnce, flags{expiry: true}, "stale"},
		{[]rowmodel.Guard{rowmodel.ClaimSuppressed}, AtLeastOnce, flags{suppress: true}, "cancel not honoured"},
		{[]rowmodel.Guard{rowmodel.ClaimHeld}, AtLeastOnce, flags{held: true}, "cancel not honoured"},
		{[]rowmodel.Guard{rowmodel.ClaimStored}, AtLeastOnce, flags{held: true}, "cancel not honoured"},
		{[]rowmodel.Guard{rowmodel.ClaimStopped}, AtLeastOnce, flags{campaign: true}, "cancel not honoured"},

		one(rowmodel.ExtendToken, AtLeastOnce, "untrue: DEAD"),
		one(rowmodel.ExtendSending, AtMostOnce, "untrue"),

		one(rowmodel.LateWaiting, AtLeastOnce, "untrue: UNKNOWN"),
		one(rowmodel.LateUnknown, AtMostOnce, "untrue: UNKNOWN"),
		one(rowmodel.LateFlag, AtLeastOnce, "needless send"),

		one(rowmodel.TransientToken, AtLeastOnce, "untrue: CANCELLED"),
		one(rowmodel.TransientSending, AtLeastOnce, "untrue: CANCELLED"),
		one(rowmodel.TransientUsedUp, AtMostOnce, "stuck"),
		one(rowmodel.TransientCancel, AtMostOnce, "stuck"),
		one(rowmodel.TransientFlag, AtLeastOnce, "stuck"),
		one(rowmodel.PermanentToken, AtLeastOnce, "untrue: DEAD"),
		one(rowmodel.PermanentSending, AtLeastOnce, "untrue: DEAD"),
		one(rowmodel.PermanentFlag, AtLeastOnce, "untrue: UNKNOWN"),
		one(rowmodel.AmbiguousToken, AtLeastOnce, "needless send"),
		one(rowmodel.AmbiguousAtMostOnce, AtMostOnce, "doubled"),
		one(rowmodel.AmbiguousUsedUp, AtLeastOnce, "stuck"),
		one(rowmodel.AmbiguousCancel, AtLeastOnce, "stuck"),
		one(rowmodel.AmbiguousFlag, AtLeastOnce, "stuck"),
		one(rowmodel.AmbiguousUnresolved, AtLeastOnce, "untrue: CANCELLED"),
		one(rowmodel.EndUnresolved, AtLeastOnce, "untrue: DEAD"),
		one(rowmodel.EndCancel, AtMostOnce, "cancel not answered"),
		one(rowmodel.EndUnpublished, AtMostOnce, "invisible"),

		one(rowmodel.LeaseOverPast, AtMostOnce, "given up"),
		one(rowmodel.LeaseOverNobody, AtLeastOnce, "given up"),
		one(rowmodel.LeaseOverCancel, AtLeastOnce, "stuck: SENDING"),
		one(rowmodel.LeaseOverFlag, AtLeastOnce, "untrue: UNKNOWN"),

		one(rowmodel.CancelGeneration, AtMostOnce, "lost"),
		one(rowmodel.CancelTombstone, AtMostOnce, "cancel not honoured"),
		one(rowmodel.CancelUnresolved, AtLeastOnce, "untrue: CANCELLED"),
		one(rowmodel.CancelSending, AtMostOnce, "untrue: CANCELLED"),
		one(rowmodel.CancelUnknown, AtMostOnce, "untrue: CANCELLED"),
		one(rowmodel.CancelSent, AtMostOnce, "untrue: CANCELLED"),
		{[]rowmodel.Guard{rowmodel.ExpireWaiting}, AtMostOnce, flags{expiry: true}, "given up"},
		{[]rowmodel.Guard{rowmodel.ExpireUnresolved}, AtLeastOnce, flags{expiry: true}, "untrue: EXPIRED"},

		one(rowmodel.ReplayDead, AtMostOnce, "needless send"),
		one(rowmodel.ReplayToken, AtLeastOnce, "untrue"),
		one(rowmodel.ReplayLimit, AtMostOnce, "stuck: PENDING"),
		one(rowmodel.AbsentToken, AtMostOnce, "untrue: CANCELLED"),
		one(rowmodel.AbsentCancel, AtMostOnce, "stuck: PENDING"),
		one(rowmodel.AbsentLimit, AtMostOnce, "stuck: PENDING"),
		one(rowmodel.AskUnknown, Idempotent, "needless send"),
		one(rowmodel.AskPolicy, AtMostOnce, "doubled"),
		one(rowmodel.AskCancel, Idempotent, "stuck: PENDING"),
		one(rowmodel.AskLimit, Idempotent, "stuck: PENDING"),
		one(rowmodel.AskUnresolved, Idempotent, "untrue"),
		one(rowmodel.MarkDLQVersion, AtMostOnce, "invisible"),

		{[]rowmodel.Guard{gSenderCheck}, AtMostOnce, flags{noCheck: true}, "untrue"},
		{[]rowmodel.Guard{gDotWindow}, AtMostOnce, flags{logReader: true, noWindow: true}, "untrue"},
		{[]rowmodel.Guard{rowmodel.EarlyUnchanged}, AtMostOnce, flags{logReader: true}, "untrue"},
		{[]rowmodel.Guard{rowmodel.EarlyDotToken}, AtMostOnce, flags{logReader: true}, "untrue"},
		{[]rowmodel.Guard{rowmodel.EarlyQuiet}, AtMostOnce, flags{logReader: true}, "untrue"},
		{[]rowmodel.Guard{rowmodel.EarlyLimit}, AtMostOnce, flags{logReader: true}, "stuck: PENDING"},
		{[]rowmodel.Guard{rowmodel.EarlyCancel}, AtMostOnce, flags{logReader: true}, "stuck: PENDING"},
		{[]rowmodel.Guard{gReconciler}, AtMostOnce, flags{noProof: true}, "untrue"},

		// Two of the table's guards stand behind another one; each pair
		// without both.
		{[]rowmodel.Guard{rowmodel.ReplayCancel, rowmodel.EndCancel}, AtMostOnce, flags{}, "cancel not answered"},
		{[]rowmodel.Guard{rowmodel.AbsentUnknown, rowmodel.AbsentToken}, AtMostOnce, flags{}, "untrue"},
	}
}

func TestLongEachGuardTakenAwayBringsAViolation(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-long runs it")
	}
	t.Parallel()
	for _, r := range removals() {
		t.Run(fmt.Sprint(r.guards, " ", r.policy), func(t *testing.T) {
			t.Parallel()
			states, violation := newSearch(r.policy, r.flags, r.guards...).run()
			t.Logf("%s: %d states, %s", r.policy, states, violation)
			require.True(t, strings.HasPrefix(violation, r.finds), "found %q, want %q", violation, r.finds)
		})
	}
}
