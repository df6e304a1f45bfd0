// Package bounce records the acceptances, deliveries, bounces and complaints of emails that went out over SMTP.
//
//	SES, SendGrid, Postmark, Mailgun ─┐                        ┌─▶ table provider_reports
//	                                  ├─▶ report ─▶ [Service] ─┼─▶ suppression
//	RFC 3464 and RFC 5965 emails ─────┘                        └─▶ event EmailBounced
//
// What it guarantees:
//
//   - A report counts only for the email whose reference it quotes, and suppresses only that
//     email's recipient. A reference holds a keyed hash, so only those who saw the email know it.
//   - A report without a reference changes no email. It suppresses its address only if nobody but
//     the provider can have written it, and a stored email went to that address.
//   - Only a bad address, a complaint and an unsubscribe from all emails suppress: no full mailbox, no bad
//     member of an alias, and no relay that bounces everything. An automatic reply changes nothing.
//   - A provider's acceptance or delay only settles an unresolved attempt, and never that of a row that is younger.
//   - A bounce overrules the delivery of the same copy, and not that of another.
//   - A request gets 2xx only when its reports are stored or will never count.
//   - Repeats and any order are harmless, so the age of a signature is not checked.
//   - No URL of a payload is fetched, and nothing of an unreadable one is logged.
package bounce
