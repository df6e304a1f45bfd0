package reports

import (
	"fmt"

	"mailproof/harness/summary"
)

// machineSentence says why the machine could not have decided about a missed time limit; "" if it could.
func machineSentence(sc summary.Scenario) string {
	if sc.Machine == "" {
		return ""
	}
	return "For at least a part of this variant, a missed time limit counts as INVALID and not as FAIL, because " + sc.Machine + "."
}

// lostRepliesSentence accounts for the lost replies that the counts of the faults leave out; "" if there are none.
func lostRepliesSentence(sc summary.Scenario) string {
	if sc.UnforcedLostReplies == 0 {
		return ""
	}
	all := quantity(sc.Outcomes.LostReplies+sc.Marketing.LostReplies, "lost reply", "lost replies")
	return fmt.Sprintf("The faults' counts leave out %s of the %s: the sender was killed or hung up while the provider worked as usual.",
		number(sc.UnforcedLostReplies), all)
}
