package control

import (
	"fmt"
	"net/http"
)

// metrics writes the totals in the text format of Prometheus. Its client library would add protobuf
// to every test that imports a fake, for thirteen numbers.
func (h *handler) metrics(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	t := h.Ledger.Totals()
	for _, m := range []struct {
		name, kind, help string
		value            int64
	}{
		{"fake_accepted_total", "counter", "Positive final replies that were written whole.", t.Accepted},
		{"fake_attempts_total", "counter", "Attempts that have ended.", t.Rows},
		{"fake_breaches_total", "counter", "Attempts in which a rule made the server break the protocol.", t.Breaches},
		{"fake_deduplicated_total", "counter", "Attempts whose key was known already.", t.Deduplicated},
		{"fake_doubled_total", "counter", "Duplicates: stored emails after the first of their key and recipient.", t.Duplicated},
		{"fake_findings_total", "counter", "Attempts with a finding about the client.", t.Findings},
		{"fake_held", "gauge", "Attempts that wait to be released.", int64(len(h.Holds.List()))},
		{"fake_refused_total", "counter", "Negative final replies that were written whole.", t.Refused},
		{"fake_running", "gauge", "Attempts that still run.", t.Open},
		{"fake_sessions_total", "counter", "Connections that have ended.", t.Sessions},
		{"fake_silent_total", "counter", "Attempts that ended without a whole final reply.", t.Silent},
		{"fake_stored_total", "counter", "Stored emails.", t.Stored},
		{"fake_struck_total", "counter", "Attempts with an injected fault.", t.Injected},
	} {
		_, _ = fmt.Fprintf(w, "# HELP %[1]s %[2]s\n# TYPE %[1]s %[3]s\n%[1]s{server=%[4]q} %[5]d\n", m.name, m.help, m.kind, h.Name, m.value)
	}
}
