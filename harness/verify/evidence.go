package verify

import (
	"slices"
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

// hasWAL reports that changes of the emails' table were recorded.
func (e *Evidence) hasWAL() bool {
	return slices.ContainsFunc(e.Changes, func(c evidence.Change) bool { return c.Table == e.Columns.Mails.Table })
}

// Resent is the span in which slowness can explain a duplicate of the email. It is zero if the policy forbids one.
func (e *Evidence) Resent(key string) evidence.Span {
	if m := e.Mails[key]; m == nil || e.Meta == nil || !e.mayDuplicate(m) {
		return evidence.Span{}
	}
	return e.Lifetime(key)
}
