package scenariocheck

import "mailproof/harness/verify"

// behindOrSlowed reports a wrong state or count that timeouts can cause in the email's lifetime. isBehind says that more
// work could make it right.
func behindOrSlowed(mails *verify.MailIndex, r *verify.Report, isBehind bool, key, text string) {
	if isBehind {
		r.Behind(key, "%s", text)
		return
	}
	r.Slowed(mails.Lifetime(key), key, "%s", text)
}

// wrongCopies reports an email that has too few copies, or too many. nothing-lost fails for one that is gone.
func wrongCopies(e *verify.Evidence, r *verify.Report, key string, tooFew bool, text string) {
	if tooFew {
		r.Slowed(e.Mails.Lifetime(key), key, "%s", text)
		return
	}
	r.Slowed(e.Resent(key), key, "%s", text)
}
