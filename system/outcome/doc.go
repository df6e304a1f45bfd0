// Package outcome has no code. Its packages learn what became of an email after its attempt:
//
//	reconciler     asks the provider whether an UNKNOWN email was sent
//	postfixlog     resolves attempts with an unknown outcome from Postfix's log
//	resendhook     receives Resend's webhooks
//	bounce         receives the other providers' webhooks, and bounces and complaints that come as emails
//	feedback       says what a provider report means, whoever has written it
//	unsubscribe    signs the links of marketing emails, and answers them
//
// They guarantee:
//
//   - An email counts as absent only on proof (OB-07). "Not found so far", a gap in a log and a webhook that
//     did not come prove nothing.
//   - A webhook, or the POST of an unsubscribe, gets 2xx only when what it says is stored, or will never count.
//   - Provider reports may repeat, and come in any order.
//
// They send no email: they change its row, and the workers of system/dispatch act on that.
//
// Terms (docs/glossary.md): claim, copy, lease, policy, provider, provider report, reconciler, UNKNOWN, unknown outcome.
package outcome
