package sending

import (
	"cmp"
	"context"
	"slices"
	"time"
	"uuid"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/rowmodel"
	"mailproof/system/dispatch/budget"
	"mailproof/system/watch/lanelate"
)

// email is a customer's email: its row, and what the servers saw of it. world.mu guards it.
type email struct {
	id        uuid.UUID
	mailType  contract.MailType
	recipient string
	requested time.Duration
	cancelled time.Duration // 0: nobody cancels it
	attempts  []*attempt    // at both servers, in order

	row        rowmodel.Routed
	token      int64 // the model's wraps at 256
	due        time.Duration
	leaseUntil time.Duration
	changed    time.Duration
	rendered   []byte
	lastError  string
	lostClaims int    // of monolithd
	claims     []span // to is forever while the row is SENDING

	uncounted   time.Duration // the retry delays after its clear failures
	delayCounts bool          // its last failure was no clear one
}

func (e *email) status() delivery.Status { return delivery.Status(rowmodel.Names[e.row.Status]) }

// isSettled reports that no worker will take the row again.
func (e *email) isSettled() bool {
	return slices.Contains([]delivery.Status{delivery.Sent, delivery.Unknown, delivery.Dead, delivery.Cancelled}, e.status())
}

// store is one process's connection to Postgres.
type store struct {
	w       *world
	latency time.Duration // differs between processes, so that they do not act in step
}

// statement runs f after the time of a statement.
func (s store) statement(f func()) {
	time.Sleep(s.latency)
	if down := s.w.now() - s.w.DatabaseDownAt; down >= 0 {
		time.Sleep(s.w.DatabaseDownFor - down)
	}
	s.w.locked(f)
}

// read tells the model what time it is.
func (w *world) read(e *email) *email {
	e.row.Due = e.row.Status.Waiting() && w.now() >= e.due
	e.row.Over = e.row.Status == rowmodel.Sending && w.now() > e.leaseUntil
	return e
}

// apply stores the result of a transition of the model.
func (w *world) apply(e *email, row rowmodel.Row, ok bool) bool {
	if ok {
		e.row.Row = row
		e.changed = w.now()
	}
	return ok
}

func (w *world) rowOf(e *email) delivery.Row {
	return delivery.Row{
		ID: e.id, DedupeKey: e.recipient, Type: e.mailType, Channel: contract.Email, Recipient: e.recipient, Payload: []byte(`{}`),
		Status: e.status(), Attempts: int(e.row.Attempts), AttemptLimit: int(e.row.Limit), Token: e.token,
		Unresolved: int(e.row.Unresolved), CancelAsked: e.row.Cancel, Rendered: e.rendered, Provider: e.row.Provider,
		BackupRejected: e.row.BackupRejected,
		CreatedAt:      w.began.Add(e.requested), ChangedAt: w.began.Add(e.changed),
	}
}

func (w *world) claim(e *email) delivery.Claim {
	claimed, won := w.model.ClaimRouted(w.read(e).row)
	if won {
		e.row = claimed
		e.token++
		e.claims = append(e.claims, span{w.now(), forever})
		e.changed = w.now()
		e.leaseUntil = w.now() + w.configured.lease
		return delivery.Claim{Row: new(w.rowOf(e)), LeaseLeft: w.configured.lease, Status: delivery.Sending, Token: e.token}
	}
	ended, ok := w.model.LeaseOver(e.row.Row)
	w.apply(e, ended, ok)
	refused := delivery.Claim{Status: e.status(), Attempts: int(e.row.Attempts)}
	switch {
	case e.row.Status == rowmodel.Sending:
		refused.Wait = max(e.leaseUntil-w.now(), ms)
	case e.row.Status.Waiting():
		refused.Wait = max(e.due-w.now(), ms)
	}
	return refused
}

func (s store) Claim(_ context.Context, id, _ uuid.UUID) (c delivery.Claim, _ error) {
	s.statement(func() { c = s.w.claim(s.w.byID[id]) })
	return c, nil
}

