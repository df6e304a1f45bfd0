package feedback

import (
	"strconv"
	"time"
)

const (
	// dateResolution is the coarsest among the providers: SendGrid cuts its dates to whole seconds.
	dateResolution = time.Second
	// maxClockSkew is how far the database's clock may be ahead of a provider's.
	maxClockSkew = 5 * time.Minute
)

// IgnoredForItsDate is the warning about an acceptance for which [MayPredate] is true.
const IgnoredForItsDate = "acceptance ignored: its date is unreadable or before the email's creation, so check the database's clock"

// MayPredate reports that an event may be about an earlier email with the same key as a row that was created at this
// time. date is the event's, as decoded from JSON: Unix seconds or RFC 3339. An event without a date counts as recent,
// and an event with an unreadable date does not.
//
// An earlier email with the same key had ended a retention before the row was created. The clocks may differ by half
// of that time, so that neither email passes for the other.
func MayPredate(date any, created time.Time, retention time.Duration) bool {
	earliest := created.Add(-min(maxClockSkew, retention/2) - dateResolution)
	switch date := date.(type) {
	case nil:
		return false
	case float64:
		return date < float64(earliest.UnixMilli())/1000
	case string:
		if seconds, err := strconv.ParseFloat(date, 64); err == nil {
			return MayPredate(seconds, created, retention)
		}
		at, err := time.Parse(time.RFC3339, date)
		return err != nil || at.Before(earliest)
	}
	return true
}
