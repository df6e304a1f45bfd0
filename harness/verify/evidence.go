package verify

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"mailproof/harness/evidence"
)

// Evidence is a history with everything about one email in one place. It is
// built once, in one pass, and only read by the checkers.
type Evidence struct {
	*evidence.History
	Columns Columns
	// Mails by dedupe key. Keys lists them in sorted order.
	Mails map[string]*Mail
	Keys  []string
	// Strays is evidence that belongs to no known email. An example is an attempt without headers
	// to a recipient who expects several emails.
	Strays Mail

	lives         map[string]*life  // process → its kills and pauses
	clients       map[string]string // client name of an attempt → process
	processNames  []string          // longest first
	senders       []string          // of those, the ones that send
	sendDeadline  time.Duration     // 0: not known
	replyDeadline time.Duration     // 0: part of sendDeadline
	staleAfter    time.Duration     // 0: not known
	recoveryRule  recoveryRule
	sweepGrace    time.Duration // known under ownCauseRule
	ticketGrace   time.Duration // the sweeper's in every lane but marketing; 0: sweepGrace
	recordTime    int64         // see timeToRecord
	lastFinish    int64         // when the last email finished

	pathOnce  sync.Once
	eventPath *eventPath // see path
}

// Mail is what is known of one dedupe key.
type Mail struct {
	Key string
	// SendAfter and ExpiresAt are the earliest and latest time that its request allows; zero: any.
	SendAfter, ExpiresAt time.Time
	// Campaign is the id of the campaign that asked for it, "" for an email of a
	// booking.
	Campaign    string
	Ops         []*evidence.Op
	Attempts    []*evidence.Attempt // by first byte
	Transitions []Transition        // of its rows, in commit order
	Rows        []*evidence.MailState
	Outbox      []*evidence.OutboxLeft
	Topic       []*evidence.TopicRecord
	DeadLetters int // in the dead-letter queue
	Alerts      []*evidence.Alert

	terms   evidence.Terms
	reminds *Mail // the ticket, if this is its reminder
}

// Transition is one committed change of an email's row.
type Transition struct {
	*evidence.Change
	ID       string
	From, To string // status before and after; "" where there was no row
	Before   map[string]string
	// Recalled is set on a claim that was made ahead and given back for a cause, and on its end. It was no attempt.
	Recalled bool
	claim    bool // To is SENDING under a new token
}

// NewEvidence arranges a history. Columns name the system's tables.
func NewEvidence(h *evidence.History, columns Columns) *Evidence {
	e := &Evidence{History: h, Columns: columns, Mails: make(map[string]*Mail, len(h.Ops)), clients: map[string]string{}}
	ops := e.addOps()
	e.addTransitions()
	e.addAttempts(keysOfRecipients(ops))
	e.addFinal()
	e.shareEvents()
	e.addSuppressions()
	for key := range e.Mails {
		e.Keys = append(e.Keys, key)
	}
	slices.Sort(e.Keys)
	e.addProcesses()
	e.lastFinish = e.latestFinish()
	if h.Meta != nil {
		// A malformed value is reported by well-formed-history.
		e.sendDeadline, _ = time.ParseDuration(h.Meta.Params[evidence.ParamSendDeadline])
		e.replyDeadline, _ = time.ParseDuration(h.Meta.Params[evidence.ParamReplyDeadline])
		e.staleAfter, _ = time.ParseDuration(h.Meta.Params[evidence.ParamStaleAfter])
		e.sweepGrace, _ = time.ParseDuration(h.Meta.Params[evidence.ParamSweepGrace])
		e.ticketGrace, _ = time.ParseDuration(h.Meta.Params[evidence.ParamTicketSweepGrace])
		if e.sweepGrace != 0 {
			e.recoveryRule = ownCauseRule
		}
		e.recordTime = e.timeToRecord()
		drain, _ := time.ParseDuration(h.Meta.Params[evidence.ParamDrain])
		e.markCleanExits(drain)
		if drain > 0 {
			e.markForcedStops(drain)
		}
		dropAbandonedEnvelopes(e)
		markRecalls(e)
	}
	return e
}

