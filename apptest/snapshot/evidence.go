//go:build linux

package snapshot

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/prometheus/procfs"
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

// Leftovers lists the descendants of a guardian that belong to an application's commands. Unlike
// the services, these have mounts of their own: neither those of this process, nor the namespace ofServices.
func Leftovers(guardian int, ofServices string) (pids []int) {
	all, _ := procfs.AllProcs()
	children := map[int][]int{}
	for _, p := range all {
		if stat, err := p.Stat(); err == nil && stat.State != "Z" {
			children[stat.PPID] = append(children[stat.PPID], p.PID)
		}
	}
	own, _ := os.Readlink("/proc/self/ns/mnt")
	for next := children[guardian]; len(next) > 0; next = append(next[1:], children[next[0]]...) {
		if its, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/mnt", next[0])); err == nil && its != own && its != ofServices {
			pids = append(pids, next[0])
		}
	}
	return pids
}
