package reports

import (
	"fmt"
	"time"
)

const runIDLayout = "20060102-150405"

// NewRunID names a run, and its folder, by its start in UTC and its seed.
func NewRunID(began time.Time, seed uint64) string {
	return fmt.Sprintf("%s-%d", began.UTC().Format(runIDLayout), seed)
}

// RunDate is the day on which the run began, such as 2026-12-30, or "an unknown date" for another kind of id.
func RunDate(id string) string {
	began, err := time.Parse(runIDLayout, id[:min(len(id), len(runIDLayout))])
	if err != nil {
		return "an unknown date"
	}
	return began.Format(time.DateOnly)
}
