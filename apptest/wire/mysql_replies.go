package wire

func (m *mysql) reply() error {
	if !m.greeted {
		return m.greeting()
	}
	first, err := m.packet()
	if err != nil {
		return err
	}
	m.mu.Lock()
	if len(m.commands) == 0 { // an error before the server closes the connection
		m.mu.Unlock()
		return m.answer(m.down)
	}
	r := myReply{mysql: m, command: m.commands[0], batch: m.batches[0], status: -1}
	r.hold, r.capabilities = len(r.batch.steps) > 0, m.capabilities
	m.mu.Unlock()
	if r.command.code == myChangeUser && !first.is(myOK) && !first.is(myError) {
		return m.answer(m.down) // the login goes on
	}
	if err := r.read(first); err != nil {
		return err
	}
	m.mu.Lock()
	m.commands = m.commands[1:]
	steps := m.finish()
	if r.status >= 0 && len(m.batches) == 0 {
		m.manual = r.status&myAutocommit == 0
		m.correct(r.status&myInTransaction != 0)
	}
	m.mu.Unlock()
	return m.answer(m.down, steps...)
}

// greeting reads the server's capabilities.
func (m *mysql) greeting() error {
	p, err := readPacket(m.down, maxPart)
	if err != nil {
		return err
	}
	if m.greeted = true; !p.is(10) && !p.is(myError) {
		return m.foreign()
	}
	_, rest := cString(p.body[1:]) // the version
	f := fields(rest)
	f.skip(13)
	all := f.little(2)
	f.skip(3)
	all |= f.little(2) << 16
	if f.skip(7); all&myNotMariaDB == 0 {
		all |= f.little(4) << 32
	}
	m.mu.Lock()
	m.capabilities = all
	m.mu.Unlock()
	return m.answer(m.down)
}

// packet returns the server's next one that is not MariaDB's report of progress.
func (m *mysql) packet() (packet, error) {
	for {
		p, err := readPacket(m.down, maxPart)
		if err != nil || len(p.body) < 3 || string(p.body[:3]) != "\xff\xff\xff" {
			return p, err
		}
	}
}

// myReply reads the packets of one reply.
type myReply struct {
	*mysql
	command      myCommand
	batch        *batch
	hold         bool
	capabilities uint64
	status       int // the server's flags; -1 if the reply has none
}

func (r *myReply) next() (packet, error) {
	if !r.hold {
		r.down.release()
	}
	return r.packet()
}

func (r *myReply) read(first packet) error {
	switch code := r.command.code; {
	case code == myQuery, code == myExecute, code == myBulkExecute:
		return r.results(first)
	case first.is(myError):
	case code == myPrepare:
		return r.prepared(first)
	case code == myFetch, code == myFieldList:
		_, _, err := r.rows(first)
		return err
	case first.is(myOK):
		r.ok(first)
	}
	return nil
}

// ok reads an OK packet, and returns the number of changed rows.
func (r *myReply) ok(p packet) uint64 {
	f := fields(p.body[1:])
	rows := f.length()
	f.length()
	r.status = int(f.little(2))
	return rows
}

func (r *myReply) prepared(p packet) error {
	f := fields(p.body)
	f.skip(1)
	id, columns, parameters := f.little(4), f.little(2), f.little(2)
	r.command.prepared.parameters = int(parameters)
	r.mu.Lock()
	remember(r.statements, uint32(id), r.command.prepared)
	r.mu.Unlock()
	packets := columns + parameters
	if r.capabilities&myNoEOF == 0 {
		packets += min(columns, 1) + min(parameters, 1)
	}
	if f.skip(3); r.capabilities&myOptionalColumns != 0 && f.little(1) == 0 {
		return nil
	}
	for range packets {
		if _, err := r.next(); err != nil {
			return err
		}
	}
	return nil
}

// results reads the result of each statement.
func (r *myReply) results(p packet) (err error) {
	for {
		var rows uint64
		failed, isSet := p.is(myError), !p.is(myOK)
		r.noteErrorPacket(p)
		switch {
		case p.is(myUpload):
			r.mu.Lock()
			r.uploading = true
			r.mu.Unlock()
			r.down.release()
		case p.is(myOK):
			rows = r.ok(p)
			failed = r.disguise(p)
		case !failed:
			if rows, failed, err = r.resultSet(p); err != nil {
				return err
			}
		}
		if !p.is(myUpload) && r.record(rows, failed, isSet) {
			return nil
		}
		if p, err = r.next(); err != nil {
			return err
		}
	}
}

// record notes one result, and reports whether it is the last.
func (r *myReply) record(rows uint64, failed, isSet bool) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if failed {
		r.batch.failed = true
		return true
	}
	more := r.status&myMoreResults != 0
	if runs := r.batch.runs; isSet && more && len(runs) > 0 && runs[0].procedure {
		runs[0].write.found = runs[0].write.found || rows > 0 // its own result is still to come
		return false
	}
	r.result(r.batch, rows, false)
	return !more
}

func (r *myReply) resultSet(head packet) (rows uint64, failed bool, err error) {
	f := fields(head.body)
	columns := f.length()
	if r.capabilities&(myCachedColumns|myOptionalColumns) != 0 && f.little(1) == 0 {
		columns = 0 // their descriptions are left out
	}
	if r.capabilities&myNoEOF == 0 {
		columns++
	}
	var p packet
	for range columns {
		if p, err = r.next(); err != nil {
			return 0, false, err
		}
	}
	if r.isEnd(p) && r.status&myCursor != 0 {
		return 0, false, nil // the client will fetch the rows
	}
	if p, err = r.next(); err != nil {
		return 0, false, err
	}
	return r.rows(p)
}

// rows reads rows from p on, up to their end.
func (r *myReply) rows(p packet) (rows uint64, failed bool, err error) {
	for ; err == nil && !p.is(myError) && !r.isEnd(p); p, err = r.next() {
		r.mu.Lock()
		r.note(r.batch.work, p.body)
		r.mu.Unlock()
		rows++
	}
	return rows, p.is(myError), err
}

// isEnd reports whether p ends a list of columns or rows, and if so reads its status.
func (r *myReply) isEnd(p packet) bool {
	if !p.is(myEOF) || p.size >= myFullPacket {
		return false
	}
	if r.capabilities&myNoEOF != 0 {
		r.ok(p)
		return true
	}
	f := fields(p.body)
	f.skip(3)
	r.status = int(f.little(2))
	return true
}
