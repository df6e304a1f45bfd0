package verify

import (
	"slices"
	"time"

	"mailproof/harness/evidence"
)

// A scheduled message waits while Kafka gives no offsets, and afterwards for the relay. This file finds when it may
// do so.

// RelayWait is how long after an outage of Kafka the manual lets scheduled messages wait for the relay.
const RelayWait = 70 * time.Second

// silencesKafka reports a harm under which Kafka answers no request. A broker that only rejects records, or resets
// connections, still gives the offsets.
func silencesKafka(h evidence.Harm) bool {
	silencing := []evidence.Effect{evidence.Killed, evidence.Stopped, evidence.Paused, evidence.Stalled, evidence.Mixed}
	return h.Breaks(serverTopic) && slices.Contains(silencing, h.Effect)
}

// MayHideKafka reports a harm that notifyd may take for an outage of Kafka. A process that was paused cannot
// know what it has missed.
func MayHideKafka(h evidence.Harm) bool {
	refusesOrLags := h.Breaks(serverTopic) && (h.Effect == evidence.Down || h.Effect == evidence.Slow)
	return silencesKafka(h) || refusesOrLags || h.Effect == evidence.Paused
}

// heldForKafka returns when scheduled messages may wait for Kafka and the relay. After an outage, a process that
// starts may wait as well, because no other one may have seen that outage out.
func heldForKafka(config *systemConfig, faults faultLog, processes *processLog) spans {
	if !config.awaitsKafka() {
		return nil
	}
	wait := int64(serverRecovery[serverTopic] + RelayWait)
	var held []span
	for i := range faults {
		if f := &faults[i]; mayHaveActed(f) && MayHideKafka(f.Harm) {
			held = append(held, span{from: f.Start, to: f.End + wait})
		}
	}
	outages := union(held)
	for _, p := range processes.events {
		isAfterOutage := len(outages) > 0 && p.At >= outages[0].from
		if isAfterOutage && p.Event == "started" && slices.Contains(processes.senders, p.Name) {
			held = append(held, span{from: p.At, to: p.At + wait})
		}
	}
	return union(held)
}
