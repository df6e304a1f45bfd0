package wire

import (
	"cmp"
	"slices"
)

const unknownStatement = "a prepared statement was executed whose text the proxy does not have"

// sqlSession follows the transactions of a connection to Postgres or MySQL. It goes by the
// statements, because a pipeline sends COMMIT before any reply; the server's status corrects it
// whenever no request waits. The caller of each method holds mu.
type sqlSession struct {
	*session
	inTransaction bool
	manual        bool // MySQL's autocommit is off
	work          *work
	batches       []*batch             // in the order of their replies
	named         map[string]statement // by SQL's PREPARE
}

// work is what commits as one.
type work struct {
	writes []*write
	data   []byte
	saved  map[string]int // how many writes it had at each savepoint
}

// write sums up the statements of one name in a piece of work.
type write struct {
	name, sql               string
	rows                    uint64 // that it has changed
	defers                  string // see [statement]
	waiting                 int
	changed, unknown, found bool // found: a reply of unknown effect was not empty
}

// batch is the statements that the server answers as one.
type batch struct {
	runs   []run // those without a result so far
	steps  []*sqlStep
	work   *work
	sealed bool // the client has sent all of it
	failed bool

	rejected    *Step // the statement that a hook has made fail
	rollingBack bool  // the replies are now those to the ROLLBACK that follows a rejected COMMIT
}

type run struct {
	statement
	write *write
	step  *sqlStep // that it commits
}

type sqlStep struct {
	*Step
	work *work
	// explicit is set for a COMMIT; committed, when the server has confirmed it.
	explicit, committed bool
}

func newSQLSession(s *session) sqlSession {
	return sqlSession{session: s, work: &work{}, named: map[string]statement{}}
}

// current returns the batch that the client is sending.
func (s *sqlSession) current() *batch {
	if n := len(s.batches); n > 0 && !s.batches[n-1].sealed {
		return s.batches[n-1]
	}
	b := &batch{work: s.work}
	s.batches = append(s.batches, b)
	s.waiting.Add(1)
	return b
}

func (s *sqlSession) seal() {
	s.current().sealed = true
	if !s.inTransaction {
		s.work = &work{}
	}
}

func (s *sqlSession) note(w *work, part []byte) { w.data = s.keep(w.data, part) }

// ask adds statements to the current batch, and returns the steps that they begin, and those for [Hooks.Statement].
func (s *sqlSession) ask(statements ...statement) []*Step {
	b := s.current()
	var begun []*Step
	for _, st := range statements {
		r := run{statement: s.resolve(st)}
		s.notePoll(r.statement)
		var told *Step
		if step := s.apply(b, &r); step != nil {
			b.steps, told = append(b.steps, step), step.Step
			told.commits = step.explicit
		} else if r.shape != "" && s.hooks.Statement != nil {
			told = s.statement(r.name, r.shape, s.work.data)
			if r.bounded {
				told.ReadsBeyond = r.sources
			}
		}
		if told != nil {
			told.SQL = cmp.Or(told.SQL, r.sql)
			told.batch, told.offset, begun = b, st.offset, append(begun, told)
		}
		b.runs = append(b.runs, r)
		s.waiting.Add(1)
	}
	return begun
}

func (s *sqlSession) resolve(st statement) statement {
	switch st.kind {
	case prepares:
		remember(s.named, st.prepared, *st.body)
	case executes:
		if body, ok := s.named[st.prepared]; ok {
			return body
		}
		return statement{kind: mayWrite, name: "EXECUTE"}
	}
	return st
}

