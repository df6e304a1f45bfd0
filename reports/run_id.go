// Package runid writes and reads the id of a run, which is the name of its folder.
package runid

import (
	"fmt"
	"time"
)

const layout = "20060102-150405"

// New names a run by its start in UTC and its seed.
func New(began time.Time, seed uint64) string {
	return fmt.Sprintf("%s-%d", began.UTC().Format(layout), seed)
}

// Date is the day on which the run began, such as 2026-12-30, or "an unknown date" for another kind of id.
func Date(id string) string {
	began, err := time.Parse(layout, id[:min(len(id), len(layout))])
	if err != nil {
		return "an unknown date"
	}
	return began.Format(time.DateOnly)
}
