package verify

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"mailproof/harness/evidence"
)

// lateShare is the share of all cores' time from which the machine counts as late.
// Beside a test suite that used 40 % retries came 2.7 s late.
const lateShare = 0.25

// fullShare is the run's own share of all CPU time from which a finding mentions it.
const fullShare = 0.85

// crowdedShare is the share of all cores' time from which variants are in each other's way. It is
// low because a reading is the mean of two seconds, and a deadline may be shorter.
const crowdedShare = 0.5

// leastCores is what the time limits were chosen for.
const leastCores = 2

// lateBefore is how long a busy machine delays what comes after: work waits in queues.
const lateBefore = 20 * time.Second

// LeastStall is the shortest standstill that counts. Timeouts of 2 s expire after one of about a second.
const LeastStall = 500 * time.Millisecond

// leastDiskWait is how long all work must have waited for the disk in one reading. Servers that start make it wait too.
const leastDiskWait = 1500 * time.Millisecond

// starvedShare is the share of all cores' time from which other programs, in one reading, are as bad as a stall.
const starvedShare = 0.9

// aftermath is how long after a stall its consequences can begin to show: a lease expires after 60 s, and after a
// silent Kafka, scheduled messages wait for a request's timeout and then for the relay.
const aftermath = 20*time.Second + RelayWait

// machineLoad is how busy the machine was during a run.
type machineLoad struct {
	readings []evidence.Machine // by time
	// measuresStalls is false for the saved runs of earlier releases, whose readings lack the stalls.
	measuresStalls bool
}

func newMachineLoad(h *evidence.History) machineLoad {
	return machineLoad{readings: h.Machine, measuresStalls: h.Meta != nil && h.Meta.Params[evidence.ParamMeasuresStalls] != ""}
}

// Missed returns the finding f as a time limit that began at from and was still missed at to.
func Missed(h *evidence.History, f Finding, from, to int64) Finding {
	return newMachineLoad(h).missed(f, from, to)
}

func (load machineLoad) missed(f Finding, from, to int64) Finding {
	v, why := load.verdict(from, to)
	f.Verdict = v
	f.Text += why
	f.Limit = true
	return f
}

// MissedLimit returns the verdict for a failure that slowness in [from, to] can explain. It is the only function that
// weighs the machine. The verdict is fail, or invalid if the machine cannot decide: it stood still, other programs kept
// it busy, other variants of the run filled it, or it has only one core. why is the measured figure, and must be part
// of the finding.
//
// The variant's own CPU time excuses nothing, so a system that wastes it fails.
func MissedLimit(h *evidence.History, from, to int64) (v Verdict, why string) {
	return newMachineLoad(h).verdict(from, to)
}

func (load machineLoad) verdict(from, to int64) (v Verdict, why string) {
	if why := load.disturbance(from, to); why != "" {
		return Invalid, "; " + why
	}
	own, during, ok := load.cpuShares(from, to)
	_, before, _ := load.cpuShares(to-int64(lateBefore), to)
	beside, busiest := load.crowd(from, to)
	switch others := max(during, before); {
	case ok && others >= lateShare:
		return Invalid, fmt.Sprintf("; the machine was late: other programs used %.0f %% of its CPU time meanwhile", 100*others)
	case busiest >= crowdedShare:
		return Invalid, fmt.Sprintf("; the machine was full: %d more variants or schedules ran, and up to %.0f %% of its CPU time was used", beside, 100*min(busiest, 1))
	case len(load.readings) > 0 && load.readings[0].Cores < leastCores:
		return Invalid, fmt.Sprintf("; the run could use only one core, and the time limits are made for %d", leastCores)
	case own >= fullShare:
		return Fail, fmt.Sprintf("; the run itself used %.0f %% of the CPU time: the system needs too much of it, or this machine is too slow", 100*own)
	}
	return Fail, ""
}

// disturbance describes a stall in [from, to] or in the [aftermath] before it, or a busy stretch that the mean of a long
// span would hide. It returns "" if there was none.
func (load machineLoad) disturbance(from, to int64) string {
	if !load.measuresStalls {
		return ""
	}
	for _, m := range load.readings {
		if m.At < from-int64(aftermath) || m.At-int64(m.Seconds*1e9) > to {
			continue
		}
		all := m.Seconds * float64(m.Cores)
		// A run that has used the cores meanwhile did not stand still: it has kept its own harness waiting.
		leftCoresIdle := all-m.Own >= m.Stall*float64(m.Cores)/2
		switch {
		case m.Stall >= LeastStall.Seconds() && leftCoresIdle:
			return fmt.Sprintf("the machine was stalled: the harness itself stood still for %.1f s", m.Stall)
		case m.DiskWait >= leastDiskWait.Seconds():
			return fmt.Sprintf("the machine was stalled: all its work waited for the disk for %.1f s", m.DiskWait)
		case m.Others >= starvedShare*all:
			return fmt.Sprintf("the machine was late: other programs used %.0f %% of its CPU time for %.0f s", 100*min(m.Others/all, 1), m.Seconds)
		case m.At < from:
			continue
		}
		if _, others, ok := load.cpuShares(m.At-int64(lateBefore), m.At); ok && others >= lateShare {
			return fmt.Sprintf("the machine was late: other programs used %.0f %% of its CPU time meanwhile", 100*others)
		}
	}
	return ""
}

// crowd returns the most other variants that ran in [from, to] or in the [lateBefore] before it,
// and the highest share of all cores' time that was used while any did.
func (load machineLoad) crowd(from, to int64) (beside int, busiest float64) {
	for _, m := range load.readings {
		if m.Beside > 0 && m.At >= from-int64(lateBefore) && m.At-int64(m.Seconds*1e9) <= to {
			beside, busiest = max(beside, m.Beside), max(busiest, (m.Own+m.Others)/(m.Seconds*float64(m.Cores)))
		}
	}
	return beside, busiest
}

// cpuShares returns the shares of all cores' time that the run and programs outside it
// used; ok is false if less than half of the time was measured.
func (load machineLoad) cpuShares(from, to int64) (run, outside float64, ok bool) {
	var own, others, all, covered float64
	first, _ := slices.BinarySearchFunc(load.readings, from, func(m evidence.Machine, at int64) int { return cmp.Compare(m.At, at) })
	for _, m := range load.readings[first:] {
		length := m.Seconds * 1e9
		if float64(m.At)-length > float64(to) {
			break
		}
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