func (s *sqlSession) apply(b *batch, r *run) *sqlStep {
	mysql := s.proxy.config.Protocol == MySQL
	switch r.kind {
	case begins:
		if mysql { // it commits the transaction before it
			r.step = s.commit()
		}
		s.inTransaction = true
	case autocommitOn:
		if s.manual {
			r.step, s.manual, s.inTransaction = s.commit(), false, false
		}
	case commits:
		r.step, s.inTransaction = s.commit(), r.chain || s.manual
	case rollsBack:
		s.work, s.inTransaction = &work{}, r.chain || s.manual
	case saves:
		if s.work.saved == nil {
			s.work.saved = map[string]int{}
		}
		remember(s.work.saved, r.prepared, len(s.work.writes))
	case returns:
		if n, ok := s.work.saved[r.prepared]; ok {
			s.work.writes = s.work.writes[:min(n, len(s.work.writes))]
		}
	case writes, changes, mayWrite:
		first := len(s.work.writes) == 0
		r.write = s.work.add(r.name)
		r.write.sql = cmp.Or(r.write.sql, r.sql)
		if s.inTransaction || !first { // Postgres commits the writes of one batch together
			return nil
		}
		step := &sqlStep{Step: s.begin(r.name, s.work.data), work: s.work}
		if mysql {
			r.step, s.work = step, &work{data: slices.Clip(s.work.data)}
		}
		return step
	}
	return r.step
}

// commit ends the work, and returns its step if it may have written.
func (s *sqlSession) commit() *sqlStep {
	w, names := s.work, s.work.names()
	if !s.inTransaction || len(names) == 0 {
		s.work = &work{data: slices.Clip(w.data)}
		return nil
	}
	s.work = &work{}
	step := &sqlStep{Step: s.begin("COMMIT", w.data), work: w, explicit: true}
	step.Writes, step.SQL = names, w.sql()
	return step
}

func (w *work) add(name string) *write {
	i := slices.IndexFunc(w.writes, func(other *write) bool { return other.name == name })
	if i < 0 && len(w.writes) < maxWrites {
		w.writes = append(w.writes, &write{name: name})
	}
	if i < 0 {
		i = len(w.writes) - 1
	}
	w.writes[i].waiting++
	return w.writes[i]
}

func (w *work) names() []string {
	var names []string
	for _, each := range w.writes {
		if each.waiting > 0 || each.changed || each.unknown {
			names = append(names, each.name)
		}
	}
	return names
}

func (w *work) effect() (effect Effect, empty bool) {
	effect, empty = Unchanged, true
	for _, each := range w.writes {
		if each.changed {
			return Changed, false
		}
		if each.unknown {
			effect, empty = Unknown, empty && !each.found
		}
	}
	return effect, empty
}

// result records the reply to the next statement of b: how many rows it counts, and whether the
// server rolled back.
func (s *sqlSession) result(b *batch, rows uint64, rolledBack bool) {
	if len(b.runs) == 0 {
		return
	}
	r := b.runs[0]
	b.runs = b.runs[1:]
	s.waiting.Add(-1)
	if r.step != nil {
		r.step.committed = !rolledBack
	}
	if w := r.write; w != nil {
		w.waiting--
		w.rows += rows
		if r.defers != "" && rows > 0 {
			w.defers = r.defers
		}
		w.changed = w.changed || r.kind == changes || r.kind == writes && rows > 0
		w.unknown = w.unknown || r.kind == mayWrite || r.hidden
		w.found = w.found || rows > 0
	}
}

// finish takes the oldest batch off the queue, and returns its steps with their effects.
func (s *sqlSession) finish() []*Step {
	b := s.batches[0]
	s.batches = s.batches[1:]
	s.waiting.Add(-1 - int64(len(b.runs)))
	for _, skipped := range b.runs {
		if skipped.write != nil {
			skipped.write.waiting--
		}
	}
	var steps []*Step
	for _, step := range b.steps {
		step.Data = step.work.data
		if step.explicit || len(step.work.writes) > 1 {
			step.Writes = step.work.names()
		}
		if step.committed || !step.explicit && !b.failed {
			step.Effect, step.Empty = step.work.effect()
			s.noteCommitted(step.work)
			s.noteRows(step.work)
		} else {
			step.Effect = Refused
		}
		steps = append(steps, step.Step)
	}
	return steps
}

// correct takes the server's word for whether a transaction is open.
func (s *sqlSession) correct(inTransaction bool) {
	if len(s.batches) > 0 {
		return
	}
	s.inTransaction = inTransaction || s.manual
	if !inTransaction {
		s.work = &work{}
	}
}
