package ledger

import "slices"

// The findings of a row: what its client did that a careful client does not do. Only a server with
// idempotency keys makes them; package resendapi explains each.
const (
	FindingKeyInMail      = "key-in-mail-headers"
	FindingNewKey         = "new-key"
	FindingNoKey          = "repeat-without-key"
	FindingChangedPayload = "changed-payload"
	FindingChangedBytes   = "changed-bytes"
	FindingLate           = "key-expired"
)

var findings = []string{FindingKeyInMail, FindingNewKey, FindingNoKey, FindingChangedPayload, FindingChangedBytes, FindingLate}

// Find adds findings to a running row, each once.
func (r *Row) Find(names ...string) {
	r.Update(func(a *Attempt) { a.Findings = union(a.Findings, names) })
}

// union does not write to the array of list, which copies of a row share.
func union(list, more []string) []string {
	for _, name := range more {
		if !slices.Contains(list, name) {
			list = append(slices.Clip(list), name)
		}
	}
	return list
}
