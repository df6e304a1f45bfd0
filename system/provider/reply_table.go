package provider

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"mailproof/system/provider/smtpreply"
)

// row is one kind of reply. docs/system/provider-replies.md is made from the rows.
type row struct {
	what  string
	at    stages
	match *regexp.Regexp // on the result of [wording]
	about About
	limit Limit
	// ofAddress: an error of the address or the size, which no [RejectionRun] counts.
	ofAddress bool
	// reconnect: a new connection may pass at once.
	reconnect bool
	// ofShortCode: the row holds only for an SMS from a short code.
	ofShortCode bool
	source      string
}

// stages says where a row holds.
type stages struct {
	name string
	list []Stage
}

var (
	atLogin  = stages{"before MAIL", []Stage{StageConnect, StageEHLO, StageSTARTTLS, StageAuth}}
	atMail   = stages{"MAIL", []Stage{StageMail}}
	fromRcpt = stages{"RCPT and later", []Stage{StageRcpt, StageData, StageDot}}
	fromMail = stages{"MAIL and later", slices.Concat(atMail.list, fromRcpt.list)}
	anySMTP  = stages{"any", slices.Concat(atLogin.list, fromMail.list)}
	atResend = stages{"Resend's API", []Stage{StageResponse}}
)

func anyOf(patterns ...string) *regexp.Regexp {
	return regexp.MustCompile(strings.Join(patterns, "|"))
}

// enhanced matches a 4xx or 5xx by the last two numbers of its enhanced code.
func enhanced(pattern string) string { return `^\d+ [45]\.(` + pattern + `) ` }

const (
	aPeriod = `(daily|hourly|monthly|(per|a|an|this|each|one|single|1|24)[ -](day|hours?|month)|today)\b`
	aLimit  = `(limit|quota|exceed|too many|maximum|\bonly \d)`
)

