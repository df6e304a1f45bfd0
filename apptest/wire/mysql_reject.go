package wire

import (
	"encoding/binary"
	"slices"
)

func myPacket(sequence byte, body []byte) []byte {
	return append(binary.LittleEndian.AppendUint32(nil, uint32(sequence)<<24|uint32(len(body))), body...)
}

func myErrorOf(code uint16, state, message string) []byte {
	return append(binary.LittleEndian.AppendUint16([]byte{myError}, code), "#"+state+message+failure...)
}

var (
	// myFailure is "server shutdown in progress", as the first packet of a reply.
	myFailure = myPacket(1, myErrorOf(1053, "08S01", ""))
	// A timeout undoes only its statement, and a deadlock the whole transaction.
	myTimeout  = myErrorOf(1205, "HY000", "Lock wait timeout exceeded; try restarting transaction: ")
	myDeadlock = myErrorOf(1213, "40001", "Deadlock found when trying to get lock; try restarting transaction: ")
)

// reject replaces the statement that m.up holds by one that has the effect of its error. The reply to
// that becomes the error.
func (m *mysql) reject(p packet, step *Step) {
	m.mu.Lock()
	defer m.mu.Unlock()
	query := []byte{myQuery}
	switch {
	case p.is(myQuery) && step.offset > 0:
		query = slices.Clone(p.body[:len(p.body)-m.textSize+step.offset])
	case m.capabilities&myAttributes != 0:
		query = append(query, 0, 1) // none, in one set
	}
	if id, _, types := m.parameterTypes(p); len(types) > 0 {
		remember(m.unsentTypes, id, types)
	}
	if step.batch.rejected = step; step.commits {
		query = append(query, "ROLLBACK"...)
	} else {
		query = append(query, "DO 0"...)
	}
	m.up.replace(myPacket(0, query))
}

// parameterTypes reads COM_STMT_EXECUTE. at is the place of the flag that says whether types follow, 0 if it has none.
func (m *mysql) parameterTypes(p packet) (id uint32, at int, types []byte) {
	if !p.is(myExecute) {
		return 0, 0, nil
	}
	f, named := fields(p.body[1:]), m.capabilities&myAttributes != 0
	id = uint32(f.little(4))
	count := m.statements[id].parameters
	if f.skip(5); count == 0 {
		return id, 0, nil
	}
	if named {
		count = int(min(f.length(), 1<<16))
	}
	if f.skip((count + 7) / 8); len(f) == 0 {
		return id, 0, nil
	}
	if at = len(p.body) - len(f); f.little(1) == 0 {
		return id, at, nil
	}
	for range count {
		if f.skip(2); named {
			f.skip(int(f.length()))
		}
	}
	return id, at, p.body[at+1 : len(p.body)-len(f)]
}

// restoreTypes adds to an execution the types of a rejected one: clients send them only when they change.
func (m *mysql) restoreTypes(p packet) packet {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.unsentTypes) == 0 {
		return p
	}
	id, at, types := m.parameterTypes(p)
	unsent := m.unsentTypes[id]
	delete(m.unsentTypes, id)
	if at > 0 && types == nil && unsent != nil && p.size == len(p.body) && !m.up.spilled {
		p.body = slices.Concat(p.body[:at], []byte{1}, unsent, p.body[at+1:])
		p.size = len(p.body)
		m.up.replace(myPacket(0, p.body))
	}
	return p
}

// disguise replaces the last result of a command by the error of its rejected statement, if it has one.
func (r *myReply) disguise(ok packet) (failed bool) {
	r.mu.Lock()
	step := r.batch.rejected
	r.mu.Unlock()
	if step == nil || r.status&myMoreResults != 0 {
		return false
	}
	failure := myTimeout
	if step.commits {
		failure = myDeadlock
	}
	return r.down.replaceLast(4+ok.size, myPacket(ok.sequence, failure))
}