// addOps gives each email the operations that it is about, those on its whole
// campaign included, and returns them all.
func (e *Evidence) addOps() []*evidence.Op {
	campaigns := map[string][]string{} // id → keys
	all := make([]*evidence.Op, 0, len(e.Ops))
	add := func(m *Mail, o *evidence.Op) {
		m.Ops = append(m.Ops, o)
		m.take(o)
		all = append(all, o)
	}
	for i := range e.Ops {
		o := &e.Ops[i]
		c := o.Campaign
		if o.Name == evidence.OpUnsubscribe {
			continue // see addSuppressions
		}
		if c == nil {
			add(e.mail(o.Key), o)
			for _, p := range o.Also {
				add(e.mail(p.Key), ofPart(o, p))
			}
			continue
		}
		for n, key := range c.Keys {
			m := e.mail(key)
			if m.Campaign == "" {
				m.Campaign, m.SendAfter, m.ExpiresAt = c.ID, c.SendAfter, c.ExpiresAt
				campaigns[c.ID] = append(campaigns[c.ID], key)
			}
			add(m, ofOne(o, key, c.Recipients[n]))
		}
		if len(c.Keys) > 0 {
			continue
		}
		for _, key := range campaigns[c.ID] {
			add(e.mail(key), ofOne(o, key, ""))
		}
	}
	return all
}

// ofOne is the part of an operation on a campaign that is about one email.
func ofOne(o *evidence.Op, key, recipient string) *evidence.Op {
	one := *o
	one.Key, one.Recipient, one.Campaign = key, recipient, nil
	if versions := o.Campaign.Emails; len(versions) > 0 {
		one.Email = &versions[evidence.Version(recipient, len(versions))]
	}
	return &one
}

// keysOfRecipients finds the keys of the emails that each recipient expects.
func keysOfRecipients(ops []*evidence.Op) map[string][]string {
	keys := map[string][]string{}
	for _, o := range ops {
		if to := strings.ToLower(o.Recipient); to != "" && asks(o) && !o.Refused() && !slices.Contains(keys[to], o.Key) {
			keys[to] = append(keys[to], o.Key)
		}
	}
	return keys
}

// addAttempts gives each email its attempts. A server that refuses a recipient never sees the
// headers, and so no key: such an attempt gets the key of its email here.
func (e *Evidence) addAttempts(expected map[string][]string) {
	var keyless []*evidence.Attempt
	apart := map[*evidence.Attempt]int64{}
	for i := range e.Attempts {
		if a := &e.Attempts[i]; a.Key == "" {
			keyless = append(keyless, a)
			_, apart[a] = e.keyOf(a, expected[strings.ToLower(a.Recipient)])
		}
	}
	// The best matches choose first. The attempt of a killed worker matches the end of no claim, and gets the one that is left.
	slices.SortStableFunc(keyless, func(a, b *evidence.Attempt) int { return cmp.Compare(apart[a], apart[b]) })
	keys := map[*evidence.Attempt]string{}
	for _, a := range keyless {
		keys[a], _ = e.keyOf(a, expected[strings.ToLower(a.Recipient)])
		if a.DotAt == 0 {
			a.Key = keys[a]
		}
	}
	for i := range e.Attempts {
		a := &e.Attempts[i]
		m := e.mail(cmp.Or(a.Key, keys[a]))
		m.Attempts = append(m.Attempts, a)
	}
}

// keyOf finds the email of an attempt among those that its recipient expects. A reopened
// booking has several. It chooses the claim without an attempt that ended nearest to the reply,
// because a worker records the outcome immediately. nearest is the time between the two.
func (e *Evidence) keyOf(a *evidence.Attempt, keys []string) (own string, nearest int64) {
	if len(keys) == 1 {
		return keys[0], 0
	}
	nearest = math.MaxInt64
	for _, key := range keys {
		for _, c := range e.claims(e.mail(key)) {
			apart := max(c.end-a.To, a.To-c.end)
			if apart < nearest && c.At < a.From+sameInstant && c.end > a.From && !slices.ContainsFunc(e.Attempts, func(b evidence.Attempt) bool {
				return b.Key == key && b.From > c.At-sameInstant && b.From < c.end
			}) {
				own, nearest = key, apart
			}
		}
	}
	return own, nearest
}

func (e *Evidence) mail(key string) *Mail {
	if key == "" {
		return &e.Strays
	}
	m := e.Mails[key]
	if m == nil {
		m = &Mail{Key: key}
		e.Mails[key] = m
	}
	return m
}

