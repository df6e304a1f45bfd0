package faults

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"time"
)

// ClockWrong checks in a process's log that its wall clock is wrong by shift. It injects
// nothing, because the process was started with that clock.
func ClockWrong(process, log string, shift time.Duration) Outage {
	return Outage{
		Title: "clock-wrong", Target: "the wall clock of " + process,
		Inject: func(context.Context) (Witness, error) {
			body, err := os.ReadFile(log)
			if err != nil {
				return Witness{}, err
			}
			first, _, _ := bytes.Cut(body, []byte("\n"))
			var line struct{ Time time.Time }
			if err := json.Unmarshal(first, &line); err != nil {
				return Witness{}, fmt.Errorf("first line of %s: %w", log, err)
			}
			// The process started a few minutes ago at most.
			if off := time.Until(line.Time); math.Abs((off - shift).Minutes()) > 10 {
				return Witness{}, nil
			}
			return Witness{Text: fmt.Sprintf("%s wrote the time %s into its log, which is wrong by %s", process, line.Time.Format(time.RFC3339), shift), Count: 1}, nil
		},
	}
}
