package sending

import (
	"slices"
	"time"

	"pgregory.net/rapid"

	"mailproof/system/contract"
)

// brokenProcessEvery is how many seeds there are for each that also has a schedule with a broken process.
const brokenProcessEvery = 20

func schedulesOf(seed int) []schedule {
	all := []schedule{schedules.Example(seed)}
	if seed%brokenProcessEvery == 0 {
		all = append(all, brokenProcessSchedules.Example(seed/brokenProcessEvery))
	}
	return all
}

// The faults of one process.
var (
	wrongPassword = behaviour{Action: replies, Stage: atAuth, Reply: "535 Authentication Credentials Invalid"}
	refusedDials  = behaviour{Action: blocks}
	hangUp        = behaviour{Action: resets, Stage: atEHLO}
	noGreeting    = behaviour{Action: hangs, Stage: atGreeting}
)

// slowLogin is that of a hosted relay, where each connection that is closed in vain costs time.
var slowLogin = behaviour{Until: forever, Action: delays, Stage: atEHLO, Delay: 100 * ms}

// of gives a fault to one process for a time.
func (b behaviour) of(process int, from, until time.Duration) behaviour {
	b.Process = process
	b.From = from
	b.Until = until
	return b
}

// brokenProcessSchedules break the last process. In half of them nothing else goes wrong.
var brokenProcessSchedules = rapid.Custom(func(t *rapid.T) schedule {
	s := schedules.Draw(t, "surroundings")
	s.Processes = oneOf(t, 2, 2, 3)
	if oneIn(t, 2) {
		s.Behaviours = []behaviour{slowLogin, slowDot(oneOf(t, dotTime, 200*ms, 700*ms))}
		s.Choices = nil
		s.Customers = append(s.Customers, group{Name: "steady", Type: contract.TicketConfirmation, Every: 200 * ms, Emails: 400, Domains: 5})
	}
	from := startTime(t, s.Customers)
	fault := oneOf(t, wrongPassword, refusedDials, hangUp, noGreeting).of(s.Processes, from, oneOf(t, forever, forever, from+time.Minute))
	s.Behaviours = append(s.Behaviours, fault)
	if s.Backup && oneIn(t, 2) {
		fault.Server = backup
		s.Behaviours = append(s.Behaviours, fault)
	}
	return s
})

func (b behaviour) isOfOneProcess() bool { return b.Process > 0 }

func (s schedule) hasBrokenProcess() bool {
	return slices.ContainsFunc(s.Behaviours, behaviour.isOfOneProcess)
}

func (s schedule) withoutBrokenProcess() schedule {
	s = s.clone()
	s.Processes--
	s.Behaviours = slices.DeleteFunc(s.Behaviours, behaviour.isOfOneProcess)
	return s
}

// hasThroughputCheck reports that a broken process is the only trouble.
func (s schedule) hasThroughputCheck() bool {
	return s.hasBrokenProcess() && s.withoutBrokenProcess().isUntroubled()
}

// isUntroubled reports that two runs can be compared, because it does not matter when an email meets a server.
func (s schedule) isUntroubled() bool {
	return len(s.Choices) == 0 && !slices.ContainsFunc(s.Behaviours, func(b behaviour) bool { return b.isTrouble() || b.isLimit() })
}

// seenBy returns the evidence without the faults and the rejected logins of the other processes, which excuse no wait
// for this one.
func (w *world) seenBy(process int) *world {
	view := &world{schedule: w.clone(), timing: w.timing, end: w.end, emails: w.emails}
	view.Behaviours = slices.DeleteFunc(view.Behaviours, func(b behaviour) bool { return !b.concernsProcess(process) })
	for i, s := range w.servers {
		own := *s
		own.rejectedLogins = slices.DeleteFunc(slices.Clone(s.rejectedLogins), func(l rejectedLogin) bool { return l.process != process })
		own.silences = slices.DeleteFunc(slices.Clone(s.silences), func(s *silence) bool { return !s.cause.concernsProcess(process) })
		view.servers[i] = &own
	}
	return view
}

// handOverTime is how long a process may take to find that it is never greeted, and to return its emails.
const handOverTime = 20 * sec

// checkThroughput compares a run with that of the healthy processes alone.
func (j *judgement) checkThroughput(alone *world) {
	j.applied[noDrag]++
	behindSince := sec // the counts are totals, so a shortfall can outlast its cause
	for t := sec; t <= alone.end && t+handOverTime <= j.end; t += sec {
		want := alone.arrivedBy(t)
		got := j.arrivedBy(t + handOverTime)
		if got >= want {
			behindSince = t + sec
		}
		if got < want*95/100 {
			v := violation{property: noDrag, symptom: lowThroughput, span: span{behindSince, t + handOverTime}, server: primary}
			v.extent.time = j.timeToReach(want*95/100, v.to)
			j.add(v, "%d emails have arrived at %s, and without the broken process %d at %s", got, t+handOverTime, want, t)
		}
	}
}

// timeToReach is how long after a time so many emails have arrived, or forever.
func (w *world) timeToReach(emails int, after time.Duration) time.Duration {
	var arrivals []time.Duration
	for _, e := range w.emails {
		if e.cancelled == 0 {
			arrivals = append(arrivals, e.arrived())
		}
	}
	slices.Sort(arrivals)
	if arrivals[emails-1] == forever {
		return forever
	}
	return arrivals[emails-1] - after
}

// arrivedBy leaves out the emails that are cancelled, because a short wait may rightly keep them from arriving.
func (w *world) arrivedBy(t time.Duration) (n int) {
	for _, e := range w.emails {
		if e.cancelled == 0 && e.arrived() <= t {
			n++
		}
	}
	return n
}
