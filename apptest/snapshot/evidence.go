//go:build linux

package snapshot

import (
	"bytes"
	"strings"
	"time"
)

// Soon is how far ahead a stored time may pass during a test. Later runs would find it expired.
const Soon = time.Hour

// Horizon is how far ahead a stored time may pass while its snapshot is kept.
const Horizon = MaxAge + Soon

// Deadlines returns the times up to the [Horizon] that data holds as text, read in UTC and in the
// zone of now. A time between began and now, in either zone, only says when something was made.
func Deadlines(data []byte, began, now time.Time) (found []time.Time) {
	days := map[string]bool{}
	for _, at := range []time.Time{now, now.Add(Horizon / 2), now.Add(Horizon)} {
		days[at.UTC().Format(time.DateOnly)], days[at.Format(time.DateOnly)] = true, true
	}
	isCreation := func(at time.Time) bool { return !at.Before(began.Truncate(time.Second)) && !at.After(now) }
	for day := range days {
		for _, rest := range bytes.Split(data, []byte(day))[1:] {
			text := day + strings.Replace(string(rest[:min(len(rest), 1+len(time.TimeOnly))]), "T", " ", 1)
			utc, err := time.Parse(time.DateTime, text)
			local, _ := time.ParseInLocation(time.DateTime, text, now.Location())
			if err != nil || isCreation(utc) || isCreation(local) {
				continue
			}
			for _, at := range []time.Time{utc, local} {
				if at.After(now) && at.Sub(now) <= Horizon {
					found = append(found, at)
				}
			}
		}
	}
	return found
}
