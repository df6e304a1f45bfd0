package benchmarks

import (
	"errors"
	"time"

	"mailproof/fakes/smtp"
)

// mailServer is the fake of one measurement.
type mailServer struct {
	server *smtp.Server
	line   *delayLine // nil on loopback
}

// mailConfig is empty for a mail server on loopback that accepts each email at once.
type mailConfig struct {
	rules    []smtp.Rule
	distance time.Duration // of a round trip
}

func startMailServer(c mailConfig) (mailServer, error) {
	server, err := smtp.Start(smtp.Options{Rules: c.rules})
	if err != nil || c.distance == 0 {
		return mailServer{server: server}, err
	}
	line, err := startDelayLine(server.Addr(), c.distance)
	if err != nil {
		return mailServer{}, errors.Join(err, server.Close())
	}
	return mailServer{server, line}, nil
}

// smtpAddr is where a sender connects.
func (m mailServer) smtpAddr() string {
	if m.line != nil {
		return m.line.listener.Addr().String()
	}
	return m.server.Addr()
}

func (m mailServer) close() error {
	err := m.server.Close()
	if m.line != nil {
		err = errors.Join(err, m.line.close())
	}
	return err
}

func (m mailServer) stored() int { return int(m.server.Totals().Stored) }

// connections is the most that were in use at one time.
func (m mailServer) connections() int { return peakConnections(m.server.Ledger()) }

// copies counts the accepted emails by recipient.
func (m mailServer) copies() map[string]int {
	copies := map[string]int{}
	for _, a := range m.server.Ledger() {
		if a.Stored {
			copies[a.Recipient]++
		}
	}
	return copies
}