// claimable is monolithd's read: of each type, the rows that have been due for longest.
func (s store) claimable(_ context.Context, limits map[contract.MailType]int, except []uuid.UUID) (rows []delivery.Row, _ error) {
	s.statement(func() {
		excepted := map[uuid.UUID]bool{}
		for _, id := range except {
			excepted[id] = true
		}
		var due []*email
		now := s.w.now()
		for _, e := range s.w.emails {
			if e.row.Status.Waiting() && e.due <= now && !excepted[e.id] {
				due = append(due, e)
			}
		}
		slices.SortStableFunc(due, func(a, b *email) int { return cmp.Compare(a.due, b.due) })
		taken := map[contract.MailType]int{}
		for _, e := range due {
			if taken[e.mailType] < limits[e.mailType] {
				taken[e.mailType]++
				rows = append(rows, s.w.rowOf(e))
			}
		}
	})
	return rows, nil
}

func (s store) exchange(_ context.Context, accepted []delivery.Acceptance, ids []uuid.UUID) (recorded []*delivery.Outcome, won []delivery.Claim, _ error) {
	s.statement(func() {
		for _, a := range accepted {
			recorded = append(recorded, new(s.w.record(a.ID, delivery.Refusal{}, s.w.accept(a.Token))))
		}
		for _, id := range ids {
			if c := s.w.claim(s.w.byID[id]); c.Row != nil {
				won = append(won, c)
			} else {
				s.w.byID[id].lostClaims++
			}
		}
	})
	return recorded, won, nil
}

// rank is lower for an email that goes first.
func (e *email) rank() int { return slices.Index(laneTypes, e.mailType) }

// held runs a statement that needs the row's token.
func (s store) held(id uuid.UUID, token int64, f func(*email)) (err error) {
	s.statement(func() {
		e := s.w.read(s.w.byID[id])
		if e.row.Status != rowmodel.Sending || e.token != token {
			err = delivery.ErrNotHeld
			return
		}
		f(e)
	})
	return err
}

func (s store) StoreRendered(_ context.Context, id uuid.UUID, token int64, mail []byte) ([]byte, error) {
	return mail, s.held(id, token, func(e *email) { e.rendered = mail })
}

func (s store) Extend(_ context.Context, id uuid.UUID, token int64) (time.Duration, error) {
	return s.w.configured.lease, s.held(id, token, func(e *email) { e.leaseUntil = s.w.now() + s.w.configured.lease })
}

func (s store) failOver(_ context.Context, id uuid.UUID, token int64, provider, _ string) (got string, err error) {
	err = s.held(id, token, func(e *email) {
		e.row, _ = s.w.model.SwitchProvider(e.row, uint8(token), provider)
		got = e.row.Provider
	})
	return got, err
}

// transition is one of the model's.
type transition func(rowmodel.Row) (rowmodel.Row, bool)

func (s store) outcome(id uuid.UUID, r delivery.Refusal, move transition) (out delivery.Outcome, _ error) {
	s.statement(func() { out = s.w.record(id, r, move) })
	return out, nil
}

// record stores the end of an attempt.
func (w *world) record(id uuid.UUID, r delivery.Refusal, move transition) (out delivery.Outcome) {
	e := w.read(w.byID[id])
	claimed := e.row.Row
	row, ok := move(claimed)
	out.Applied = w.apply(e, row, ok)
	if ok && claimed.Status == rowmodel.Sending {
		e.claims[len(e.claims)-1].to = w.now()
	}
	if ok && e.row.Status == rowmodel.Failed {
		out.Wait = cmp.Or(r.RetryAfter, w.configured.retryDelay(int(e.row.Attempts)))
		e.due = w.now() + out.Wait
		out.Wait = max(out.Wait, 0)
		e.delayCounts = row.Attempts != claimed.Attempts || row.Unresolved == claimed.Unresolved
		if !e.delayCounts {
			e.uncounted += out.Wait
		}
	}
	e.lastError = cmp.Or(r.Err, e.lastError)
	out.Row = w.rowOf(e)
	return out
}

