package reports

import (
	"fmt"

	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

// postfixLogTotal adds up the variants that read the log; ok is false if there is none.
func postfixLogTotal(s summary.Run) (sum verify.PostfixLog, ok bool) {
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

func logReaderAssertions(l verify.PostfixLog) (all []Assertion) {
	if l.Required > 0 {
		all = append(all, Assertion{"with the log reader: arrived exactly once", number(l.ExactlyOnce), "all " + number(l.Required), l.ExactlyOnce == l.Required})
	}
	return append(all, Assertion{"with the log reader: still UNKNOWN", number(l.Unknown), "0", l.Unknown == 0})
}

func logReaderSentence(l verify.PostfixLog) string {
	return fmt.Sprintf("The log reader found %s in the mail server's log, and had %s sent again that the log showed as not accepted.",
		quantity(l.Found, "UNKNOWN email", "UNKNOWN emails"), quantity(l.SentAgain, "email", "emails"))
}
