package script

import (
	"slices"
	"strings"
)

// Decision is one draw, or one match of a rule that needs no draw.
type Decision struct {
	N       int64    `json:"n"` // order of the decision, from 1
	T       int64    `json:"t"` // nanoseconds since the start, on the movable clock
	Rule    string   `json:"rule"`
	Stage   Stage    `json:"stage"`
	Subject string   `json:"subject"` // its first 1,000 bytes
	Nth     int      `json:"nth"`
	Draw    *float64 `json:"draw,omitempty"` // in [0,1); nil when nothing was drawn
	Struck  bool     `json:"struck"`         // the fault was injected
	Action  string   `json:"action"`
}

const (
	decisionsKept = 10_000
	maxSubject    = 1000 // bytes; a subject may list 100 recipients
)

// decisionLog keeps the latest decisions.
type decisionLog struct {
	n    int64
	last []Decision
}

func (l *decisionLog) add(d Decision) {
	l.n++
	d.N = l.n
	if len(d.Subject) > maxSubject {
		d.Subject = strings.Clone(d.Subject[:maxSubject])
	}
	if len(l.last) >= 2*decisionsKept {
		l.last = append(l.last[:0], l.last[decisionsKept:]...)
	}
	l.last = append(l.last, d)
}

// Decisions returns the latest decisions (10,000 at least) after the n-th, oldest first.
func (e *Engine) Decisions(n int64) []Decision {
	e.mu.Lock()
	defer e.mu.Unlock()
	i := slices.IndexFunc(e.decisions.last, func(d Decision) bool { return d.N > n })
	if i < 0 {
		return nil
	}
	return slices.Clone(e.decisions.last[i:])
}
