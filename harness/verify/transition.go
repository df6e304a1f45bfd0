package verify

import (
	"fmt"
	"strconv"
	"time"

	"mailproof/harness/evidence"
)

// Transition is one committed change of an email's row.
type Transition struct {
	*evidence.Change
	ID       string
	From, To string // status before and after; "" where there was no row
	Before   map[string]string
	// Recalled is set on a claim that was made ahead and given back for a cause, and on its end. It was no attempt.
	Recalled bool
	claim    bool // To is SENDING under a new token
}

// revives reports a replay, or that the reconciler proved that the email was not sent.
func revives(tr *Transition) bool {
	return tr.To == stPending && (tr.From == stDead || tr.From == stUnknown)
}

func orNone(status string) string {
	if status == "" {
		return "(no row)"
	}
	return status
}

func number(row map[string]string, column string) (int64, bool) {
	if column == "" {
		return 0, false
	}
	n, err := strconv.ParseInt(row[column], 10, 64)
	return n, err == nil
}

// isTrue reads a boolean as Postgres prints it.
func isTrue(text string) bool { return text == "true" || text == "t" }

// parsePGTime reads a timestamptz as Postgres prints it.
func parsePGTime(text string) (time.Time, error) {
	for _, layout := range []string{"2006-01-02 15:04:05.999999999-07", "2006-01-02 15:04:05.999999999-07:00", time.RFC3339Nano} {
		if t, err := time.Parse(layout, text); err == nil {
			return t, nil
		}
	}
	return time.Time{}, fmt.Errorf("%q is not a timestamp with time zone", text)
}