func (w *world) accept(token int64) transition {
	return func(r rowmodel.Row) (rowmodel.Row, bool) { return w.model.Accepted(r, uint8(token)) }
}

func (s store) Accepted(_ context.Context, id uuid.UUID, token int64, _ string) (delivery.Outcome, error) {
	return s.outcome(id, delivery.Refusal{}, s.w.accept(token))
}

func (s store) Transient(_ context.Context, id uuid.UUID, token int64, why delivery.Refusal) (delivery.Outcome, error) {
	return s.outcome(id, why, func(rowmodel.Row) (_ rowmodel.Row, ok bool) {
		e := s.w.byID[id]
		e.row, ok = s.w.model.TransientRouted(e.row, uint8(token), why.Free, why.BackupRejected)
		return e.row.Row, ok
	})
}

func (s store) Permanent(_ context.Context, id uuid.UUID, token int64, why delivery.Refusal) (delivery.Outcome, error) {
	return s.outcome(id, why, func(r rowmodel.Row) (rowmodel.Row, bool) { return s.w.model.Permanent(r, uint8(token)) })
}

func (s store) Ambiguous(_ context.Context, id uuid.UUID, token int64, reason string) (delivery.Outcome, error) {
	why := delivery.Refusal{Err: reason}
	return s.outcome(id, why, func(r rowmodel.Row) (rowmodel.Row, bool) { return s.w.model.Ambiguous(r, uint8(token)) })
}

func (s store) Get(ctx context.Context, id uuid.UUID) (delivery.Row, error) {
	rows, err := s.byIDs(ctx, []uuid.UUID{id})
	return rows[0], err
}

func (s store) byIDs(_ context.Context, ids []uuid.UUID) (rows []delivery.Row, _ error) {
	s.statement(func() {
		for _, id := range ids {
			rows = append(rows, s.w.rowOf(s.w.byID[id]))
		}
	})
	return rows, nil
}

func (store) MarkDLQPublished(context.Context, []delivery.Row) error { return nil }

// alert is a row of table alerts.
type alert struct {
	kind, subject, incident string
}

// RaiseIncident implements [alerts.Table].
func (s store) RaiseIncident(_ context.Context, kind, subject, incident, _ string) (isNew bool, _ error) {
	s.statement(func() {
		a := alert{kind, subject, incident}
		if _, known := s.w.alerts[a]; !known {
			s.w.alerts[a] = s.w.now()
			isNew = true
		}
	})
	return isNew, nil
}

// Swap implements [budget.Store].
func (s store) Swap(_ context.Context, key string, version int64, data []byte) (row budget.Row, swapped bool, _ error) {
	s.statement(func() {
		row = s.w.budgets[key]
		swapped = data != nil && row.Version == version
		if swapped {
			row = budget.Row{Version: version + 1, Data: data}
			s.w.budgets[key] = row
		}
		row.Now = time.Duration(time.Now().UnixNano())
	})
	return row, swapped, nil
}

func (s store) choice(context.Context) (choice string, _ error) {
	s.statement(func() { choice = s.w.forcedAt(s.w.now()) })
	return choice, nil
}

// longestWaits is the statement of package lanelate.
func (s store) longestWaits(context.Context) (lanelate.Waits, error) {
	longest := lanelate.Waits{}
	s.statement(func() {
		for _, e := range s.w.emails {
			waits := e.row.Status.Waiting() && (e.delayCounts || e.due <= s.w.now())
			if waits || e.row.Status == rowmodel.Sending {
				longest[e.mailType] = max(longest[e.mailType], s.w.now()-e.requested-e.uncounted)
			}
		}
	})
	return longest, nil
}
