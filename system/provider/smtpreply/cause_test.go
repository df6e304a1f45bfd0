package smtpreply

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestCause(t *testing.T) {
	t.Parallel()
	for want, replies := range map[Cause][]string{
		BadAddress: {
			"552 1 Requested mail action aborted, mailbox not found",
			"550 5.4.1 All recipient addresses rejected : Access denied",
			"550 5.7.1 No such user!",
			"554 delivery error: dd quota@example.test is no longer valid.",
			"540 5.7.1 <quota@example.test>: recipient address rejected: Inactive",
			"550 5.2.1 This mailbox has been blocked due to inactivity",
			"450 DNS type 'mx' lookup of example.test responded with code NXDOMAIN",
			"550 5.1.2 Host unknown (Name server: example.test: host not found)",
			"550 Host unknown (Name server: mx.Example.test.: host not found)",
			"550 5.4.4 Host or domain name not found. Name service error for name=example.test type=A: Host not found",
			"host mx.hoster.test said: 550 5.1.1 User unknown",
			"550 5.1.1 Lookup of first.last@example.test failed: no such user",
			"550 5.7.27 Host does not accept mail",
		},
		LikelyBadAddress: {"550 5.1.1 Niemand da", "550 Requested action not taken: mailbox unavailable"},
		Unclear: {
			"552 Requested mail action aborted", "552 5.1.1 Niet afgeleverd", "550 Access denied", "550 5.1.1 Access denied",
			"550 : User unknown", "550 5.7.1 <quota@example.test>: Recipient address rejected: User unknown",
		},
		Other: {
			"552 5.1.1 Recipient overquota",
			"550 5.1.1 Postfach voll",
			"550 5.2.1 The inbox is out of storage and inactive",
			"550 5.1.1 Not enough disk space",
			"550 5.2.2 Invalid recipient",
			"550 5.7.1 Your account has been disabled",
			"550 5.7.1 Domain not found",
			"550 5.7.1 Access denied",
			"553 5.1.8 <shop@shop.test>... User unknown",
			"550 Requested action not taken: mailbox unavailable. IP address is block listed",
			"550 5.7.1 This host does not accept mail from you",
			"450 4.7.25 Client host rejected: NXDOMAIN",
			"550 Host unknown (Name server: smpt.provider.test: host not found)",
			"550 Host unknown (Name server: [notexample.test]: host not found)",
			"550 5.4.4 Host or domain name not found. Name service error for name=smarthost type=A: Host not found",
			"550 5.4.4 Unable to look up host relay.provider.test: Name or service not known",
			"550 5.1.2 Sorry, I couldn't find any host named relay.provider.test. (#5.1.2)",
			"550 5.1.2 Host relay.provider.test not found",
			"550 Unknown host: relay.provider.test",
			"554 dial tcp: lookup relay.provider.test: no such host",
			"521 5.2.1 : AOL will not accept delivery of this message.",
			"521 5.2.1 : (CON:B1)",
			"550 5.1.1 Your IP is listed",
			"550 5.2.0 Unknown user",
		},
	} {
		for _, reply := range replies {
			assert.Equal(t, want, Quoted("5.0.0", "smtp; "+reply).Cause("quota@example.test"), reply)
		}
	}
}
