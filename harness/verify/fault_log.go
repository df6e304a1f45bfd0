package verify

import (
	"slices"
	"time"

	"mailproof/harness/evidence"
)

// faultLog has the faults of a run, by their start. Its searches return the first that matches and may have acted, or nil.
type faultLog []evidence.Fault

// installed returns a fault that may have acted, and for which applies is true.
func (faults faultLog) installed(applies func(f *evidence.Fault) bool) *evidence.Fault {
	for i := range faults {
		if f := &faults[i]; mayHaveActed(f) && applies(f) {
			return f
		}
	}
	return nil
}

// ofServer returns an installed fault of the server for which applies is true.
func (faults faultLog) ofServer(server evidence.Server, applies func(f *evidence.Fault) bool) *evidence.Fault {
	return faults.installed(func(f *evidence.Fault) bool { return f.Breaks(server) && applies(f) })
}

// excusing returns an installed fault that may excuse this, and for which applies is true.
func (faults faultLog) excusing(what evidence.Excuse, applies func(f *evidence.Fault) bool) *evidence.Fault {
	return faults.installed(func(f *evidence.Fault) bool { return f.MayExcuse(what) && applies(f) })
}

// cutShortDuring returns a step that was at work in [from, to], and did not finish.
func (faults faultLog) cutShortDuring(from, to int64) *evidence.Fault {
	return faults.installed(func(f *evidence.Fault) bool { return cutShort(f) && overlaps(from, to)(f) })
}

// databaseUnavailable returns a fault that can make writes fail in all of [from, to].
func (faults faultLog) databaseUnavailable(from, to int64) *evidence.Fault {
	return faults.excusing(evidence.FailedWrite, func(f *evidence.Fault) bool { return f.Start <= from && f.End >= to })
}

// afterOutage reports whether the provider of m refused connections in [from, to], or so shortly
// before that the emails which had waited for it came first.
func (faults faultLog) afterOutage(m *Mail, from, to int64) bool {
	return faults.ofServer(m.provider(), func(f *evidence.Fault) bool {
		return slices.ContainsFunc(refusals(f), func(s evidence.Span) bool { return s.From <= to && 2*s.To-s.From >= from })
	}) != nil
}

// anyNames reports a fault that names the email itself.
func (faults faultLog) anyNames(m *Mail) bool {
	return slices.ContainsFunc(faults, func(f evidence.Fault) bool {
		return f.Outcome == evidence.Installed && slices.Contains(f.Keys, m.Key)
	})
}

// overlaps reports that a fault was in place at some time in [from, to].
func overlaps(from, to int64) func(f *evidence.Fault) bool {
	return func(f *evidence.Fault) bool { return f.Start <= to && f.End >= from }
}

// mayHaveActed reports a fault that can be the cause of something.
func mayHaveActed(f *evidence.Fault) bool {
	if f.Outcome == evidence.Installed && !f.Unfinished {
		return true
	}
	return cutShort(f)
}

// cutShort reports a step that began and did not finish. It may have taken effect, and its record may lack the
// emails and sessions that it affected.
func cutShort(f *evidence.Fault) bool {
	began := f.End > f.Start
	return began && (f.Unfinished || f.Outcome == evidence.Indeterminate)
}

// refusals are the times at which a fault may have refused every connection.
func refusals(f *evidence.Fault) []evidence.Span {
	if cutShort(f) && len(f.Refused) == 0 {
		return []evidence.Span{{From: f.Start, To: f.End}}
	}
	return f.Refused
}

// The servers by their part in an email's way.
const (
	serverDatabase = evidence.Postgres
	serverBroker   = evidence.RabbitMQ
	serverTopic    = evidence.Kafka
	serverMail     = evidence.MailServer
)

const (
	// pausedAfterOutage is how long emails may wait after the mail server was down. Workers pause for up
	// to 5 s before they try it again, and once more if that attempt fails.
	pausedAfterOutage = int64(20 * time.Second)
	// reconnectTime is how long emails may wait after connections were reset, or after a process was resumed.
	reconnectTime = int64(5 * time.Second)
)
