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

// lostRepliesSentence accounts for the replies that were lost although the provider did not drop them; "" if none was.
func lostRepliesSentence(sc summary.Scenario) string {
	if sc.RepliesToNobody == 0 {
		return ""
	}
	all := quantity(sc.Outcomes.LostReplies+sc.Marketing.LostReplies, "lost reply", "lost replies")
	return fmt.Sprintf("For %s of the %s, the sender had gone first: it was killed, or gave up waiting.", number(sc.RepliesToNobody), all)
}
