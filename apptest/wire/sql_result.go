package wire

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
)

// Result is a statement of SQL that the server has failed by itself, or a committed one that changed rows.
type Result struct {
	Name, SQL string // as in [Step]
	// State is the SQLSTATE of a statement that failed, and "" for any other. Detail may name the values.
	State, Error, Detail string
	Rows                 uint64 // that were changed
	Data                 []byte // as in [Step]
}

// Of a long statement, so many bytes of its beginning and its end are shown. An ORM puts a list of columns between them.
const sqlHead, sqlTail = 120, 180

// shownSQL returns a statement on one line, without its comments, and with ? for each string.
func shownSQL(text string, dialect Protocol) string {
	var shown strings.Builder
	for l := (lexer{text: text, mysql: dialect == MySQL}); l.text != ""; {
		before := l.text
		switch l.next() {
		case token{}, token{text: ";"}:
			shown.WriteByte(' ')
		case token{text: "'"}:
			shown.WriteByte('?')
		default:
			shown.WriteString(before[:len(before)-len(l.text)])
		}
	}
	return shortSQL(strings.Join(strings.Fields(shown.String()), " "))
}

func shortSQL(sql string) string {
	if len(sql) > sqlHead+sqlTail {
		sql = sql[:sqlHead] + " … " + sql[len(sql)-sqlTail:]
	}
	return strings.ToValidUTF8(sql, "")
}

// sql returns the first statement of each write that may have changed something.
func (w *work) sql() string {
	var all []string
	names := w.names()
	for _, each := range w.writes {
		if slices.Contains(names, each.name) {
			all = append(all, each.sql)
		}
	}
	return strings.Join(all, "; ")
}

// noteError reports the statement of a batch that the server was about to answer. The caller holds mu.
func (s *sqlSession) noteError(b *batch, r Result) {
	if len(b.runs) > 0 {
		r.Name, r.SQL, r.Data = cmp.Or(b.runs[0].name, b.runs[0].sql), b.runs[0].sql, slices.Clip(b.work.data)
		s.results = append(s.results, r)
	}
}

// noteCommitted reports the rows that a piece of work has changed. The caller holds mu.
func (s *sqlSession) noteCommitted(w *work) {
	for _, each := range w.writes {
		if each.changed && each.rows > 0 {
			s.results = append(s.results, Result{Name: each.name, SQL: each.sql, Rows: each.rows, Data: slices.Clip(w.data)})
		}
	}
}

// reportResults passes those that were noted to the hook.
func (s *session) reportResults() {
	s.mu.Lock()
	results := s.results
	s.results = nil
	s.mu.Unlock()
	for _, r := range results {
		if s.hooks.Result != nil {
			s.hooks.Result(r)
		}
	}
}

// pgErrorResult reads the fields of an ErrorResponse.
func pgErrorResult(body []byte) (r Result) {
	into := map[byte]*string{'C': &r.State, 'M': &r.Error, 'D': &r.Detail}
	for field := range bytes.SplitSeq(body, []byte{0}) {
		if len(field) > 0 && into[field[0]] != nil {
			*into[field[0]] = string(field[1:])
		}
	}
	return r
}

// noteErrorPacket reads the header, the code, # and the SQLSTATE, and then the message.
func (r *myReply) noteErrorPacket(p packet) {
	if p.is(myError) && len(p.body) > 9 {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.noteError(r.batch, Result{State: string(p.body[4:9]), Error: string(p.body[9:])})
	}
}
