package control

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"maps"
	"net/http"
	"net/url"
	"slices"

	"mailproof/fakes/internal/mailbox"
	"mailproof/fakes/ledger"
)

// inboxMarks is what the inbox knows of the ledger's rows, by their IDs.
type inboxMarks struct {
	duplicates             int            // messages
	duplicated, wasDeleted map[int64]bool // the rows of such messages
}

func marksOf(box *mailbox.Box) inboxMarks {
	marks := inboxMarks{duplicated: map[int64]bool{}, wasDeleted: map[int64]bool{}}
	for _, m := range box.WithDeleted() {
		if m.Copy() > 1 {
			marks.duplicates++
		}
		for _, row := range m.Rows {
			if m.Copy() > 1 {
				marks.duplicated[row] = true
			}
			if m.Deleted() {
				marks.wasDeleted[row] = true
			}
		}
	}
	return marks
}

func (h *handler) marks(w http.ResponseWriter, _ *http.Request) {
	marks := marksOf(h.inbox.Box)
	sorted := func(rows map[int64]bool) []int64 { return append([]int64{}, slices.Sorted(maps.Keys(rows))...) }
	write(w, map[string]any{"duplicates": marks.duplicates, "duplicate_rows": sorted(marks.duplicated), "deleted_rows": sorted(marks.wasDeleted)})
}

// markedRow is a row with all else that decides how the page draws it.
type markedRow struct {
	Row       ledger.Attempt `json:"row"`
	Duplicate bool           `json:"duplicate"`
	Deleted   bool           `json:"deleted"`
}

// on marks a row. The ledger counts copies by key, which without a key header is recipient and subject: two
// password resets share it. Only the inbox compares their contents.
func (marks inboxMarks) on(a ledger.Attempt) markedRow {
	sameContent := a.Key != "" || marks.duplicated[a.ID]
	return markedRow{Row: a, Duplicate: a.Copy > 1 && sameContent, Deleted: marks.wasDeleted[a.ID]}
}

// attemptKind is one of the page's filters.
type attemptKind struct {
	name string
	has  func(*markedRow) bool
}

var attemptKinds = []attemptKind{
	{"all", func(*markedRow) bool { return true }},
	{"stored", func(m *markedRow) bool { return m.Row.Stored }},
	{"injected", func(m *markedRow) bool { return m.Row.Fault != "" }},
	{"refused", func(m *markedRow) bool { return m.Row.ReplyWritten && m.Row.Code >= 300 }},
	{"silent", func(m *markedRow) bool { return !m.Row.Open() && !m.Row.ReplyWritten }},
	{"duplicated", func(m *markedRow) bool { return m.Duplicate }},
	{"deduplicated", func(m *markedRow) bool { return m.Row.Deduplicated }},
	{"breach", func(m *markedRow) bool { return m.Row.Breach }},
	{"findings", func(m *markedRow) bool { return len(m.Row.Findings) > 0 }},
}

// attemptsQuery asks for a part of the list of attempts, which has the newest first.
type attemptsQuery struct {
	filter       ledger.Filter
	kind         attemptKind
	start, limit int64
	around       int64 // the ID of a row that the part has in its middle, in place of start
}

var attemptsNames = []string{"only", "start", "limit", "around"}

const attemptsPerPage = 200

func parseAttemptsQuery(params url.Values) (q attemptsQuery, err error) {
	only := cmp.Or(params.Get("only"), "all")
	i := slices.IndexFunc(attemptKinds, func(kind attemptKind) bool { return kind.name == only })
	if i < 0 {
		return q, fmt.Errorf("only=%q is no filter of the page", only)
	}
	q.kind = attemptKinds[i]
	var filterErr, startErr, limitErr, aroundErr error
	q.filter, filterErr = ledger.ParseFilter(params, attemptsNames...)
	q.start, startErr = number(params, "start", 0)
	q.limit, limitErr = number(params, "limit", attemptsPerPage)
	q.around, aroundErr = number(params, "around", 0)
	q.limit = min(q.limit, jsonLimit)
	return q, errors.Join(filterErr, startErr, limitErr, aroundErr)
}

// rowName finds a row again. A search of the whole ledger keeps only these.
type rowName struct{ id, seq int64 }

// part returns what q asks for of all matches.
func (q attemptsQuery) part(matches []rowName) []rowName {
	start := min(q.start, int64(len(matches)))
	if q.around != 0 {
		i := slices.IndexFunc(matches, func(name rowName) bool { return name.id == q.around })
		if i < 0 {
			return nil
		}
		start = max(int64(i)-q.limit/2, 0)
	}
	return matches[start:min(start+q.limit, int64(len(matches)))]
}

// ledgerView is a ledger with the rows that ran at one moment, so that one which ends meanwhile is seen once.
type ledgerView struct {
	*ledger.Ledger
	running map[int64]ledger.Attempt
}

func viewOf(l *ledger.Ledger) ledgerView {
	v := ledgerView{l, map[int64]ledger.Attempt{}}
	for _, a := range l.Running() {
		v.running[a.ID] = a
	}
	return v
}

// all yields the finished rows, and then the running ones.
func (v ledgerView) all() iter.Seq[ledger.Attempt] {
	return func(yield func(ledger.Attempt) bool) {
		for a := range v.After(0) {
			if _, ran := v.running[a.ID]; !ran && !yield(a) {
				return
			}
		}
		for _, id := range slices.Sorted(maps.Keys(v.running)) {
			if !yield(v.running[id]) {
				return
			}
		}
	}
}

// get fails if the ledger has dropped the row.
func (v ledgerView) get(name rowName) (ledger.Attempt, bool) {
	if a, ran := v.running[name.id]; ran {
		return a, true
	}
	for a := range v.After(name.seq - 1) {
		return a, a.ID == name.id
	}
	return ledger.Attempt{}, false
}

// attempts is the page's list. counts has the rows of each kind in the whole ledger, and total those that match.
func (h *handler) attempts(w http.ResponseWriter, r *http.Request) {
	q, err := parseAttemptsQuery(r.URL.Query())
	if err != nil {
		fail(w, http.StatusBadRequest, err)
		return
	}
	view := viewOf(h.Ledger)
	marks := marksOf(h.inbox.Box)
	counts := map[string]int{}
	var matches []rowName
	var marked markedRow
	for a := range view.all() {
		marked = marks.on(a)
		for _, kind := range attemptKinds {
			if kind.has(&marked) {
				counts[kind.name]++
			}
		}
		if q.kind.has(&marked) && q.filter.Match(a) {
			matches = append(matches, rowName{a.ID, a.Seq})
		}
	}
	slices.Reverse(matches)
	rows := []markedRow{}
	for _, name := range q.part(matches) {
		if a, ok := view.get(name); ok {
			rows = append(rows, marks.on(a))
		}
	}
	write(w, map[string]any{"rows": rows, "total": len(matches), "counts": counts})
}