func (e *Evidence) addTransitions() {
	c := e.Columns.Mails
	last := map[string]map[string]string{} // row → its columns after the latest change
	for i := range e.Changes {
		ch := &e.Changes[i]
		if ch.Table != c.Table {
			continue
		}
		row := ch.New
		if row == nil {
			row = ch.Old
		}
		id := ch.Database + "/" + row[c.ID]
		before := last[id]
		if ch.Op == "UPDATE" && before == nil {
			before = ch.Old // the row is older than the log
		}
		transition := Transition{Change: ch, ID: id, Before: before, From: before[c.Status], To: ch.New[c.Status]}
		transition.claim = transition.To == stSending && (transition.From != stSending || before[c.Token] != ch.New[c.Token])
		key := row[c.Key]
		if key == "" {
			key = before[c.Key]
		}
		m := e.mail(key)
		m.Transitions = append(m.Transitions, transition)
		if ch.Op == "DELETE" {
			delete(last, id)
			continue
		}
		last[id] = ch.New
	}
}

func (e *Evidence) addFinal() {
	f := e.Final
	if f == nil {
		return
	}
	for i := range f.Rows {
		m := e.mail(f.Rows[i].Key)
		m.Rows = append(m.Rows, &f.Rows[i])
	}
	for i := range f.Outbox {
		m := e.mail(f.Outbox[i].Key)
		m.Outbox = append(m.Outbox, &f.Outbox[i])
	}
	places := map[string]string{} // partition/offset → key
	for i := range f.Topic {
		rec := &f.Topic[i]
		m := e.mail(rec.Key)
		m.Topic = append(m.Topic, rec)
		places[fmt.Sprintf("%d/%d", rec.Partition, rec.Offset)] = rec.Key
	}
	for i := range f.DLQ {
		e.mail(f.DLQ[i].Key).DeadLetters++
	}
	for i := range f.Alerts {
		a := &f.Alerts[i]
		key := a.Key
		if _, place, ok := strings.Cut(key, "/"); ok && alertKind(a) == alertParked { // topic/partition/offset
			key = cmp.Or(places[place], key)
		}
		m := e.mail(key)
		m.Alerts = append(m.Alerts, a)
	}
}

// Words of an email's state in evidence.MailState, and as a row's status in the
// log of mailproof's own system.
const (
	pending   = "pending"
	sending   = "sending"
	sent      = "sent"
	failed    = "failed"
	unknown   = "unknown"
	dead      = "dead"
	cancelled = "cancelled"
	expired   = "expired"

	stPending   = "PENDING"
	stSending   = "SENDING"
	stSent      = "SENT"
	stFailed    = "FAILED"
	stUnknown   = "UNKNOWN"
	stDead      = "DEAD"
	stCancelled = "CANCELLED"
	stExpired   = "EXPIRED"
)

// State is the email's final state, "" without a row. With several rows
// (one-row-per-key reports that) it is the first one's.
func (m *Mail) State() string {
	if len(m.Rows) == 0 {
		return ""
	}
	return m.Rows[0].State
}

// asks says whether an operation asks for an email; a cancellation does not.
func asks(o *evidence.Op) bool {
	return !withdraws(o) && o.Name != "replay" && o.Name != "ask" && o.Name != refusal && o.Name != evidence.OpCommand && o.Name != evidence.OpFound &&
		o.Name != evidence.OpCancelFailed
}

// Asked is the best known outcome of the operations that asked for this email,
// "" if none did. One acknowledged request is enough; an unknown one outweighs
// a failed one, since it may have happened.
func (m *Mail) Asked() evidence.OpOutcome {
	var best evidence.OpOutcome
	for _, o := range m.Ops {
		if !asks(o) {
			continue
		}
		switch {
		case o.Outcome == evidence.OpOK:
			return evidence.OpOK
		case o.Outcome == evidence.OpUnknown, best == "":
			best = o.Outcome
		}
	}
	return best
}

// Confirmed reports an acknowledged request for this email.
func (m *Mail) Confirmed() bool { return m.Asked() == evidence.OpOK }

