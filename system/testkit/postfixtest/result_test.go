//go:build postfix

package postfixtest

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/stretchr/testify/assert"
)

const (
	// margin is the longest pause of a lane between two tests of its server (5 s), and 3 s for a busy machine.
	// It is below the shortest retry delay, so that a needless retry shows.
	margin = 8 * time.Second
	// inFlight is how long after the recovery an attempt from before it may be recorded.
	inFlight = 2 * time.Second
)

// retryDelays are the first three of the default RETRY_DELAYS of both programs.
var retryDelays = []time.Duration{10 * time.Second, time.Minute, 5 * time.Minute}

type email struct {
	recipient string
	requested time.Time
	arrivals  []time.Time // one for each copy
	failures  []failure   // the oldest first
}

// failure is an attempt that did not succeed.
type failure struct {
	Recipient string
	At        time.Time
	Number    int
	Counted   bool
	Reply     string
}

func (f failure) retryAt() time.Time {
	if !f.Counted {
		return f.At.Add(retryDelays[0])
	}
	return f.At.Add(retryDelays[min(f.Number, len(retryDelays))-1])
}

type alert struct {
	Kind    string
	At      time.Time
	Details string
}

// result is what one program made of one event.
type result struct {
	event   event
	program string
	timeline
	emails []email
	alerts []alert

	selected bool // by -run
	passed   bool
}

// waits returns how long an email waited for a working server, and how much of that its retry delay does not
// explain. Only a failure during the outage earns a retry delay: afterwards, the server would have accepted the email.
func (r *result) waits(e email) (total, unexplained time.Duration) {
	if len(e.arrivals) == 0 {
		return 0, 0
	}
	arrived := slices.MinFunc(e.arrivals, time.Time.Compare)
	total = max(0, min(arrived.Sub(e.requested), arrived.Sub(r.recovered)))
	unexplained = total
	for _, f := range e.failures {
		if r.event.down > 0 && f.At.Before(r.recovered.Add(inFlight)) {
			unexplained = max(0, min(total, arrived.Sub(f.retryAt())))
		}
	}
	return total, unexplained
}

func (r *result) check(t *testing.T) {
	for _, e := range r.emails {
		if len(e.arrivals) != 1 {
			t.Errorf("%d copies: %s", len(e.arrivals), r.story(e))
		}
	}

	latest := slices.MaxFunc(r.emails, func(a, b email) int {
		_, waitOfA := r.waits(a)
		_, waitOfB := r.waits(b)
		return cmp.Compare(waitOfA, waitOfB)
	})
	allowed := r.event.excused + margin
	if _, unexplained := r.waits(latest); unexplained > allowed {
		t.Errorf("waited %s beyond its retry delay, and %s are allowed: %s", seconds(unexplained), seconds(allowed), r.story(latest))
	}

	if r.event.down < time.Minute {
		assert.Empty(t, r.alerts, "a harmless event raises no alert")
	} else if assert.Len(t, r.alerts, 1, "an outage of over a minute raises one alert") {
		assert.WithinRange(t, r.alerts[0].At, r.began, r.recovered, "the alert comes during the outage")
	}
}

// story lists what happened to an email, in seconds since the event began.
func (r *result) story(e email) string {
	lines := []string{fmt.Sprintf("%s, requested at %s; the server worked from %s on",
		e.recipient, seconds(e.requested.Sub(r.began)), seconds(r.recovered.Sub(r.began)))}
	for _, f := range e.failures {
		lines = append(lines, fmt.Sprintf("  %s: attempt %d (counted: %t): %s", seconds(f.At.Sub(r.began)), f.Number, f.Counted, f.Reply))
	}
	for _, at := range e.arrivals {
		lines = append(lines, fmt.Sprintf("  %s: delivered", seconds(at.Sub(r.began))))
	}
	return strings.Join(lines, "\n")
}

func seconds(d time.Duration) string { return fmt.Sprintf("%.1f s", d.Seconds()) }

func printTable(w io.Writer, results []*result) error {
	lines := []string{"what was done\tprogram\tlongest wait after the recovery\tbeyond the retry delay\tcopies\talert\tresult"}
	for _, r := range results {
		if r.selected {
			lines = append(lines, r.row())
		}
	}
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	if _, err := fmt.Fprintln(table, strings.Join(lines, "\n")); err != nil {
		return err
	}
	return table.Flush()
}

func (r *result) row() string {
	if len(r.emails) == 0 {
		return r.event.name + "\t" + r.program + "\t\t\t\t\tFAILED to run"
	}
	var longest, longestUnexplained time.Duration
	for _, e := range r.emails {
		total, unexplained := r.waits(e)
		longest = max(longest, total)
		longestUnexplained = max(longestUnexplained, unexplained)
	}
	var alerts []string
	for _, a := range r.alerts {
		alerts = append(alerts, fmt.Sprintf("%s after %.0f s", a.Kind, a.At.Sub(r.began).Seconds()))
	}
	verdict := "ok"
	if !r.passed {
		verdict = "FAILED"
	}
	return strings.Join([]string{
		r.event.name, r.program, seconds(longest), seconds(longestUnexplained), r.copies(),
		cmp.Or(strings.Join(alerts, ", "), "none"), verdict,
	}, "\t")
}

// copies is "36 once", or "34 once, 1 missing, 1 duplicated".
func (r *result) copies() string {
	var counts [3]int
	for _, e := range r.emails {
		counts[min(len(e.arrivals), 2)]++
	}
	text := fmt.Sprintf("%d once", counts[1])
	if counts[0] > 0 {
		text += fmt.Sprintf(", %d missing", counts[0])
	}
	if counts[2] > 0 {
		text += fmt.Sprintf(", %d duplicated", counts[2])
	}
	return text
}
