package verify

import (
	"slices"
	"strings"
	"time"

	"mailproof/harness/evidence"
)

// A run without [evidence.ParamMeasuresStalls] keeps its verdict. Its release weighed the machine for time limits, and
// for a few findings whose evidence showed a timeout. Every other finding failed.

// timeoutOfEarlierRelease returns the span in which that release weighed the machine for the finding f, or zero.
// during is today's span.
func (slowness *slownessRules) timeoutOfEarlierRelease(f Finding, during evidence.Span) evidence.Span {
	m := slowness.mails.ByKey[f.Key]
	switch f.Invariant {
	case "duplicates-explained", "no-needless-send":
		return during // see replyTimeoutOfEarlierRelease
	case "repeats-explained":
		return slowness.relayTimeoutOfEarlierRelease(during)
	case "failures-have-a-cause":
		showsTimeout := func(c claim) bool {
			return c.held() == during && (slowness.rows.reachedLimit(c) || slowness.rows.timedOutBeforeDot(c) || slowness.rows.costNothing(c))
		}
		if slices.ContainsFunc(m.claims(), showsTimeout) {
			return during
		}
	case "unknown-justified":
		if strings.HasPrefix(f.Text, needlessUnknown) && len(m.Attempts) > 0 && during != (evidence.Span{}) {
			return during
		}
		return slowness.timedOutClaim(m)
	case "dead-justified", "retry-discipline", "exact-attempts", "dead-at-once", "transient-beside", "shutdown-finishes-attempts":
		return slowness.timedOutClaim(m)
	}
	return evidence.Span{}
}

func (slowness *slownessRules) timedOutClaim(m *Mail) evidence.Span {
	if m == nil {
		return evidence.Span{}
	}
	if c, ok := slowness.failures.timedOut(m); ok {
		return c.held()
	}
	return evidence.Span{}
}

// relayTimeout is the relay's timeout for a statement.
const relayTimeout = int64(5 * time.Second)

func (slowness *slownessRules) relayTimeoutOfEarlierRelease(unmarked evidence.Span) evidence.Span {
	switch {
	case unmarked.To-unmarked.From >= relayTimeout:
		return unmarked
	case slowness.config.Params[evidence.ParamShortTimers] == "true": // one of them may have begun before the first publish
		return between(unmarked.From-relayTimeout, unmarked.To)
	}
	return evidence.Span{}
}

// replyTimeoutOfEarlierRelease returns the span of the claim c if the sender's time for its attempt a was over.
func (excuses *outcomeExcuses) replyTimeoutOfEarlierRelease(c *claim, a *evidence.Attempt) evidence.Span {
	if c == nil || c.next == stSent || a.DotAt == 0 {
		return evidence.Span{}
	}
	gaveUp := c.end
	if gaveUp > a.To+int64(dotTolerance) {
		gaveUp = a.To
	}
	waited := gaveUp - excuses.rows.requested(*c) + sameInstant
	if c.settled != nil && c.next != stSending && waited >= max(excuses.config.sendLimit(), excuses.config.replyDeadline.Nanoseconds()) {
		return c.held()
	}
	return evidence.Span{}
}