// MayBeCancelled reports a cancellation that happened or may have, of the email or of
// its whole campaign. An unsubscribe is one too.
func (m *Mail) MayBeCancelled() bool {
	return slices.ContainsFunc(m.Ops, func(o *evidence.Op) bool {
		return withdraws(o) && o.Outcome != evidence.OpFail
	})
}

// request is the operation that the email is due to: its last replacement, else the first acknowledged
// one, else the first.
func (m *Mail) request() *evidence.Op {
	if o := replacement(m); o != nil {
		return o
	}
	var first *evidence.Op
	for _, o := range m.Ops {
		if !asks(o) {
			continue
		}
		if o.Outcome == evidence.OpOK {
			return o
		}
		if first == nil {
			first = o
		}
	}
	return first
}

// Copies are the attempts that left a copy with the customer, by the time of
// the dot. Those that the server kept in breach of its protocol are not
// counted: see provider-breach.
func (m *Mail) Copies() []*evidence.Attempt {
	var copies []*evidence.Attempt
	for _, a := range m.Attempts {
		if a.Stored && !a.Breach {
			copies = append(copies, a)
		}
	}
	slices.SortStableFunc(copies, byDot)
	return copies
}

func byDot(a, b *evidence.Attempt) int { return cmp.Compare(a.DotAt, b.DotAt) }

// Delivered reports whether the mail server stored the email, even in breach of its protocol.
func (m *Mail) Delivered() bool {
	return slices.ContainsFunc(m.Attempts, func(a *evidence.Attempt) bool { return a.Stored })
}

// discarded reports an attempt that was accepted and thrown away, in breach of
// RFC 5321 section 4.2.5.
func (m *Mail) discarded() bool {
	return slices.ContainsFunc(m.Attempts, func(a *evidence.Attempt) bool { return a.Breach && !a.Stored && accepted(a) })
}

// campaignName is the key under which a campaign's own alerts stand, and its
// operations: "campaign:" and its id.
func campaignName(id string) string { return "campaign:" + id }

// alertedWithCampaign reports an alert of the email, or one for all the emails of
// its campaign.
func (e *Evidence) alertedWithCampaign(m *Mail, kinds ...string) bool {
	if m.Alerted(kinds...) {
		return true
	}
	all := e.Mails[campaignName(m.Campaign)]
	return m.Campaign != "" && all != nil && all.Alerted(kinds...)
}

// Alerted reports an alert of one of these kinds.
func (m *Mail) Alerted(kinds ...string) bool {
	return slices.ContainsFunc(m.Alerts, func(a *evidence.Alert) bool { return slices.Contains(kinds, alertKind(a)) })
}

// alertKind is what an alert is about, however it is spelt: mail-dead,
// dead_outbox.
func alertKind(a *evidence.Alert) string {
	kind := strings.ReplaceAll(strings.ToLower(a.Kind), "_", "-")
	return strings.TrimPrefix(strings.TrimPrefix(kind, "mail-"), "event-")
}

// ms is a monotonic time in milliseconds since the start of the history, for
// people.
func (e *Evidence) ms(t int64) string { return fmt.Sprintf("%+.1f ms", float64(t-e.Start)/1e6) }

// hasWAL reports that changes of the emails' table were recorded.
func (e *Evidence) hasWAL() bool {
	return slices.ContainsFunc(e.Changes, func(c evidence.Change) bool { return c.Table == e.Columns.Mails.Table })
}

// waiting reports that the email had not finished when the run ended;
// checker quiesced evaluates that.
func (e *Evidence) waiting(m *Mail) bool { return e.readAsPending(m) || e.inFlight(m) }

func (e *Evidence) readAsPending(m *Mail) bool {
	if e.Final != nil && e.Final.Pending[m.Key] != "" {
		return true
	}
	switch m.State() {
	case pending, sending, failed:
		return true
	}
	return false
}

// IsUnfinished reports the state of an email that has no row yet, or waits for a worker.
func IsUnfinished(state string) bool {
	return state == "" || state == "pending" || state == "sending" || state == "failed"
}

// FirstAcknowledged returns the first acknowledged operation that asked for the email, or nil.
func FirstAcknowledged(m *Mail) *evidence.Op {
	for _, o := range m.Ops {
		if (o.Name == "confirm" || o.Name == "reopen" || o.Name == "campaign" || o.Name == evidence.OpNotify) && o.Outcome == evidence.OpOK {
			return o
		}
	}
	return nil
}
