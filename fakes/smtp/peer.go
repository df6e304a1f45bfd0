package smtp

import (
	"net"
	"strconv"

	"mailproof/fakes/script"
)

// peer is the client of one connection, as the rules and the ledger know it.
type peer struct {
	session int64 // the number of the connection
	addr    net.Addr
	since   int64  // when it connected, on the ledger's clock
	name    string // of EHLO
	mails   int    // MAIL commands so far
}

// event is what the rules learn at a stage that belongs to no email.
func (p *peer) event(stage Stage) script.Event {
	return script.Event{
		Stage: stage, Connection: p.session, Message: p.mails, Client: p.name,
		Subject: "connection " + strconv.FormatInt(p.session, 10), Nth: 1,
	}
}

func (p *peer) ip() string {
	if a, ok := p.addr.(*net.TCPAddr); ok {
		return a.IP.String()
	}
	return p.addr.String()
}
