package judge

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/fixture"
	"mailproof/apptest/record"
)

func TestAToleratedDuplicateGetsANoteUnlessItsReplyOrItsSenderWasLost(t *testing.T) {
	held := func(end func(*story, *facts.Attempt)) func(*story) {
		return func(s *story) {
			s.Fault = "reply-held"
			s.by("worker", "smtp", 3).Fault = "stored:hold"
			s.pass(time.Minute)
			s.by("worker", "smtp", 3)
			first := &s.Rows[len(s.Rows)-2]
			first.To = s.pass(1)
			s.Repaired = s.Closed
			end(s, first)
		}
	}
	between := func(do func(*story)) func(*story) {
		return func(s *story) {
			s.by("worker", "smtp", 3)
			do(s)
			s.by("worker", "smtp", 3)
		}
	}
	for name, c := range (plots{
		"a lease ends": {
			"after 60 s, while the first attempt still waited for its reply (its sender then got 250",
			held(func(s *story, first *facts.Attempt) { s.Quit = []int64{first.Session} }),
		},
		"nothing shows that the reply was read": {"still waited for its reply. ", held(func(*story, *facts.Attempt) {})},
		"a job is enqueued twice": {"after web got no reply to INSERT jobs", func(s *story) {
			s.Orders = s.Orders[3:]
			s.breakSteps("web: INSERT orders", "web: INSERT items", "web: INSERT jobs")
			s.Fault = faults.StepReplyLost
			s.by("worker", "smtp", 3)
			s.by("worker", "smtp", 3)
		}},
		"the sender is paused":      {"was paused", between(func(s *story) { s.event("worker", application.Paused) })},
		"another process is killed": {"another process", between(func(s *story) { s.event("web", application.Killed) })},
		"the sender gives up":       {"", held(func(_ *story, first *facts.Attempt) { first.PeerGone = true })},
		"the reply is lost":         {"", between((*story).loseReply)},
		"the sender is killed": {"", between(func(s *story) {
			s.event("worker", application.Killed)
			s.restart()
		})},
	}) {
		t.Run(name, func(t *testing.T) {
			result := Judge(tell(1, Settings{}, withWorker("smtp", func(s *story) {
				s.by("worker", "smtp", 4)
				c.plot(s)
			})))
			require.Equal(t, "pass unavoidable=1", fixture.Counts(result))
			notes := strings.Join(result.Notes, "\n")
			require.Contains(t, notes, c.want)
			require.Equal(t, c.want == "", notes == "", notes)
		})
	}
}

func TestAnOrderThatSendsAndIsKilledIsADeadSender(t *testing.T) {
	for name, noted := range map[string]bool{"link-before-token": false, "dual-write.workload.fixed": true} {
		saved := fixture.ReadCase(t, savedRecords+name+".json.gz")
		var notes []string
		for _, r := range saved.Records {
			notes = append(notes, Judge(saved.Learned, r).Notes...)
		}
		require.Equal(t, noted, strings.Contains(strings.Join(notes, "\n"), "tolerated duplicate"), name)
	}
}

func TestTheNoteOfADuplicateNamesTheStepsAfterTheSendAndClaimsNoLostRecord(t *testing.T) {
	l, restarted := tell(1, Settings{}, withWorker("smtp", func(s *story) {
		s.by("worker", "smtp", 4)
		s.by("worker", "smtp", 3)
		s.Fault = faults.ServiceRestarted
		s.Breaks = &record.Breaks{Cases: []faults.Case{{Label: application.Redis, OfService: true, Sends: true, From: s.pass(1), To: s.pass(1)}}}
		s.by("worker", "smtp", 3)
	}))
	learned := l.Runs[0]
	learned.Fault = faults.StepFails
	learned.Breaks = &record.Breaks{Steps: []faults.Step{
		{Process: "worker", Service: application.Redis, Name: "Redis LPOP jobs"},
		{Process: "worker", Service: faults.TheMailServer, Name: "final dot"},
		{Process: "worker", Service: application.Redis, Name: "Redis HSET copies"},
		{Process: "worker", Service: application.Postgres, Name: "UPDATE mails"},
	}}
	notes := strings.Join(Conclude(l, []Record{restarted, learned}).Faults[0].Notes, "\n")
	require.Contains(t, notes, "after redis was restarted (its steps after a send: worker: Redis HSET copies). mailproof cannot see whether")
	require.NotContains(t, notes, "was lost")
}
