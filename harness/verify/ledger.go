package verify

import (
	"slices"
	"strings"
	"time"

	"mailproof/harness/evidence"
)

// providerLedger is the mail server's record of all attempts. It judges one attempt by what happened to the others.
type providerLedger struct {
	attempts  []evidence.Attempt // by first byte
	mails     *MailIndex
	processes *processLog
}

// A sender may take so many equal 5xx replies, for so many domains, to be about its account.
const runReplies, runDomains = 20, 5

// runSlack allows for a sender that handles its replies in another order than the server wrote them.
const runSlack = int64(time.Second)

// inRun reports a 5xx that its process got twenty times, for five domains, since its last accepted
// email. Errors of the address or the size are never part of a run.
func (ledger *providerLedger) inRun(a *evidence.Attempt) bool {
	codes := replyCodes(a)
	if a.Transport != "smtp" || !failedPermanently(a) || code(a) == "552" || strings.Contains(codes, "5.1.") || strings.HasSuffix(codes, "5.3.4") {
		return false
	}
	var since int64
	var equal []*evidence.Attempt
	for _, m := range ledger.mails.All {
		for _, b := range m.Attempts {
			switch {
			case ledger.processes.ofClient(b.Client) != ledger.processes.ofClient(a.Client):
			case accepted(b) && b.Fault == "" && b.To < a.From-runSlack:
				since = max(since, b.From)
			case refused(b) && b.From <= a.To+runSlack && replyCodes(b) == codes:
				equal = append(equal, b)
			}
		}
	}
	equal = slices.DeleteFunc(equal, func(b *evidence.Attempt) bool { return b.To < since-runSlack })
	domains := map[string]bool{}
	for _, b := range equal {
		domains[strings.ToLower(b.Recipient[strings.LastIndexByte(b.Recipient, '@')+1:])] = true
	}
	return len(equal) >= runReplies && len(domains) >= runDomains
}

// singledOut reports an email that was refused at least three times up to a, while another one was
// accepted since its previous refusal. A sender may blame such an email, so that it ends.
func (ledger *providerLedger) singledOut(m *Mail, a *evidence.Attempt) bool {
	earlier := slices.DeleteFunc(slices.Clone(m.Attempts), func(b *evidence.Attempt) bool { return b.From >= a.From || !refused(b) })
	if len(earlier) < 2 {
		return false
	}
	from := earlier[len(earlier)-1].From - runSlack
	return slices.ContainsFunc(ledger.mails.All, func(other *Mail) bool {
		return other != m && slices.ContainsFunc(other.Attempts, func(b *evidence.Attempt) bool {
			return accepted(b) && b.To >= from && b.From <= a.To+runSlack
		})
	})
}

// holdsUpFollower reports an attempt behind which no email may begin. A bad address is none. The sender's second
// counts from the claim, so it includes a new login, which the attempt does not show.
func (ledger *providerLedger) holdsUpFollower(a *evidence.Attempt) bool {
	began := a.From
	if m := ledger.mails.ByKey[a.Key]; m != nil {
		began = m.leaseStart(a)
	}
	isBadAddress := a.DotAt == 0 && failedPermanently(a) && !aboutSender(a)
	hasFailed := (refused(a) && !isBadAddress) || (!answered(a) && (hasBody(a) || madeToFail(a)))
	return hasFailed || lastsASecond(began, a.To)
}

func lastsASecond(from, to int64) bool { return to-from+sameInstant >= slowAttempt }
