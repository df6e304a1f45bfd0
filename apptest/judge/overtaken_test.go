package judge

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/record"
	"mailproof/harness/verify"
)

const readsAfterLastID = "relay: SELECT * FROM outbox WHERE id > $1"

// overtaken lets customer 4 order while the COMMIT of customer 3 is held. The email of lost does not come.
func overtaken(lost int, change func(*story, *faults.Case)) func(*story) {
	return func(s *story) {
		s.orders()
		if !s.broken() {
			s.confirmAll()
			return
		}
		s.slowCommit()
		c := &s.Breaks.Cases[0]
		c.Overtaker = customer(4)
		c.Customers = append(c.Customers, c.Overtaker)
		c.Reader = readsAfterLastID
		c.From = s.pass(1)
		s.confirmAll(lost)
		c.To = s.pass(1)
		change(s, c)
	}
}

func asItIs(*story, *faults.Case) {}

func TestAPositionIsNamedOnlyIfTheRecordShowsIt(t *testing.T) {
	for name, c := range (plots{
		"a reader has passed the row": {"loss late-commit-skipped", overtaken(3, asItIs)},
		"no such reader was seen":     {"loss job-before-commit", overtaken(3, func(_ *story, c *faults.Case) { c.Reader = "" })},
		"a queue had the job before": {"loss job-before-commit", overtaken(3, func(s *story, _ *faults.Case) {
			s.Breaks.Steps = append([]faults.Step{{Process: "web", Service: application.Redis, Name: "Redis LPUSH"}}, s.Breaks.Steps...)
		})},
		"pending still counts it":     {"open-finding late-commit-skipped", overtaken(3, func(s *story, _ *faults.Case) { s.Pending = new(1) })},
		"the second email is missing": {"loss lost-unexplained", overtaken(4, asItIs)},
		"both arrive":                 {"nothing-found", overtaken(0, asItIs)},
	}) {
		l, r := tell(1, Settings{Pending: true}, c.plot)
		j := judgeRun(facts.ModelOf(l), (*facts.Record)(&r))
		names := []string{j.rule.name}
		for _, cause := range j.report().Causes {
			names = append(names, cause.ID)
		}
		assert.Equal(t, c.want, strings.Join(names, " "), name)
	}
}

func TestASkippedCommitShowsItsReaderAndTheLaterOrder(t *testing.T) {
	l, r := tell(1, Settings{}, overtaken(3, asItIs))
	f := Judge(l, r)
	require.Contains(t, f.Emails[0].Detail, "relay reads SELECT * FROM outbox WHERE id > $1")
	require.Contains(t, fmt.Sprint(f.Emails[0].Moments), customer(4)+" orders meanwhile")

	l.Baseline = []record.Known{{ID: string(jobTooEarly), Faults: []string{faults.StepSlow}}}
	require.Equal(t, verify.Pass, Judge(l, r).Verdict, "the id that earlier releases gave to the time of a last run")
}

func TestACommitThatNobodyOvertookIsNotTested(t *testing.T) {
	l, r := tell(1, Settings{}, overtaken(0, func(_ *story, c *faults.Case) { c.NotOvertaken = "that order failed" }))
	result := Conclude(l, []Record{r})
	require.Equal(t, verify.Pass, result.Verdict)
	require.Contains(t, result.NotTested, "step-slow at web: COMMIT with a second order that overtakes it (that order failed)")
}
