//go:build linux

package application

import (
	"sync"

	"mailproof/fakes/ledger"
)

// APISessions is added to the numbers of the API's connections and attempts, because both servers count from 1.
const APISessions = 1 << 32

// Limits of what is kept of a run. They also bound the time that it takes to look for the senders.
const maxConnections, maxDialogueLines = 500, 20000

// Connection is one to the mail server or to an API.
type Connection struct {
	Session int64 `json:"session"` // as in the ledger, with [APISessions] for an API
	// Process has opened it. It is "" if that is not known, and for a Command: a program that is no process of the file.
	Process string `json:"process,omitempty"`
	Command bool   `json:"command,omitempty"`
	// Child is the PID of the process's child that has opened it, as the application sees it; 0 for the process itself.
	Child int           `json:"child,omitempty"`
	Lines []ledger.Line `json:"lines,omitempty"`
}

// connectionLog has the first connections of a run.
type connectionLog struct {
	supervisor *Supervisor // finds their senders

	mu        sync.Mutex
	all       []*Connection
	bySession map[int64]*Connection
	lines     int
}

// noteLine adds to the dialogue of a connection. A new one waits while its sender is looked for, which may be gone
// a moment later.
func (log *connectionLog) noteLine(session int64, line ledger.Line) {
	if line.Kind == ledger.LineOpened {
		log.noteConnection(session, line.Text)
		line.Text = ""
	}
	log.mu.Lock()
	defer log.mu.Unlock()
	if c := log.bySession[session]; c != nil && log.lines < maxDialogueLines {
		c.Lines = append(c.Lines, line)
		log.lines++
	}
}

func (log *connectionLog) noteConnection(session int64, peer string) {
	log.mu.Lock()
	full := len(log.all) >= maxConnections
	log.mu.Unlock()
	if full {
		return
	}
	p, child := log.supervisor.Owner(peer)
	c := &Connection{Session: session, Child: pidInRun(child)}
	if p != nil {
		c.Process = p.Name()
	} else {
		c.Command = !log.supervisor.HungUp(peer)
	}
	log.mu.Lock()
	defer log.mu.Unlock()
	if log.bySession == nil {
		log.bySession = map[int64]*Connection{}
	}
	log.bySession[session] = c
	log.all = append(log.all, c)
}
