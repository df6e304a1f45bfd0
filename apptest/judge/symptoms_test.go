package judge

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/record"
	"mailproof/fakes/ledger"
)

func TestEachSymptomHasEitherUsualCausesOrARemedy(t *testing.T) {
	for _, d := range defects {
		require.NotEqual(t, d.symptom.advice == "", len(d.symptom.usual) == 0, d.id)
		require.LessOrEqual(t, len(d.symptom.usual), 4, d.id)
		require.NotContains(t, fmt.Sprintf(d.symptom.text, "1 email"), "%", d.id)
	}
}

func TestATitleCountsWhatItsEmailsShow(t *testing.T) {
	const refused = "After the mail server refused connections, "
	for want, plot := range map[string]func(*story){
		refused + "1 customer got 2 copies.":            after(func(s *story) { s.confirm(3) }),
		refused + "2 customers got 2 copies each.":      after(func(s *story) { s.confirm(3); s.confirm(4) }),
		refused + "2 customers got 2 to 3 copies each.": after(func(s *story) { s.confirm(3); s.confirm(4); s.confirm(4) }),
		refused + "1 email arrived 2 times.":            noticed(func(s *story) { s.notify(3) }),
		refused + "1 email did not arrive.":             instead(func(s *story) { s.Unconnected = 1 }),
		"Before any fault took effect, 1 customer got 2 copies.": after(func(s *story) {
			s.confirm(3)
			s.event("worker", application.Paused)
		}),
		"Before any fault took effect, 1 email did not arrive.": instead(func(s *story) { s.Witness = "" }),
	} {
		l, r := tell(1, Settings{}, plot)
		r.Fault = "refused"
		require.Equal(t, []string{want}, Judge(l, r).Findings)
	}
}

// sendAgainWhileWaiting lets the reply to the third customer's email take ten seconds. After three, a process sends it again.
func sendAgainWhileWaiting(process string, afterReply func(s *story, session int64)) func(*story) {
	return withWorker("smtp", func(s *story) {
		s.by("worker", "smtp", 4)
		session := s.connect("worker", 0)
		s.on(session, "smtp", 3).Fault = "stored:delay"
		slow := len(s.Rows) - 1
		s.pass(3 * time.Second)
		s.by(process, "smtp", 3)
		s.Rows[slow].To = s.pass(7 * time.Second)
		afterReply(s, session)
	})
}

func TestTheIDOfADuplicateNamesOnlyAProvedCause(t *testing.T) {
	nothing := func(*story, int64) {}
	quit := func(s *story, session int64) {
		s.Quit = append(s.Quit, session)
		c := &s.Connections[session-1]
		c.Lines = append(c.Lines, ledger.Line{At: s.pass(1), Kind: ledger.LineClient, Text: "QUIT"})
	}
	for name, c := range map[string]struct {
		want defect
		plot func(*story)
	}{
		"one sender leaves its connection open": {shortTimeout, sendAgainWhileWaiting("worker", nothing)},
		"one sender reads both replies":         {repeated, sendAgainWhileWaiting("worker", quit)},
		"two processes":                         {twoSenders, sendAgainWhileWaiting("second", quit)},
		"two workers, of which one sends twice": {repeated, withWorker("smtp", func(s *story) {
			s.Copies = 2
			s.by("second", "smtp", 4)
			s.by("worker", "smtp", 3)
			s.by("worker", "smtp", 3)
		})},
		"two runs of a cron job in turn": {repeated, withWorker("smtp", func(s *story) {
			s.by("worker", "smtp", 4)
			s.by("worker", "smtp", 3)
			s.restart()
			s.by("worker", "smtp", 3)
		})},
		"another thread's email fails in between": {repeated, withWorker("smtp", func(s *story) {
			first := s.connect("worker", 0)
			second := s.connect("worker", 0)
			s.on(first, "smtp", 3)
			s.rejectAtDot(4).Session = second
			s.on(first, "smtp", 3)
			s.on(second, "smtp", 4)
		})},
		"an attempt just after SIGTERM": {noGracefulStop, withWorker("smtp", func(s *story) {
			s.by("worker", "smtp", 4)
			s.event("worker", application.Terminated)
			s.by("worker", "smtp", 3)
			s.restart()
			s.by("worker", "smtp", 3)
		})},
		"the process after the one that got SIGTERM": {repeated, withWorker("smtp", func(s *story) {
			s.by("worker", "smtp", 4)
			s.event("worker", application.Terminated)
			s.restart()
			s.by("worker", "smtp", 3)
			s.by("worker", "smtp", 3)
		})},
	} {
		t.Run(name, func(t *testing.T) {
			found := Judge(tell(1, Settings{}, c.plot)).Causes
			require.Len(t, found, 1)
			require.EqualValues(t, c.want, found[0].ID)
		})
	}
}

func TestTheSummaryHasTheLossesOfBothRuns(t *testing.T) {
	l, r := tell(1, Settings{}, instead(func(*story) {}))
	r.MissedBefore = 2
	require.Contains(t, Conclude(l, []Record{r}).Summary, "2 emails had not arrived in a first run (fault), and 1 in its repeat.")
}

func TestAFaultIsDescribedOnlyIfTheRunHasReachedIt(t *testing.T) {
	const text = "customers order in a flood"
	for name, c := range map[string]struct {
		change    func(*Record)
		described bool
	}{
		"with a witness":        {func(*Record) {}, true},
		"without a witness":     {func(r *Record) { r.Witness = "" }, false},
		"the flood never began": {func(r *Record) { r.Flood = new(record.Flood) }, false},
	} {
		l, r := whenBroken(func(s *story) { s.confirm(3); s.confirm(3) })
		r.Text = text
		c.change(&r)
		require.Equal(t, c.described, Judge(l, r).Text == text, name)
	}
}
