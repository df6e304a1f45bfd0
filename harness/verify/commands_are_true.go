package verify

import (
	"slices"

	"mailproof/harness/evidence"
)

var commandsAreTrue = Check{
	Name:      "commands-are-true",
	Statement: "A command, a list or an operator's request gets the response that the manual gives: what is valid is taken, and a refusal names what is wrong.",
	IfEmpty:   EmptyPasses, // only some faults give commands
	Run: func(e *Evidence, r *Report) {
		for i := range e.Ops {
			o := &e.Ops[i]
			if o.Name != evidence.OpCommand {
				continue
			}
			switch r.Looked(1); {
			case o.Outcome == evidence.OpFail:
				r.Slowed(between(o.Call, o.Return), "", "%s", o.Err)
			case o.Outcome == evidence.OpUnknown && !brokenSince(e.faults, o.Call-pausedAfterOutage/2):
				r.Missed(o.Call-pausedAfterOutage, o.Return, "", "%s", o.Err)
			}
		}
	},
}

// brokenSince reports a fault of a process, or of a server that commands need, which had not ended by then.
func brokenSince(faults faultLog, since int64) bool {
	return slices.ContainsFunc(faults, func(f evidence.Fault) bool {
		return f.End > since && f.Effect != evidence.Input && !f.Breaks(serverMail) && !f.Breaks(evidence.SMSProvider)
	})
}
