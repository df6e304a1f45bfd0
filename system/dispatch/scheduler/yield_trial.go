package scheduler

import (
	"time"

	"mailproof/system/platform/failpoint"
)

// trialLasts is how long another process has to get a connection after this process has closed one for it. The time
// of a dial is added.
const trialLasts = 3 * time.Second

// After a failed trial, the other processes' need is ignored for firstIgnore. That time doubles up to maxIgnore.
var (
	firstIgnore = failpoint.Value("scheduler.first-ignore", 30*time.Second)
	maxIgnore   = failpoint.Value("scheduler.max-ignore", 5*time.Minute)
)

// yieldTrial finds out whether closing connections helps the other processes. Closing helps at a limit for the whole
// account, but not at a limit for each client, nor if a firewall keeps the other processes out.
type yieldTrial struct {
	began                   time.Duration // the first close since the others last got a connection; 0: no trial runs
	ignoreFor, ignoredUntil time.Duration
	need                    Need // the need for which the trial began
	ignored                 Need // the need of the last failed trial. A more urgent need gets a trial of its own
}

// weighPeers ends a trial if the processes in need have got a connection, or if their need has become less urgent.
func (t *yieldTrial) weighPeers(before, after Peers) {
	if before.Need == 0 {
		return
	}
	hasEased := after.Need == 0 || after.Need > before.Need
	switch {
	case after.OpenInNeed > before.OpenInNeed, hasEased && after.Open > before.Open:
		*t = yieldTrial{}
	case hasEased:
		t.began = 0
	}
}

// heededPeersNeed returns the need of the other processes, or 0 while it is ignored.
func (p *Provider) heededPeersNeed() Need {
	if p.peers.Need >= p.trial.ignored && !p.s.reachedOrSetTimer(p.trial.ignoredUntil) {
		return 0
	}
	return p.peers.Need
}

// beginTrial is called for each connection that is closed for a need. It starts no trial if the need belongs only to a
// lane of this process.
func (p *Provider) beginTrial(need Need) {
	if p.trial.began == 0 && need == p.heededPeersNeed() {
		p.trial.need = need
		p.trial.began = p.s.now
		p.s.setTimer(p.trialEnd())
	}
}

func (p *Provider) trialEnd() time.Duration { return p.trial.began + p.fastestDial + trialLasts }

// watchTrial gives up a trial that has not helped, and lets the upstreams take their connections back.
func (p *Provider) watchTrial() {
	t := &p.trial
	if t.began == 0 || !p.s.reachedOrSetTimer(p.trialEnd()) {
		return
	}
	t.began = 0
	t.ignored = t.need
	t.ignoreFor = min(max(2*t.ignoreFor, firstIgnore), maxIgnore)
	t.ignoredUntil = p.s.now + t.ignoreFor
	for _, u := range p.upstreams {
		u.limit.endWait(p.s.now)
	}
}
