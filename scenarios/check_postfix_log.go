package scenarios

import (
	"fmt"
	"slices"

	"mailproof/harness/runner"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

func checkExactlyOnce(c *checking) {
	figures := c.postfixLogFigures()
	for _, key := range c.Keys {
		m := c.Mails[key]
		if !m.Confirmed() || m.MayBeCancelled() {
			continue
		}
		c.looked(1)
		figures.Required++
		switch copies := len(m.Copies()); copies {
		case 1:
			figures.ExactlyOnce++
		case 0:
			c.behindOrSlowed(runner.IsUnfinished(m.State()) || m.State() == "unknown", key, fmt.Sprintf("it never arrived, and its state is %q", m.State()))
		default:
			c.slowed(c.Resent(key), key, fmt.Sprintf("it arrived %d times", copies))
		}
	}
}

func checkNothingStaysUnknown(c *checking) {
	figures := c.postfixLogFigures()
	unknownSentAgain := 0
	for _, key := range c.Keys {
		m := c.Mails[key]
		if m.SMS() {
			continue
		}
		c.looked(1)
		figures.Found += btoi(leftUnknownFor(m, "SENT"))
		unknownSentAgain += btoi(leftUnknownFor(m, "PENDING"))
		figures.SentAgain += btoi(slices.ContainsFunc(m.Transitions, isProvenAbsent))
		if m.State() == "unknown" {
			figures.Unknown++
			c.behind(key, fmt.Sprintf("it is still UNKNOWN, and arrived %d times; see %s", len(m.Copies()), runner.ReaderOutputFile))
		}
	}
	c.measure("UNKNOWN emails found in the log", float64(figures.Found), "", "")
	c.measure("UNKNOWN emails sent again", float64(unknownSentAgain), "", "")
	if from, to, ok := c.Phase(runner.PhaseReconcile); ok {
		c.measure("wait for SENDING and UNKNOWN emails", runner.Seconds(to-from), "s", "after the load and the faults")
	}
}

// isProvenAbsent reports a transition by which the log reader has an email sent again.
func isProvenAbsent(tr verify.Transition) bool {
	return tr.To == "PENDING" && slices.Contains([]string{"UNKNOWN", "FAILED", "SENDING"}, tr.From)
}

func leftUnknownFor(m *verify.Mail, status string) bool {
	return slices.ContainsFunc(m.Transitions, func(tr verify.Transition) bool { return tr.From == "UNKNOWN" && tr.To == status })
}

func (c *checking) postfixLogFigures() *summary.PostfixLog {
	if c.findings.PostfixLog == nil {
		c.findings.PostfixLog = &summary.PostfixLog{}
	}
	return c.findings.PostfixLog
}
