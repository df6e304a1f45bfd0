package scenarios

import (
	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

// Each failure says whether a timeout or slowness can explain it. Package verify weighs the machine: see
// [verify.MissedLimit].

func (c *checking) finding(key, text string) verify.Finding {
	return verify.Finding{Invariant: c.name, Key: key, Text: text}
}

func (c *checking) add(f verify.Finding) { c.out.Findings = append(c.out.Findings, f) }

// find reports what is no failure of the system.
func (c *checking) find(v verify.Verdict, key, text string) {
	c.add(verify.NoFailure(c.finding(key, text), v))
}

// breach reports a failure that no timeout and no slowness can explain.
func (c *checking) breach(key, text string) {
	f := c.finding(key, text)
	f.Verdict = verify.Fail
	c.add(f)
}

// missed reports a time limit that ran from from and was still missed at to.
func (c *checking) missed(from, to int64, text string) { c.missedFor("", from, to, text) }

// missedFor is missed for one email.
func (c *checking) missedFor(key string, from, to int64, text string) {
	c.add(verify.Missed(c.History, c.finding(key, text), from, to))
}

// slowed reports a failure that slowness in the span can explain: see [verify.Evidence.Slowed].
func (c *checking) slowed(during evidence.Span, key, text string) {
	c.add(c.Slowed(c.finding(key, text), during))
}

// behind reports a final state that more work could make right: see [verify.Evidence.Behind].
func (c *checking) behind(key, text string) { c.add(c.Behind(c.finding(key, text))) }

// behindOrSlowed reports a wrong state or count that timeouts can cause in the email's lifetime. isBehind says that more
// work could make it right.
func (c *checking) behindOrSlowed(isBehind bool, key, text string) {
	if isBehind {
		c.behind(key, text)
		return
	}
	c.slowed(c.Lifetime(key), key, text)
}

// wrongCopies reports an email that has too few copies, or too many. nothing-lost fails for one that is gone.
func (c *checking) wrongCopies(key string, tooFew bool, text string) {
	if tooFew {
		c.slowed(c.Lifetime(key), key, text)
		return
	}
	c.slowed(c.Resent(key), key, text)
}
