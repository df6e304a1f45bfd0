package sending

import (
	"fmt"
	"slices"
	"time"
)

// This file has the bounds of the known gaps. Each follows from the gap's mechanism, the documented timers, and the
// schedule's own faults and rates. None may be raised to let a run pass.

// extent is how far a violation goes. Each symptom sets the fields that apply to it.
type extent struct {
	time  time.Duration // how late an email is, or how long a gauge is wrong; forever: the email never arrives
	count int           // of attempts or logins in a minute, or of alerts in incidentGap
}

// isWithin is false for an email that never arrives, even if the fault that bounds its wait never ends.
func (e extent) isWithin(bound extent) bool {
	return e.time < forever && e.time <= bound.time && e.count <= bound.count
}

// excess says why an extent is not within a bound.
func (e extent) excess(bound extent) string {
	switch {
	case e.time >= forever:
		return "an email never arrives"
	case e.time > bound.time:
		return fmt.Sprintf("%s is more than %s", e.time.Round(ms), bound.time.Round(ms))
	}
	return fmt.Sprintf("%d is more than %d", e.count, bound.count)
}

// What the manual and the scheduler's package comment state.
const (
	fewestWorkers    = 4                // of a lane
	prefetched       = 40               // emails of a lane in one notifyd
	usedRate         = 0.92             // of a provider's rate
	lowestRate       = 2500 * ms        // for each email, if the rate is learned
	longestOverflow  = time.Minute      // for which emails that wait for one domain fill the prefetch
	longestStay      = 10 * time.Minute // of a waiting email in one process
	failureMemory    = 2*time.Minute + 5*sec
	incidentGap      = 10 * time.Minute
	shortestBackoff  = 4 * sec // between the probes of a provider whose dials have long been failing
	loginsOfABackoff = 7       // in its first minute: at 0, 1, 2, 4, 8, 16 and 32 s
)

// commandTime covers an email's statements, and its commands before the final dot.
const commandTime = 10 * ms

// pace is the time for each email of a backlog, at the slowest that a server has been up to the violation.
func (w *world) pace(v violation, server, connections int) time.Duration {
	emailTime := commandTime + dotTime
	var byRate time.Duration
	if rate := w.StatedRate[server]; rate > 0 {
		byRate = time.Duration(float64(sec) / rate)
	}
	for _, b := range w.Behaviours {
		switch {
		case b.Server != server || b.From > v.to:
		case b.MaxConnections > 0:
			connections = min(connections, b.MaxConnections)
		case b.MaxEmails > 0:
			byRate = max(byRate, b.Window/time.Duration(b.MaxEmails))
		case b.Action == delays && slices.Contains(fromMail, b.Stage):
			emailTime += b.Delay
		}
	}
	return max(emailTime/time.Duration(connections), time.Duration(float64(byRate)/usedRate))
}

// drainTime is how long the emails take that the violation's email had to let go first, and that email itself. For a
// violation without an email, all emails count that were waiting during it.
func (w *world) drainTime(v violation, pace time.Duration) (total time.Duration) {
	since := v.from
	if v.email != nil {
		since = v.email.requested
	}
	for _, e := range w.emails {
		isAhead := v.email == nil || e.goesBefore(v.email)
		if isAhead && e.requested <= v.to && e.arrived() >= since {
			total += pace
		}
	}
	return total
}

// goesBefore is also true for the email itself.
func (e *email) goesBefore(other *email) bool {
	if e.rank() != other.rank() {
		return e.rank() < other.rank()
	}
	return e.requested <= other.requested
}

// untilBackupDrains: the process sends its share of the emails to the backup.
func (w *world) untilBackupDrains(v violation) extent {
	return extent{time: w.drainTime(v, w.pace(v, backup, fewestWorkers))}
}

// untilItLeavesItsProcess: an email that waits for a paused backup stays in its process until it is postponed.
func (w *world) untilItLeavesItsProcess(v violation) extent {
	return extent{time: w.untilBackupDrains(v).time + longestStay}
}

// untilOneConnectionDrains: the process has at least one connection left.
func (w *world) untilOneConnectionDrains(v violation) extent {
	return extent{time: w.drainTime(v, w.pace(v, v.server, 1))}
}

