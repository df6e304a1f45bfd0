package scenarios

import (
	"fmt"
	"slices"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
)

const bounced = "bounced" // the reported status of an email that bounced

// reportBound is how long the booking service may take to report the last emails.
const reportBound = 30 * time.Second

// checkBounces compares what the booking service reports with what the mail API did. An email that was
// reopened has no reported status. The SMS provider does not repeat a report, so a fault names those that were accepted.
func checkBounces(c *checking) {
	for _, key := range c.Keys {
		reported, asked := c.Final.Reported[key]
		if sentAgain := c.Mails[key+":resend:1"] != nil; !asked || sentAgain { // reported-status-is-true checks the latter
			continue
		}
		c.looked(1)
		attempts := c.Mails[key].Attempts
		i := slices.IndexFunc(attempts, func(a *evidence.Attempt) bool { return a.Stored && faults.Returned(a.Fault) })
		switch {
		case i < 0 && reported == bounced:
			c.breach(key, "the booking service reports that it bounced, and it did not")
		case i >= 0 && reported != bounced && (!c.Mails[key].SMS() || len(attempts) == 1 && c.named(key)):
			c.missed(attempts[i].To, c.End, fmt.Sprintf("%s bounced, and at the end the booking service reports %q", key, reported))
		}
	}
}

func (c *checking) named(key string) bool {
	return slices.ContainsFunc(c.Faults, func(f evidence.Fault) bool { return slices.Contains(f.Keys, key) })
}
