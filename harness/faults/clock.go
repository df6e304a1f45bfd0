package faults

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"time"
)

// WrongClocks says by how much the fault clock-wrong needs the wall clock of a process to be wrong.
func WrongClocks() map[string]time.Duration {
	return map[string]time.Duration{"bookingd-1": -3 * time.Hour, "notifyd-1": 2 * time.Hour}
}

// clocksWrong checks in the logs that each of [WrongClocks] is wrong. It injects nothing, because the processes were
// started with those clocks.
func clocksWrong(s Site, _ Params) Outage {
	return Outage{Target: "the wall clocks of both services", Inject: func(context.Context) (Witness, error) {
		var seen []string
		for _, p := range s.Processes {
			shift, isWrong := WrongClocks()[p.Name()]
			if !isWrong {
				continue
			}
			logged, err := firstTimeIn(p.Log())
			// The process started a few minutes ago at most.
			if err != nil || (time.Until(logged)-shift).Abs() > 10*time.Minute {
				return Witness{}, err
			}
			seen = append(seen, fmt.Sprintf("%s wrote the time %s into its log, which is wrong by %s", p.Name(), logged.Format(time.RFC3339), shift))
		}
		return Witness{Text: strings.Join(seen, "; "), Count: len(seen)}, nil
	}}
}

func firstTimeIn(log string) (time.Time, error) {
	body, err := os.ReadFile(log)
	if err != nil {
		return time.Time{}, err
	}
	first, _, _ := bytes.Cut(body, []byte("\n"))
	var line struct{ Time time.Time }
	if err := json.Unmarshal(first, &line); err != nil {
		return time.Time{}, fmt.Errorf("first line of %s: %w", log, err)
	}
	return line.Time, nil
}
