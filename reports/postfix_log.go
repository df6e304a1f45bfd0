package reports

import "fmt"

// PostfixLog counts the emails, marketing included, of a variant in which "unknown reconcile --postfix-log" ran.
type PostfixLog struct {
	// Found emails went from UNKNOWN to SENT, and SentAgain ones got another attempt by a proof of absence.
	Found     int `json:"found"`
	SentAgain int `json:"sent_again"`
	// Unknown emails were still UNKNOWN at the end.
	Unknown int `json:"unknown"`
	// Required emails had to arrive exactly once, and ExactlyOnce of them did. Both are 0 if the policy or the
	// faults allow anything else.
	Required    int `json:"required"`
	ExactlyOnce int `json:"exactly_once"`
}

// postfixLog adds up the variants that read the log; ok is false if there is none.
func (s Summary) postfixLog() (sum PostfixLog, ok bool) {
	for _, sc := range s.Scenarios {
		if log := sc.PostfixLog; log != nil {
			ok = true
			sum.Found += log.Found
			sum.SentAgain += log.SentAgain
			sum.Unknown += log.Unknown
			sum.Required += log.Required
			sum.ExactlyOnce += log.ExactlyOnce
		}
	}
	return sum, ok
}

func (l PostfixLog) assertions() (all []Assertion) {
	if l.Required > 0 {
		all = append(all, Assertion{"with the log reader: arrived exactly once", number(l.ExactlyOnce), "all " + number(l.Required), l.ExactlyOnce == l.Required})
	}
	return append(all, Assertion{"with the log reader: still UNKNOWN", number(l.Unknown), "0", l.Unknown == 0})
}

func (l PostfixLog) sentence() string {
	return fmt.Sprintf("The log reader found %s in the mail server's log, and had %s sent again that the log showed as not accepted.",
		quantity(l.Found, "UNKNOWN email", "UNKNOWN emails"), quantity(l.SentAgain, "email", "emails"))
}
