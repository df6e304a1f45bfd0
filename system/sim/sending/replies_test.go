package sending

// meaning is what the server's documentation says about a reply. The system must find it out by itself.
type meaning int

const (
	trouble    meaning = iota // something temporary
	sender                    // the account or the sender is rejected
	verdict                   // final, about the content or the recipient, but another provider may think otherwise
	badAddress                // final: the address does not exist, or is suppressed
	tooFast
	tooManyConnections
)

// reply is a reply of a real server. {to} stands for the recipient.
type reply struct {
	meaning meaning
	at      []stage
	text    string
}

var (
	greeting = []stage{atGreeting}
	auth     = []stage{atAuth}
	mailFrom = []stage{atMail}
	rcpt     = []stage{atRcpt}
	dot      = []stage{atDot}
	fromMail = append([]stage{atMail}, withRecipient...)
)

const noSuchUser = "550 5.1.1 <{to}>: Recipient address rejected: User unknown in virtual mailbox table"

// knownReplies must not be derived from the table of package provider, whose gaps they are meant to find.
var knownReplies = []reply{
	// Postfix: smtpd.c, smtpd_check.c, smtpd_sasl_glue.c, milter8.c and cleanup_strerror.c.
	{trouble, allStages, "421 4.3.2 All server ports are busy"},
	{trouble, allStages, "421 4.3.0 mail.test Server configuration error"},
	{trouble, fromMail, "421 4.7.0 mail.test Error: too many errors"},
	{trouble, fromMail, "451 4.7.1 Service unavailable - try again later"},
	{trouble, fromMail, "451 4.3.5 Server configuration error"},
	{trouble, auth, "454 4.7.0 Temporary authentication failure: Connection lost to authentication server"},
	{trouble, mailFrom, "452 4.3.1 Insufficient system storage"},
	{trouble, rcpt, "451 4.3.0 <{to}>: Temporary lookup failure"},
	{trouble, rcpt, "450 4.1.2 <{to}>: Recipient address rejected: Domain not found"},
	{trouble, rcpt, "450 4.1.1 <{to}>: Recipient address rejected: unverified address: Address verification in progress"},
	{trouble, dot, "451 4.3.0 Error: queue file write error"},
	{sender, greeting, "554 5.7.1 <unknown[192.0.2.1]>: Client host rejected: Access denied"},
	{sender, auth, "535 5.7.8 Error: authentication failed: authentication failure"},
	{sender, []stage{atMail, atRcpt}, "554 5.7.1 <shop@shop.test>: Sender address rejected: Access denied"},
	{sender, rcpt, "450 4.1.8 <shop@shop.test>: Sender address rejected: Domain not found"},
	{sender, rcpt, "553 5.7.1 <shop@shop.test>: Sender address rejected: not owned by user shop"},
	{sender, rcpt, "454 4.7.1 <{to}>: Relay access denied"},
	{sender, rcpt, "554 5.7.1 <{to}>: Relay access denied"},
	{verdict, rcpt, "554 5.7.1 <{to}>: Recipient address rejected: Access denied"},
	{verdict, dot, "550 5.7.1 message content rejected"},
	{verdict, dot, "552 5.3.4 Error: message file too big"},
	{tooFast, mailFrom, "450 4.7.1 Error: too much mail from 192.0.2.1"},
	{tooFast, rcpt, "450 4.7.1 Error: too many recipients from 192.0.2.1"},
	{tooManyConnections, greeting, "421 4.7.0 mail.test Error: too many connections from 192.0.2.1"},

	// Amazon SES: "SMTP response codes".
	{trouble, fromMail, "451 Temporary service failure"},
	{trouble, fromMail, "454 Temporary service failure"},
	{trouble, auth, "454 Temporary authentication failure"},
	{sender, auth, "535 Authentication Credentials Invalid"},
	{sender, dot, "454 Throttling failure: Daily message quota exceeded."},
	{sender, dot, "554 Message rejected: Sending paused for this account."},
	{sender, dot, "554 Message rejected: Email address is not verified. " + failedIdentities + "shop@shop.test"},
	{verdict, dot, "554 Message rejected: Email address is not verified. " + failedIdentities + "{to}"},
	{badAddress, dot, "554 Message rejected: Address blacklisted."},
	{tooFast, dot, "454 Throttling failure: Maximum sending rate exceeded."},
	{tooManyConnections, greeting, "421 Too many concurrent SMTP connections; please try again later."},

	// Google Workspace: "Gmail SMTP errors and codes".
	{trouble, fromMail, "421 4.3.0 Temporary System Problem. Try again later."},
	{trouble, withRecipient, "451 4.3.0 Mail server temporarily rejected message."},
	{trouble, rcpt, "452 4.2.2 The recipient's inbox is out of storage space."},
	{sender, []stage{atData}, "550 5.4.5 Daily user sending limit exceeded."},

	// SendGrid: "SMTP errors and troubleshooting".
	{sender, auth, "451 Authentication failed: Maximum credits exceeded"},
	{sender, dot, "550 The from address does not match a verified Sender Identity."},
}

const failedIdentities = "The following identities failed the check in region EU-WEST-1: "

func meaningOf(text string) meaning {
	if text == noSuchUser {
		return badAddress
	}
	for _, r := range knownReplies {
		if r.text == text {
			return r.meaning
		}
	}
	return trouble
}