// afterTimeouts: a dial and an attempt may each time out, and the next probe has its backoff. The timeouts may cost the
// email its second retry delay, after which it waits for its turn.
func (w *world) afterTimeouts(v violation) extent {
	timers := 2*w.sendDeadline + maxProbeBackoff + w.retryDelay(2)
	return extent{time: timers + w.drainTime(v, w.pace(v, v.server, fewestWorkers))}
}

func (w *world) untilBackupAfter(violation) extent { return extent{time: w.backupAfter} }

// untilFailingDomainPasses: the other provider drains the domain's emails, or else each prefetch of them is postponed.
func (w *world) untilFailingDomainPasses(v violation) extent {
	byOther := w.pace(v, primary+backup-v.server, fewestWorkers)
	return extent{time: w.drainTime(v, max(byOther, longestOverflow/prefetched))}
}

// atTheLowestRate: no lower rate is learned. A throttled email may also be postponed for the shortest retry delay.
func (w *world) atTheLowestRate(v violation) extent {
	return extent{time: w.retryDelay(1) + w.drainTime(v, max(lowestRate, w.pace(v, v.server, fewestWorkers)))}
}

// afterItsRetryDelays: the email may lose each attempt but its last.
func (w *world) afterItsRetryDelays(violation) extent { return extent{time: w.allRetryDelays()} }

// untilProcessIsRepaired: the last hanging dial times out after the repair, and then the backlog drains.
func (w *world) untilProcessIsRepaired(v violation) extent {
	var lasts time.Duration
	for _, b := range w.Behaviours {
		if b.Server == v.server && b.isOfOneProcess() && b.From <= v.to {
			lasts = max(lasts, b.Until-b.From)
		}
	}
	return extent{time: lasts + w.sendDeadline + w.drainTime(v, w.pace(v, v.server, fewestWorkers))}
}

// alarmAfter: a breaker forgets its failures some time after the last one, and each process raises one alert for an
// incident.
func (w *world) alarmAfter(failuresLast time.Duration) extent {
	return extent{time: failuresLast + failureMemory, count: w.Processes}
}

// alarmWhileBacklogDrains: a limit refuses requests for as long as there is a backlog.
func (w *world) alarmWhileBacklogDrains(v violation) extent {
	v.to = w.end
	return w.alarmAfter(w.drainTime(v, w.pace(v, v.server, fewestWorkers)))
}

// alarmUntilNewSession: the failures end with the first new session, whose dial has a time limit.
func (w *world) alarmUntilNewSession(violation) extent { return w.alarmAfter(w.sendDeadline) }

// alarmUntilRecipientsLeave: the failing emails leave for the backup after BACKUP_AFTER, but not while the reply to
// their final dot is awaited.
func (w *world) alarmUntilRecipientsLeave(v violation) extent {
	awaitsDot := slices.ContainsFunc(w.Behaviours, func(b behaviour) bool {
		isSlow := b.Action == hangs || b.Action == delays
		return b.Server == v.server && b.Stage == atDot && isSlow && b.isTrouble()
	})
	if awaitsDot {
		return w.alarmAfter(max(w.dotTimeout, w.backupAfter))
	}
	return w.alarmAfter(w.backupAfter)
}

// attemptsOfEachProcess: each process that gets the email has a backoff of its own.
func (w *world) attemptsOfEachProcess(violation) extent {
	return extent{count: maxAttemptsPerMinute * w.Processes}
}

// loginsOfNewBackoffs: each late 250 lets the backoff begin anew.
func (w *world) loginsOfNewBackoffs(v violation) extent {
	return extent{count: maxLoginsPerMinute*w.Processes + loginsOfABackoff*w.olderSessions(v)}
}

// loginsAtShortBackoff: each lane of each process probes as it does after a timeout.
func (w *world) loginsAtShortBackoff(violation) extent {
	return extent{count: int(time.Minute/shortestBackoff) * len(laneTypes) * w.Processes}
}

// attemptsAtShortestDelay: the email comes back after the shortest retry delay. A closed connection doubles an attempt.
func (w *world) attemptsAtShortestDelay(violation) extent {
	returns := int(time.Minute/w.retryDelay(1)) + 1
	return extent{count: 2 * returns}
}
