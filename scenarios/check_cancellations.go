package scenarios

import "mailproof/harness/verify"

const cancelsMeetSends = "cancels-meet-sends"

func checkCancellationsOvertake(c *checking) {
	overtaken := 0
	for _, m := range c.Mails {
		overtaken += btoi(m.Overtaken() && m.Confirmed())
	}
	c.looked(overtaken)
	c.findings.Overtaken = overtaken
	c.measure("cancellations that overtook their confirmation", float64(overtaken), "", "")
	if overtaken == 0 {
		c.find(verify.Invalid, "", "no cancellation overtook its confirmation")
	}
}

// checkCancelsMeetSends counts the cancellations that came while their email was sent. Without one, the
// run says nothing about them.
func checkCancelsMeetSends(c *checking) {
	columns, met := verify.DefaultColumns().Mails, 0
	for _, ch := range c.Changes {
		c.looked(1)
		if ch.Table == columns.Table && ch.New[columns.Status] == "SENDING" && isTrue(ch.New[columns.CancelAsked]) && !isTrue(ch.Old[columns.CancelAsked]) {
			met++
		}
	}
	c.measure("cancellations that came while their email was sent", float64(met), "", "")
	if met == 0 {
		c.find(verify.Invalid, "", "no cancellation came while its email was sent")
	}
}

// isTrue reads a boolean as Postgres prints it.
func isTrue(text string) bool { return text == "true" || text == "t" }
