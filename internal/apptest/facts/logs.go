package facts

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"mailproof/internal/apptest/record"
)

// Quote is a line of a log that may explain a missing email.
type Quote struct {
	record.LogLine      // Count is for the email's processes and time
	Untimed        bool // the record is too old to say when and by whom it was logged
}

// QuoteFor returns the most telling new line that the processes of a missing email have logged in its time, nil if
// there is none. That time begins with its last attempt, its fault or its order. It ends with the next broken step or
// service, unless the email waits behind a stop. A line that names another customer is never quoted, and one that
// names this customer at any later time.
func (r *Run) QuoteFor(recipient string, attempts []Attempt, behindStop bool) *Quote {
	if r.Logged == nil && r.NewLogLine != nil {
		return &Quote{LogLine: *r.NewLogLine, Untimed: true}
	}
	from, until := r.LostAt(recipient, attempts), int64(math.MaxInt64)
	var processes []string
	for _, a := range attempts {
		processes = append(processes, r.SenderOf(a).Process)
	}
	p, met := r.CaseOf(recipient)
	if behindStop {
		p, met = r.StopCase()
		from = r.StoppedAt()
		processes = r.SendingProcesses()
	}
	if met && p.AtStep() {
		processes = append(processes, p.Process())
	}
	for _, c := range r.Cases {
		if c.From > max(from, p.To) && !behindStop {
			until = min(until, c.From)
		}
	}
	var best *Quote
	byShape := map[string]*Quote{}
	for _, l := range r.Logged {
		own := strings.Contains(strings.ToLower(l.Text), recipient)
		ofProcess := l.Process == "" || len(processes) == 0 || slices.Contains(processes, l.Process)
		telling := !r.hasCustomerIn(l.Text) && (l.IsError || !r.FaultFree()) // without a fault, every line is new
		fits := ofProcess && l.At <= until && telling
		if l.At < from || !own && !fits {
			continue
		}
		q := byShape[l.File+l.Shape]
		if q == nil {
			q = &Quote{LogLine: l.LogLine}
			q.Count = 0
			byShape[l.File+l.Shape] = q
		}
		q.Count += l.Count
		if best == nil || cmp.Or(q.rank()-best.rank(), q.Count-best.Count) >= 0 { // among equals the later one: the last exception of a chain
			best = q
		}
	}
	return best
}

// rank is highest for an error. A line that its logger calls information may only have the word, as in the name of a header.
func (q *Quote) rank() int {
	switch {
	case !q.IsError:
		return 0
	case q.Informational:
		return 1
	}
	return 2
}

func (r *Run) hasCustomerIn(text string) bool {
	text = strings.ToLower(text)
	for recipient := range r.Promises {
		if strings.Contains(text, recipient) {
			return true
		}
	}
	return false
}
