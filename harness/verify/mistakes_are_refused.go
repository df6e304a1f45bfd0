package verify

import (
	"strings"

	"mailproof/harness/evidence"
)

var mistakesAreRefused = Check{
	Name:      "mistakes-are-refused",
	Statement: "A request that cannot be carried out is refused, and the response says what is wrong with it. A valid request for a message is accepted, even when it is repeated, and so is the unsubscribe link.",
	IfEmpty:   EmptyPasses, // one customer in twenty makes one
	Run: func(e *Evidence, r *Report) {
		for i := range e.Ops {
			o := &e.Ops[i]
			if m := e.Mails.ByKey[o.Key]; m != nil && templateRefusal(e.config, m) != "" {
				continue // content-and-recipient reports it
			}
			afterCancel := o.Terms.Way == evidence.ByCommand && o.Terms.Reminds != ""
			if o.Name == evidence.OpNotify && o.Refused() && !afterCancel && (o.Terms.ExpiresAt.IsZero() || e.clock.monotonic(o.Terms.ExpiresAt) > o.Return+sameInstant) {
				r.Breach(o.Key, "a valid request was refused: %s", o.Err)
			}
			if o.Name == evidence.OpUnsubscribe && o.Refused() {
				r.Breach(o.Key, "its unsubscribe link was refused: %s", o.Err)
			}
			if o.Name != refusal || o.Outcome == evidence.OpUnknown || lackedDatabase(e.faults, o) {
				continue
			}
			r.Looked(1)
			if o.Outcome != evidence.OpOK {
				r.Slowed(between(o.Call, o.Return), o.Key, "%s", o.Err)
			}
		}
	},
}

// lackedDatabase reports a 503 during a fault of Postgres. Only the database can tell a booking that is too large from
// the repeat of one that an earlier release has accepted.
func lackedDatabase(faults faultLog, o *evidence.Op) bool {
	return strings.Contains(o.Err, " got 503 ") && faults.ofServer(serverDatabase, overlaps(o.Call, o.Return)) != nil
}
