package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
)

// The events of the shop's log. Each attempt is begun, and then has an outcome, unless its process ends.
const (
	begun    = "begun"
	accepted = "accepted"
	unknown  = "unknown"
)

// attempt is one as its sender saw it. Its instants are those of the ledger.
type attempt struct {
	pid      int
	from, to int64 // to is 0 if it has no outcome
	outcome  string
}

// truth has the attempts for each recipient, by their beginning.
type truth map[string][]attempt

// readTruth reads the shop's log up to an instant.
func readTruth(path string, until int64) (truth, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	t := truth{}
	for text := range bytes.Lines(data) {
		var line struct {
			At        int64
			PID       int
			Event, To string
		}
		if err := json.Unmarshal(text, &line); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		if line.At > until {
			continue
		}
		if line.Event == begun {
			t[line.To] = append(t[line.To], attempt{pid: line.PID, from: line.At, outcome: unknown})
			continue
		}
		for i, a := range t[line.To] {
			if a.pid == line.PID && a.to == 0 {
				t[line.To][i].to = line.At
				t[line.To][i].outcome = line.Event
				break
			}
		}
	}
	return t, nil
}

// bounds are what the log allows for a count.
type bounds struct{ min, max int }

func (b bounds) allow(n int) bool { return b.min <= n && n <= b.max }

// copies bounds those that a recipient has. With an idempotency key, the mail server stores one at most.
func (t truth) copies(recipient string, hasKey bool) (b bounds) {
	for _, a := range t[recipient] {
		if a.outcome == accepted {
			b.min++
		}
		if a.outcome == accepted || a.outcome == unknown {
			b.max++
		}
	}
	if hasKey {
		return bounds{min(b.min, 1), min(b.max, 1)}
	}
	return b
}
