package control

import "time"

// failureShownFor is how long the page shows a failed TLS handshake.
const failureShownFor = 10 * time.Minute

// tlsFailure is a handshake that has failed, or for which the server still waits.
type tlsFailure struct {
	Cause string `json:"cause"`
	At    int64  `json:"at"` // monotonic ns
}

// tlsFailures lists those since an instant, the oldest first.
func (h *handler) tlsFailures(since int64) (all []tlsFailure) {
	for _, s := range h.Ledger.Sessions() {
		if s.TLSFailure != "" && s.To >= since {
			all = append(all, tlsFailure{s.TLSFailure, s.To})
		}
	}
	if h.StalledHandshakes == nil {
		return all
	}
	for _, cause := range h.StalledHandshakes() {
		all = append(all, tlsFailure{cause, h.Now()})
	}
	return all
}

// describeTLSFailures is what a wait adds to its explanation, "" if no handshake has failed.
func (h *handler) describeTLSFailures(since int64) string {
	var failed history
	for _, f := range h.tlsFailures(since) {
		failed.count(outcome{"a TLS handshake", "failed", " (" + f.Cause + ")"})
	}
	if len(failed.outcomes) == 0 {
		return ""
	}
	return "; " + failed.String()
}

// latestTLSFailure is the one that the page shows, nil if there is none.
func (h *handler) latestTLSFailure() *tlsFailure {
	all := h.tlsFailures(h.Now() - int64(failureShownFor))
	if len(all) == 0 {
		return nil
	}
	return &all[len(all)-1]
}
