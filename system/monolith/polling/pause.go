package polling

import (
	"context"

	"mailproof/system/delivery"
)

// intakeMode says how many rows a loop takes.
type intakeMode int

const (
	takesAll intakeMode = iota
	takesOne
	takesNone
)

// Pause stops the reading of rows, so that they are left to other processes. It never fails.
func (l *Loop) Pause(context.Context) error {
	l.setMode(takesNone)
	return nil
}

// TakeOne lets a paused loop wait for one row, after which it is paused again.
func (l *Loop) TakeOne() { l.setMode(takesOne) }

// Resume ends a pause.
func (l *Loop) Resume() { l.setMode(takesAll) }

func (l *Loop) setMode(mode intakeMode) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mode = mode
	if mode != takesNone {
		l.Wake()
	}
}

// take reads as many rows as the mode allows.
func (l *Loop) take(ctx context.Context) []delivery.Row {
	l.mu.Lock()
	isPaused := l.mode == takesNone
	l.mu.Unlock()
	if isPaused {
		return nil
	}
	rows := l.read(ctx)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mode != takesOne || len(rows) == 0 {
		return rows
	}
	l.mode = takesNone
	return rows[len(rows)-1:] // the other processes begin with the first ones
}
