package wire

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"mailproof/apptest/joblog"
)

// newJob describes a write to a queue.
func (s *session) newJob(key string, payload []byte, whole bool) joblog.Entry {
	e := joblog.Parse(payload, whole)
	e.Service, e.Key, e.Queue, e.Task = string(s.proxy.config.Protocol), key, withoutIDs(key), taskIn(payload)
	return e
}

func (s *session) addJob(e joblog.Entry, held bool) {
	if log := s.proxy.config.Jobs; log != nil {
		_, served := s.proxy.served.Load(e.Queue)
		e.Served = e.Served || served
		e.Unread = e.Unread && !served
		log.Add(e, held)
	}
}

// noteRead notes that a client has looked into a queue or a table.
func (s *session) noteRead(key string) {
	if log := s.proxy.config.Jobs; log != nil {
		log.NoteRead(string(s.proxy.config.Protocol), withoutIDs(key))
	}
}

// updateJobs changes the unfinished jobs of this server, until change returns false.
func (s *session) updateJobs(change func(e *joblog.Entry, now int64) (more bool)) {
	if log := s.proxy.config.Jobs; log != nil {
		log.Update(string(s.proxy.config.Protocol), change)
	}
}

// take gives a job to the client of this connection.
func (s *session) take(e *joblog.Entry, now int64) {
	e.Taken, e.Disconnected, e.Taker, e.Served = now, 0, s.conn, true
	s.proxy.served.Store(e.Queue, true)
}

// leaveJobs ends the connection for the jobs that it has taken. RabbitMQ queues them again.
func (s *session) leaveJobs() {
	s.updateJobs(func(e *joblog.Entry, now int64) bool {
		if e.Taker == s.conn && e.Service == string(RabbitMQ) && !e.Popped {
			e.Taken, e.Taker = 0, nil
		} else if e.Taker == s.conn {
			e.Disconnected = now
		}
		return true
	})
}

// rowLimit matches the number in LIMIT 50, LIMIT 0, 50 and FETCH FIRST 50 ROWS. A parameter is not seen.
var rowLimit = regexp.MustCompile(`(?i)\b(?:LIMIT(?: \d+ ?,)?|FETCH (?:FIRST|NEXT)) ?(\d{1,9})\b`)

// addsToNow matches SQL in which the server computes a time in the future.
var addsToNow = regexp.MustCompile(`(?i)(now|current_timestamp|clock_timestamp|utc_timestamp)(\(\d*\))?\s*\+|date_add\(`)

// noteRows takes a committed INSERT or UPDATE with a time in the future for a job.
func (s *sqlSession) noteRows(w *work) {
	var row *write
	for _, each := range w.writes {
		stored := (each.changed || each.unknown && each.found) && !strings.HasPrefix(each.name, "DELETE")
		if stored && (row == nil || row.defers == "") {
			row = each
		}
	}
	if row == nil || s.proxy.config.Jobs == nil {
		return
	}
	e := s.newJob(tableOf(row.name), w.data, len(w.data) < maxPart)
	e.Opaque, e.Unread = true, true
	e.Defers, e.Task = row.defers != "", row.defers
	if e.Due > 0 || e.Defers {
		s.addJob(e, false)
	}
}

// notePoll marks the rows of the tables that a statement reads.
func (s *sqlSession) notePoll(st statement) {
	if log, limit := s.proxy.config.Jobs, rowLimit.FindStringSubmatch(st.sql); log != nil && limit != nil {
		rows, _ := strconv.ParseInt(limit[1], 10, 64) // it has at most nine digits
		log.Batch.Store(max(rows, log.Batch.Load()))
	}
	for _, table := range st.sources {
		s.noteRead(table)
	}
	s.updateJobs(func(e *joblog.Entry, now int64) bool {
		if slices.Contains(st.sources, e.Key) {
			e.Polled = now
		}
		return true
	})
}

// sources returns the tables that a statement may read: each name that follows FROM or JOIN, or that stands in a
// list there, and the table of an UPDATE. A function or a procedure may read any table.
func (t tokens) sources(st statement) (tables []string) {
	if st.kind == mayWrite && (st.procedure || strings.HasSuffix(st.name, "()")) {
		return []string{joblog.AnyQueue}
	}
	inList := false
	for i := range t {
		word := t.word(i)
		inList = word == "FROM" || inList && !endsTableList[word]
		namesTable := word == "FROM" || word == "JOIN" || word == "UPDATE" || word == "," && inList
		if namesTable && i+1 < len(t) && t[i+1].name {
			tables = withName(tables, t[i:].table())
		}
	}
	return tables
}

var endsTableList = wordSet("WHERE GROUP ORDER LIMIT RETURNING SELECT SET")

func tableOf(statement string) string { return statement[strings.IndexByte(statement, ' ')+1:] }
