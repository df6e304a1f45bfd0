package facts

import (
	"cmp"
	"slices"
	"strings"

	"mailproof/apptest/record"
)

// Quote is a line of a log that may explain a missing email or a duplicate. Count is for the email's [Window].
type Quote struct{ record.LogLine }

// QuoteIn returns the most telling new line that the processes of an email have logged in its window, nil if there is
// none. A line that names another customer is never quoted, and one that names this customer at any later time.
//
// Without a fault, nothing says which lines are new. There it is an error, or a line about this customer that is no routine.
// Nothing shows which process writes a log file, so the lines of such a file are selected by their time alone.
func QuoteIn(r *Run, w Window) *Quote {
	var best *Quote
	byShape := map[string]*Quote{}
	for _, l := range r.Logged {
		if !mayConcern(r, l, w) {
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

func mayConcern(r *Run, l record.Logged, w Window) bool {
	if l.At < w.From {
		return false
	}
	if strings.Contains(strings.ToLower(l.Text), w.Recipient) {
		return !r.FaultFree() || !isRoutine(r.Record, r.Deliveries, l)
	}
	ofProcess := l.Process == "" || len(w.Processes) == 0 || slices.Contains(w.Processes, l.Process)
	telling := l.IsError || !r.FaultFree()
	return ofProcess && telling && w.Has(l.At) && !hasCustomerIn(r.Promises, l.Text)
}

// isRoutine reports whether such a line was also logged for a customer whose emails have all arrived once.
func isRoutine(rec *Record, deliveries []Delivery, l record.Logged) bool {
	return slices.ContainsFunc(rec.Logged, func(other record.Logged) bool {
		if other.Shape != l.Shape {
			return false
		}
		text := strings.ToLower(other.Text)
		named := Filter(deliveries, func(d Delivery) bool { return !d.Optional && strings.Contains(text, d.Promise.Recipient) })
		harmed := func(d Delivery) bool { return d.Email == nil || len(d.Copies) > 1 }
		return len(named) > 0 && !slices.ContainsFunc(named, harmed)
	})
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

func hasCustomerIn(promises map[string][]Promise, text string) bool {
	text = strings.ToLower(text)
	for recipient := range promises {
		if strings.Contains(text, recipient) {
			return true
		}
	}
	return false
}
