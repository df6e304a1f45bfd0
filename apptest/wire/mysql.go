package wire

import "encoding/binary"

// Capabilities, commands and status flags ("MySQL Client/Server Protocol" in MySQL's source
// documentation; "Client/Server Protocol" of MariaDB for the last of each).
const (
	myNotMariaDB      = 1 << 0
	myCompress        = 1<<5 | 1<<26
	myProtocol41      = 1 << 9
	mySSL             = 1 << 11
	myNoEOF           = 1 << 24
	myOptionalColumns = 1 << 25
	myAttributes      = 1 << 27
	myCachedColumns   = 1 << 36

	myQuit, myQuery, myFieldList, myChangeUser = 0x01, 0x03, 0x04, 0x11
	myBinlog, myBinlogGTID                     = 0x12, 0x1e
	myPrepare, myExecute, myLongData, myClose  = 0x16, 0x17, 0x18, 0x19
	myFetch, myReset, myBulkExecute            = 0x1c, 0x1f, 0xfa

	myInTransaction, myAutocommit, myMoreResults, myCursor = 0x01, 0x02, 0x08, 0x40

	myOK, myUpload, myEOF, myError = 0x00, 0xfb, 0xfe, 0xff
	myFullPacket                   = 1<<24 - 1
	myLastPrepared                 = 1<<32 - 1
)

// mysql reads the protocol of MySQL and MariaDB.
type mysql struct {
	sqlSession
	greeted      bool   // the server has sent its first packet
	introduced   bool   // the client has
	capabilities uint64 // of the server, then of both
	uploading    bool   // the client sends a file for LOAD DATA LOCAL
	statements   map[uint32]statement
	last         statement // the latest that was prepared
	commands     []myCommand

	textSize    int               // of the latest query
	longData    bool              // the server holds a parameter for the next execution
	unsentTypes map[uint32][]byte // by statement: see [mysql.restoreTypes]
}

// myCommand waits for its reply, and has the batch at the same place of the queue.
type myCommand struct {
	code     byte
	prepared statement
}

func newMySQL(s *session) reader {
	return &mysql{sqlSession: newSQLSession(s), statements: map[uint32]statement{}, unsentTypes: map[uint32][]byte{}}
}

type packet struct {
	sequence byte
	size     int
	body     []byte // its beginning
}

func (p packet) is(first byte) bool { return len(p.body) > 0 && p.body[0] == first }

// readPacket joins the parts of a packet of 16 MiB or more.
func readPacket(from *pipe, keep int) (p packet, err error) {
	for size := myFullPacket; size == myFullPacket; p.size += size {
		head, err := from.take(4, 4)
		if err != nil {
			return p, err
		}
		size = int(binary.LittleEndian.Uint32(head) & myFullPacket)
		body, err := from.take(size, keep)
		if err != nil {
			return p, err
		}
		if p.size == 0 {
			p.sequence, p.body, keep = head[3], body, 0
		}
	}
	return p, nil
}

func (m *mysql) request() error {
	p, err := readPacket(m.up, maxHeld)
	if err != nil {
		return err
	}
	if !m.introduced {
		return m.introduce(p)
	}
	m.mu.Lock()
	isCommand := p.sequence == 0 && p.size > 0 && !m.uploading
	m.uploading = m.uploading && p.size > 0
	m.mu.Unlock()
	switch {
	case !isCommand:
		return m.send(nil)
	case p.is(myBinlog), p.is(myBinlogGTID):
		return m.giveUp("the connection is one of replication")
	case p.size > maxHeld && (p.is(myQuery) || p.is(myPrepare)):
		m.unseen(longStatement)
	}
	if err := m.crowded(); err != nil {
		return err
	}
	p = m.restoreTypes(p)
	replaceable := p.size == len(p.body) && !m.up.spilled && !m.longData
	m.longData = p.is(myLongData)
	m.mu.Lock()
	steps, missed := m.noteCommand(p.body[0], p.body[1:])
	m.mu.Unlock()
	if missed != "" {
		m.unseen(missed)
	}
	action, broken := m.before(steps...)
	if action == Reject && replaceable {
		m.reject(p, broken)
		action = Pass
	}
	return m.act(action, myFailure)
}

// introduce reads the client's capabilities.
func (m *mysql) introduce(p packet) error {
	f := fields(p.body)
	own := f.little(4)
	if f.skip(24); own&myNotMariaDB == 0 {
		own |= f.little(4) << 32
	}
	m.mu.Lock()
	m.introduced = true
	m.capabilities &= own
	both := m.capabilities
	m.expect(myCommand{code: myChangeUser})
	m.mu.Unlock()
	switch {
	case both&myProtocol41 == 0:
		return m.foreign()
	case own&mySSL != 0:
		return m.encrypted()
	case both&myCompress != 0:
		return m.giveUp("the connection is compressed")
	}
	return m.send(nil)
}

func (m *mysql) expect(c myCommand) {
	m.seal()
	m.commands = append(m.commands, c)
}

func (m *mysql) noteCommand(code byte, f fields) (steps []*Step, missed string) {
	c := myCommand{code: code}
	switch code {
	case myQuit:
		return nil, ""
	case myLongData:
		m.note(m.work, f)
		return nil, ""
	case myClose:
		delete(m.statements, uint32(f.little(4)))
		return nil, ""
	case myQuery:
		if m.capabilities&myAttributes != 0 && !f.skipAttributes() {
			missed, f = "a statement with query attributes was not read", nil
		}
		m.note(m.work, f)
		steps, m.textSize = m.ask(parseSQL(string(f), MySQL)...), len(f)
	case myPrepare:
		m.last = append(parseSQL(string(f), MySQL), statement{})[0]
		c.prepared = m.last
	case myExecute, myBulkExecute:
		id := uint32(f.little(4))
		st, ok := m.statements[id]
		if id == myLastPrepared {
			st = m.last
		} else if !ok {
			missed = unknownStatement
		}
		m.note(m.work, f)
		steps = m.ask(st)
	case myReset, myChangeUser:
		m.work = &work{}
		clear(m.statements)
	}
	m.expect(c)
	return steps, missed
}

// skipAttributes skips what stands before the text of a query. It reads attributes whose values
// are strings, as those of tracing are, and returns false for others.
func (f *fields) skipAttributes() bool {
	count := int(min(f.length(), maxNames))
	if f.length(); count == 0 {
		return true
	}
	nulls := f.next((count + 7) / 8)
	f.skip(1)
	values := 0
	for i := range count {
		kind := f.little(2) & 0xff
		f.skip(int(f.length()))
		if i/8 >= len(nulls) || nulls[i/8]&(1<<(i%8)) != 0 {
			continue
		}
		if values++; kind < 0xf5 && kind != 0x0f {
			return false
		}
	}
	for range values {
		f.skip(int(f.length()))
	}
	return true
}
