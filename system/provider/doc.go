// Package provider sends one rendered email over SMTP or over Resend's HTTP API, or one SMS
// over Twilio's, and says exactly what became of it.
//
// Send returns the server's id if the server accepted the email. Otherwise the
// type of the error says what happened:
//
//   - [TransientError]: not accepted, trying again makes sense.
//   - [PermanentError]: not accepted, trying again does not.
//   - [AmbiguousError]: outcome unknown. The server may have read the final dot (or
//     the whole request), and no whole reply came back.
//   - [SenderRejectedError]: the server rejects this client, not the email
//     (greeting, EHLO, STARTTLS, AUTH, a quota, a blocked account).
//
// One table says whether a reply is [About] the email, the rate or the account, and [ResultOf] names what follows for
// the sending side.
//
// emersion/go-smtp speaks SMTP. It cannot tell a reply that broke off ("250 2.0.")
// from a whole one, so type conn gives it whole lines only.
//
// Package provider imports nothing of the system but contract and helpers of platform.
//
// Terms (docs/glossary.md): dedupe key, final dot, lost reply, provider, unknown outcome.
package provider
