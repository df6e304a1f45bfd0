// Package postfixlog resolves attempts with an unknown outcome from Postfix's log (OB-07, case 4).
//
// line.go and date.go parse a line, window.go groups the lines into sessions and transactions, and session.go says
// what became of a transaction. acceptance.go and proof.go say what became of an email, causes.go words the doubts,
// and resolver.go changes the email's row. wait.go puts off a retry while the log may still show the email.
// reader.go drives them, and heartbeat.go tells the services that it does.
//
// An email is accepted if a transaction has its signed Message-ID, and either qmgr has logged that queue id, or the
// command counts at the end of the session leave no other explanation. A Message-ID alone proves nothing, because
// cleanup also logs that of an aborted transaction. The counts are needed because qmgr falls behind in a flood.
// The transaction must also be too recent to belong to an older email with the same key: see [prover.isRecent].
//
// The arrival of a sent email is the transaction that has its Message-ID, the queue id of its 250, and a "client="
// line. An UNKNOWN, FAILED or SENDING email is absent if all of this holds:
//
//  1. The log has the arrivals of the last email that became SENT before its first claim, and of the first SENT email
//     that was claimed after its row's last change, or for a SENDING row [delivery.DotWindow] after that. Postfix logs
//     "client=" before its 354, and a worker that gets the 354 any later writes no final dot unless it has changed the
//     row. So each attempt that can deliver began between those two, whatever the log's clock says. While a worker may be
//     alive, the later email must also be claimed after the reader has seen that window pass by its own clock (watch.go).
//  2. Each transaction between them is provably another email's, or was aborted or rejected. Each transaction with
//     the email's own Message-ID was aborted or rejected, wherever it is. An open transaction is a doubt however old it is,
//     because its worker may be paused between its last check and its dot.
//  3. Nothing shows that lines may be missing there: the log has every email that became SENT meanwhile, no session
//     counts more emails than the log shows, Postfix was not restarted, and no rotation has left a gap. The window
//     still holds each transaction whose Message-ID was logged there.
//
// Everything else is a doubt, and changes nothing. No reader can detect a gap that joins two sessions with the same
// process id, client and counts, or two transactions with the same queue id. Postfix's smtpd_client_port_logging and
// enable_long_queue_ids tell those apart.
//
// It must not send emails, and keeps no state outside the rows and the heartbeat.
//
// # Terms
//
//   - window: the part of the log that the reader remembers.
//   - session: one connection to Postfix's smtpd.
//   - transaction: Postfix's handling of one email under one queue id.
//   - reference: the signed part of an email's Message-ID, before the @. The log names the email by it.
//   - arrival: the transaction in which the services handed a sent email to Postfix.
//   - last dot: the time by which each attempt that can still deliver an email has begun its transaction.
//   - prover: what answers questions about emails from one window and the stored sent emails.
//   - doubt: a reason why an email may have been accepted, although the log does not prove it.
//   - outlook: whether further lines may still show that an email was accepted.
package postfixlog