// replyTable decides what a reply is about. The first row that matches holds, and
// a reply without a row is about the email. Words come before codes, because
// servers use the same code for a full mailbox and for a used-up quota.
var replyTable = []row{
	{
		what: "the email is too large", at: fromMail, ofAddress: true,
		match:  anyOf(`^5\d\d 5\.(3\.4|2\.3) `, `^5.*(\bsize\b.{0,30}(exceed|limit)|exceed.{0,40}\bsize\b|(message|mail|file)( is)? too (large|big|long)|maxsubmissionexceeded|more than \d+ bytes)`),
		source: "RFC 1870, RFC 3463",
	},
	{
		what: "the relay passes on what the recipient's server said, or names the recipient's domain", at: fromRcpt,
		match: anyOf(`\bsaid:`, `\bcallout\b`, `\b(rcpt|recipient|destination|receiving|remote) (domain|host|server|mta)\b`,
			`\b(for|to) (\{domain\}|(this|that) (domain|destination))`, `\bper[ -]destination`, `\bresolver\.rst\.`),
		source: "https://support.google.com/a/answer/3726730",
	},
	{
		what: "Exchange Online: the daily limit of recipients", at: fromMail, about: AboutAccount, limit: LimitQuota,
		match:  anyOf(`submissionquotaexceeded`, enhanced(`1\.90|7\.23[23]`)),
		source: "https://learn.microsoft.com/en-us/exchange/troubleshoot/send-emails/smtp-submission-improvements",
	},
	{
		what: "Exchange Online: the sender's own mailbox is full, lacks a right or is blocked (also 5.2.251 to 5.2.255)", at: fromMail, about: AboutAccount,
		match:  anyOf(`storedrv\.submission.*(quotaexceeded|sendasdenied|outboundspam|license)`, enhanced(`2\.25[1-5]`)),
		source: "https://learn.microsoft.com/en-us/Exchange/mail-flow-best-practices/continuous-error-throttling-smtp-auth-submissions",
	},
	{
		what: "IONOS: the sender's limit, although the reply begins with \"mailbox unavailable\"", at: fromMail, about: AboutAccount, limit: LimitQuota,
		match:  anyOf(`\bsend limit (is |was )?(exceeded|reached)`),
		source: "IONOS's help on mass mailing limits",
	},
	{
		what: "Azure, Exchange Online: excessive message rate (also 4.5.127)", at: anySMTP, about: AboutRate,
		match:  anyOf(`\bexcessive (\w+ )?rate\b`, `\b4\.5\.127 `),
		source: "logs in public projects",
	},
	{
		what: "one mailbox is full, or receives too much", at: fromRcpt, ofAddress: true,
		match: anyOf(`\b(mailbox|inbox|mail ?folder)\b.{0,30}(full|quota|limit)`, `(disk|storage) (quota|space|allocation)`, `(user|recipient|reach) is over ?quota`,
			`\bis receiving\b`, `\breceiv(e|ing) (limit|rate)`, `\brecipient('s| thread| has)`, `\b(for|to) (\{to\}|(this|that) (recipient|mailbox|address))`, `\bper[ -](recipient|mailbox)`, `^4\d\d 4\.1\.1 `),
		source: "https://support.google.com/a/answer/3726730",
	},
	{
		what: "greylisting", at: fromRcpt,
		match:  anyOf(`gr[ae]y[ -]?list`),
		source: "RFC 6647",
	},
	{
		what: "SES in its sandbox: the recipient is not verified, and the sender is", at: fromRcpt,
		match:  anyOf(`(identities failed|not authorized to perform).*\{to\}`),
		source: "https://github.com/mageplaza/magento-2-smtp/issues/211",
	},
	{
		what: "too many emails on one connection; a new connection is tried at once", at: fromMail, about: AboutRate, reconnect: true,
		match:  anyOf(`(messages?|mails?|transactions) (\w+ )?(per|in|on|for) (this |one |a |a single )?(connection|session)`),
		source: "https://smtp.codes/yahoo",
	},
	{
		what: "too many connections at once (also 432 4.3.2)", at: anySMTP, about: AboutRate, limit: LimitConnections,
		match:  anyOf(`too many (\w+ ){0,2}(connections|sessions)`, `(concurrent|simultaneous) (\w+ )?(connection|session)`, `(connections?|thread) (count )?limit`, `^432 4\.3\.2 `),
		source: "https://learn.microsoft.com/en-us/exchange/troubleshoot/send-emails/smtp-submission-improvements",
	},
	{
		what: "the quota of an hour, a day or a month, or the credit, is used up (also 5.4.5)", at: anySMTP, about: AboutAccount, limit: LimitQuota,
		match: anyOf(`\b`+aPeriod+`.{0,40}`+aLimit, aLimit+`.{0,50}\b`+aPeriod, `\b(send|sending|sender|submission|relay|outgoing|outbound) quota`,
			`\bcredits?\b.{0,20}(exceed|exhaust)`, `(insufficient|enough|out of) credit`, `^5\d\d 5\.4\.5 `),
		source: "https://docs.aws.amazon.com/ses/latest/dg/manage-sending-quotas-errors.html https://github.com/PHPMailer/PHPMailer/issues/1370 https://www.twilio.com/docs/sendgrid/for-developers/sending-email/smtp-errors-and-troubleshooting",
	},
	{
		what: "Mailgun: a limit of the sending domain", at: fromMail, about: AboutAccount, limit: LimitQuota,
		match:  anyOf(`not allowed to send.*limit.*exceeded`),
		source: "https://github.com/coopdevs/timeoverflow/issues/820",
	},
	{
		what: "too fast: throttled, rate limit, too many emails, logins or recipients from this client (also 4.4.5, 4.7.28)", at: anySMTP, about: AboutRate,
		match: anyOf(`throttl`, `\b(rate|frequency)[ -]?limit`, `\brate\b.{0,30}exceed`, `exceed.{0,30}\brate\b`, `too (fast|quickly|frequent|much mail)`, `slow down`,
			`too many (\w+ )?(messages|e?-?mails|requests|login|auth)`, `^4.*too many (recipients|new tls sessions) from`,
			`per (\d+ )?(second|minute)`, `^4.*(relay|sending|message) limit`, `^4\d\d 4\.(4\.5|7\.28|7\.500) `),
		source: "https://docs.aws.amazon.com/ses/latest/dg/manage-sending-quotas-errors.html https://support.google.com/a/answer/3726730",
	},
	{
		what: "the relay rejects the sender's address, the client or its EHLO name (also 5.1.7, 5.1.8)", at: fromMail, about: AboutAccount,
		match: anyOf(`(sender( address)?|client host) rejected`, `\b(helo|ehlo)(\b[^=]|_)`, `client host .{0,60}blocked`, `sender verify failed`, `bad outbound sender`,
			`\b(sender|from)\b.{0,40}(not (been )?verified|verified sender|not (allowed|authori[sz]ed|permitted))`, `address is not verified`, enhanced(`1\.[78]`)),
		source: "https://www.postfix.org/postconf.5.html#smtpd_delay_reject https://docs.aws.amazon.com/ses/latest/dg/troubleshoot-smtp.html",
	},
	{
		what: "the client has not logged in, or may not relay (also 530, 534, 535, 538)", at: fromMail, about: AboutAccount,
		match: anyOf(`^53[0458] `, `relay(ing)?( access| is)? (denied|disallowed|not (permitted|allowed))`, `(unable|allowed|permitted) to relay`,
			`authentication (is )?required`, `^5.*\bclient (was )?not authenticated`),
		source: "RFC 4954 https://github.com/mybb/mybb/issues/2644",
	},
	{
		what: "the account is paused, lacks a right, or has reached a limit without a stated period", at: fromMail, about: AboutAccount,
		match: anyOf(`not (allowed|authori[sz]ed) to (send|perform)`, `permissions? to send as`, `sending (is |has been )?(paused|suspended|disabled|blocked)`,
			`\byour account\b.{0,30}(suspended|blocked|disabled|locked|paused)`, `unusual sending activity`, `(relay|sending) limit`, enhanced(`7\.(57|60|50[1-3]|705|708|750)`)),
		source: "https://docs.aws.amazon.com/ses/latest/dg/troubleshoot-smtp.html https://github.com/cachethq/cachet/issues/3052 https://github.com/Monstarrrr/rebutify/issues/162",
	},
	{
		what: "the address is wrong, unknown or closed (also x.1.x, x.2.1, x.2.2, 552)", at: fromRcpt, ofAddress: true,
		match: anyOf(enhanced(`1\.\d+|2\.[12]|4\.[14]`), `^55[12] `, `over ?quota`,
			`(unknown|invalid|no such|no valid|bad|illegal|inactive|unroute?able|malformed) ?(\w+ )?(user|recipient|mailbox|address|domain|account)`,
			`(user|recipient|mailbox|address|domain|account|\{to\}).{0,30}(unknown|unavailable|not (be )?found|(not|n't) exist|invalid|disabled|inactive|syntax)`, `doesn't have an? `),
		source: "RFC 3463, RFC 5321 4.2.3",
	},
	{
		what: "the content is rejected: spam, a virus, a header", at: fromRcpt,
		match:  anyOf(`^5.*(spam|virus|content|header|corrupt)`, `message is suspicious`),
		source: "RFC 3463",
	},
	{
		what: "any other reply that quotes the EHLO name, or speaks of the client's greeting or host name", at: fromMail, about: AboutAccount,
		match:  anyOf(`\b(helo|ehlo)=`, `\b(notifyd|monolithd)-\S+\.\S`, `\bgreeting\b`, `\b(your|client('s)?) host ?name\b`),
		source: "RFC 5321 4.1.4",
	},
	{
		what: "any other 554 5.2.0 (Exchange Online)", at: fromRcpt, about: AboutAccount,
		match:  anyOf(`^554 5\.2\.0 `),
		source: "https://learn.microsoft.com/en-us/exchange/troubleshoot/send-emails/smtp-submission-improvements",
	},
	{
		what: "any other 454", at: fromMail, about: AboutRate,
		match:  anyOf(`^454 `),
		source: "https://docs.aws.amazon.com/ses/latest/dg/manage-sending-quotas-errors.html",
	},
	{
		what: "any other 421; on a pooled connection a new one is tried at once", at: fromRcpt, about: AboutRate, reconnect: true,
		match:  anyOf(`^421 `),
		source: "RFC 5321 3.8",
	},
	{
		what: "552, 555 and 5.6.x: the email's size, or SMTPUTF8 for its recipient", at: atMail, ofAddress: true,
		match:  anyOf(`^55[25] `, `^5\d\d 5\.6\.`, `^5.*utf-?8`),
		source: "RFC 1870, RFC 6531",
	},
	{
		what: "any other 5xx before the recipient is named", at: stages{"up to MAIL", slices.Concat(atLogin.list, atMail.list)}, about: AboutAccount,
		match:  anyOf(`^5`),
		source: "RFC 5321 4.3.2",
	},
	{
		what: "429 with `daily_quota_exceeded` or `monthly_quota_exceeded`", at: atResend, about: AboutAccount, limit: LimitQuota,
		match:  anyOf(`^429 \w+_quota_exceeded:`),
		source: "https://resend.com/docs/api-reference/rate-limit",
	},
	{
		what: "any other 429", at: atResend, about: AboutRate,
		match:  anyOf(`^429 `),
		source: "https://resend.com/docs/api-reference/rate-limit",
	},
	{
		what: "401, 403, an invalid key or an invalid `from`", at: atResend, about: AboutAccount,
		match:  anyOf(`^40[13] `, `^4\d\d invalid_from_address:`, "^4\\d\\d \\w+: (invalid `from` field|api key is invalid)"),
		source: "https://resend.com/docs/api-reference/errors",
	},
	{
		what: "301, 302, 307, 308, 404, 405: the URL is not that of the API", at: atResend, about: AboutAccount,
		match:  anyOf(`^(30[1278]|40[45]) `),
		source: "RFC 9110 15",
	},
}

// rowOf returns the row of a reply to an email from one address to another, or the zero row.
func rowOf(f Failure, from, to string) row {
	if f.Code < 300 || f.Code < 400 && f.Stage != StageResponse {
		return row{}
	}
	text := wording(f, from, to)
	for _, r := range replyTable {
		if r.holds(f.Stage, text) {
			return r
		}
	}
	return row{}
}

func (r row) holds(at Stage, wording string) bool {
	return slices.Contains(r.at.list, at) && r.match.MatchString(wording)
}

func (f Failure) reply() smtpreply.Reply {
	return smtpreply.Reply{Code: f.Code, Enhanced: f.Enhanced, Text: fmt.Sprint(f.Err)}
}

// wording is what the rows match: see [smtpreply.Reply.Wording].
func wording(f Failure, from, to string) string { return f.reply().Wording(from, to) }
