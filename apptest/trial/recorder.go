package trial

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"sync"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/joblog"
	"mailproof/apptest/record"
	"mailproof/fakes/ledger"
	"mailproof/harness/evidence"
)

// recorder keeps the record of a trial that is in progress. Any goroutine may use it.
type recorder struct {
	system *application.System

	jobs *joblog.Log // may be nil

	mu     sync.Mutex
	record facts.Record
	// These count the contents of the record that have their parts.
	storedWithParts, failedWithParts int
}

// update changes the record.
func (rec *recorder) update(change func(r *facts.Record)) {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	change(&rec.record)
}

// noteOrdered notes that the last order so far has ended now.
func (rec *recorder) noteOrdered() {
	rec.update(func(r *facts.Record) { r.Ordered = evidence.Now() })
}

// noteCommit marks the orders in progress whose address a service has stored.
func (rec *recorder) noteCommit(data []byte) {
	rec.update(func(r *facts.Record) {
		for _, o := range r.Orders {
			if o.To == 0 && bytes.Contains(data, []byte(o.Email)) && !slices.Contains(r.Committed, o.Email) {
				r.Committed = append(r.Committed, o.Email)
			}
		}
	})
}

// snapshot is the record up to this moment.
func (rec *recorder) snapshot() *facts.Record {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	r := rec.record
	r.Closed = evidence.Now()
	r.Rows = nil
	r.Events = rec.system.Supervisor.Events()
	r.Jobs = rec.jobs.Jobs()
	for i, server := range []interface {
		Ledger() []ledger.Attempt
		Mail(id int64) ([]byte, bool)
	}{rec.system.Mail.SMTP, rec.system.Mail.Resend} {
		for _, a := range server.Ledger() {
			id := a.ID
			a.ID, a.Session = a.ID+int64(i)*application.APISessions, a.Session+int64(i)*application.APISessions
			if _, read := r.Contents[a.ID]; !read && (a.Stored || !a.Open()) {
				raw, kept := rec.system.Mail.Body(a.BodyHash)
				if !kept {
					raw, kept = server.Mail(id)
				}
				if kept {
					r.Contents[a.ID] = rec.contentOf(rec.system.Mail.Shown(a), raw)
				}
			}
			r.Rows = append(r.Rows, rec.system.Mail.Shown(a))
		}
	}
	for _, s := range rec.system.Mail.SMTP.Sessions() {
		if strings.EqualFold(s.Last, "QUIT") {
			r.Quit = append(r.Quit, s.ID)
		}
	}
	r.Contents, r.Followers, r.Orders = maps.Clone(r.Contents), maps.Clone(r.Followers), slices.Clone(r.Orders)
	r.Cancels, r.Repeats = slices.Clone(r.Cancels), slices.Clone(r.Repeats)
	return &r
}

// contentOf keeps the size of a record bounded. The caller holds rec.mu.
func (rec *recorder) contentOf(a ledger.Attempt, raw []byte) record.Content {
	bulk := rec.record.Flood != nil && application.Number(facts.RecipientOf(a)) == 0
	count := &rec.storedWithParts
	if !a.Stored {
		count = &rec.failedWithParts
	}
	if bulk || *count == record.MostParts {
		return record.OutlineOf(raw)
	}
	*count++
	return record.ContentOf(raw)
}
