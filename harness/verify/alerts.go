package verify

import (
	"strings"

	"mailproof/harness/evidence"
)

// Kinds of alert by which an email that is not delivered becomes visible.
const (
	alertDead       = "dead"
	alertUnknown    = "unknown"
	alertParked     = "parked"
	alertStale      = "stale"
	alertExpired    = "expired"
	alertDeadOutbox = "dead-outbox"
)

// alertKind is what an alert is about, however it is spelt: mail-dead,
// dead_outbox.
func alertKind(a *evidence.Alert) string {
	kind := strings.ReplaceAll(strings.ToLower(a.Kind), "_", "-")
	return strings.TrimPrefix(strings.TrimPrefix(kind, "mail-"), "event-")
}

// campaignName is the key under which a campaign's own alerts stand, and its
// operations: "campaign:" and its id.
func campaignName(id string) string { return "campaign:" + id }
