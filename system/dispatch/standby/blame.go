package standby

import "time"

// failsAlone reports evidence that a lane's fault is that of this process, and no outage of all. Being withdrawn is
// none: a lane also leaves its emails to a peer that has not tried the provider yet.
func (w *Watch) failsAlone(l *lane) bool {
	if l.state.Fault == nil || w.roster.arePeersCutOff(l.Name) {
		return false
	}
	if l.state.PeerIsConnected {
		return true
	}
	return w.roster.hasPeerSentSince(l.Name, l.Epoch.Add(l.state.FailingSince))
}

// arePeersCutOff reports that other processes run a lane, and that it is cut off in each of them.
func (r *roster) arePeersCutOff(lane string) bool {
	found := false
	for id, e := range r.entries {
		l, runs := e.Lanes[lane]
		if !runs || id == r.self {
			continue
		}
		if !l.CutOff {
			return false
		}
		found = true
	}
	return found
}

// hasPeerSentSince reports that the lane of another process has begun a successful attempt after a time, and that none
// of its lanes is cut off from that account now.
func (r *roster) hasPeerSentSince(lane string, since time.Time) bool {
	for id, e := range r.entries {
		l, runs := e.Lanes[lane]
		if !runs || id == r.self {
			continue
		}
		hasSent := l.SentAt > r.databaseTime(since)
		isCutOff := r.hasLane(func(other laneEntry) bool { return other.CutOff && other.BudgetPeer == l.BudgetPeer })
		if hasSent && !isCutOff {
			return true
		}
	}
	return false
}

// sentAt returns the value of [laneEntry.SentAt].
func (w *Watch) sentAt(l *lane) time.Duration {
	if l.state.SentAt == 0 || w.roster.readAt.IsZero() {
		return 0
	}
	return w.roster.databaseTime(l.Epoch.Add(l.state.SentAt))
}

// databaseTime converts to the clock that all processes share.
func (r *roster) databaseTime(t time.Time) time.Duration { return r.clockAtRead + t.Sub(r.readAt) }
