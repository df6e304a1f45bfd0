package verify

import (
	"fmt"
	"time"

	"mailproof/harness/evidence"
)

// lateShare is the share of all cores' time from which the machine counts as late.
// Beside a test suite that used 40 % retries came 2.7 s late.
const lateShare = 0.25

// fullShare is the run's own share of all CPU time from which a finding mentions it.
const fullShare = 0.85

// lateBefore is how long a busy machine delays what comes after: work waits in queues.
const lateBefore = 20 * time.Second

// MissedLimit returns the verdict for a time limit that began at from and was still missed at
// to. The verdict is fail, or invalid if other programs kept the machine busy. That is measured
// over [from, to], and over the last [lateBefore]. why is the measured figure, and must be part
// of the finding.
//
// Use it for time limits only, because a busy machine excuses no loss and no duplicate. The
// run's own CPU time excuses nothing, so a system that wastes it fails.
func MissedLimit(h *evidence.History, from, to int64) (v Verdict, why string) {
	own, during, ok := cpuShares(h, from, to)
	_, before, _ := cpuShares(h, to-int64(lateBefore), to)
	switch others := max(during, before); {
	case ok && others >= lateShare:
		return Invalid, fmt.Sprintf("; the machine was late: other programs used %.0f %% of its CPU time meanwhile", 100*others)
	case own >= fullShare:
		return Fail, fmt.Sprintf("; the run itself used %.0f %% of the CPU time: the system needs too much of it, or this machine is too slow", 100*own)
	}
	return Fail, ""
}

// cpuShares returns the shares of all cores' time that the run and programs outside it
// used; ok is false if less than half of the time was measured.
func cpuShares(h *evidence.History, from, to int64) (run, outside float64, ok bool) {
	var own, others, all, covered float64
	for _, m := range h.Machine {
		length := m.Seconds * 1e9
		overlap := float64(min(to, m.At)) - max(float64(from), float64(m.At)-length)
		if overlap <= 0 {
			continue
		}
		covered += overlap
		all += float64(m.Cores) * overlap
		own += m.Own * 1e9 * overlap / length
		others += m.Others * 1e9 * overlap / length
	}
	if covered < float64(to-from)/2 || all == 0 {
		return 0, 0, false
	}
	return own / all, others / all, true
}

// missed reports a time limit that was missed: see [MissedLimit].
func (r *report) missed(e *Evidence, from, to int64, key, format string, args ...any) {
	v, why := MissedLimit(e.History, from, to)
	r.find(v, key, "%s%s", fmt.Sprintf(format, args...), why)
}
