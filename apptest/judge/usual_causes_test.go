package judge

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/faults"
	"mailproof/apptest/record"
)

func TestPagingIsACauseOfMissingAndExtraEmailsOfAList(t *testing.T) {
	const none, first, last = "none", "first", "last"
	for name, c := range map[string]struct {
		orders      bool
		lost, twice int
		want        string
	}{
		"both":            {lost: 3, twice: 4, want: first},
		"only missing":    {lost: 3, want: last},
		"only extra":      {twice: 4, want: last},
		"those of orders": {orders: true, lost: 3, twice: 4, want: none},
	} {
		t.Run(name, func(t *testing.T) {
			f := Judge(tell(1, Settings{Processes: true}, func(s *story) {
				if c.orders {
					s.orders()
				}
				if !s.broken() {
					s.confirmAll()
					return
				}
				if s.confirmAll(c.lost); c.twice > 0 {
					s.confirm(c.twice)
				}
			}))
			require.Len(t, f.Causes, min(c.lost, 1)+min(c.twice, 1))
			for _, cause := range f.Causes {
				want := map[string]int{none: -1, first: 0, last: len(cause.UsualCauses) - 1}[c.want]
				require.Equal(t, want, slices.Index(cause.UsualCauses, pagedByOffset), cause.ID)
			}
		})
	}
}

func TestNoAdviceNamesAKeyThatTheFileLacks(t *testing.T) {
	const namesKey = `command order|lower orders|\b(in|[Ll]et) expect\b`
	for _, d := range defects {
		if d.id == unlisted { // only expect shows it
			continue
		}
		for _, text := range append(slices.Clone(d.symptom.usual), d.symptom.advice, remindedDespiteCancellation.advice) {
			require.NotRegexp(t, namesKey, forFile(Settings{}, text), d.id)
			require.Equal(t, text, forFile(Settings{Order: true, Expect: true}, text), d.id)
		}
	}
	f := Judge(tell(1, Settings{Processes: true}, func(s *story) {
		s.Witness = ""
		if s.confirmAll(3); !s.broken() {
			s.confirm(3)
		}
	}))
	require.Equal(t, string(lostWithoutFault), f.Causes[0].ID)
	require.NotRegexp(t, namesKey, f.Advice)
}

// Those who sign up during a newsletter shift its pages, and are on its list themselves.
func TestPagingIsACauseOfAFloodsExtraEmailToACustomer(t *testing.T) {
	for subject, isPaged := range map[string]bool{"News": true, "": false} {
		f := Judge(tell(1, Settings{Processes: true}, func(s *story) {
			s.orders()
			s.confirmAll()
			if !s.broken() {
				return
			}
			s.Flood = &record.Flood{From: s.pass(1), FreeCPU: 1}
			s.each(func(n int) { s.send(customer(n), "News", "Hello") })
			if subject == "" {
				s.confirm(2)
			} else {
				s.send(customer(2), subject, "Hello")
			}
		}))
		require.Len(t, f.Causes, 1)
		require.Equal(t, isPaged, slices.Contains(f.Causes[0].UsualCauses, pagedByOffset), subject)
	}
}

// Each email is rejected once, so nothing proves that the failure of the other email has caused the duplicate.
func TestADuplicateAfterAnotherFailureShowsItAndItsCause(t *testing.T) {
	reject := func(s *story, n int) {
		a := s.confirm(n)
		a.Stored, a.Code, a.Reply, a.Fault = false, 451, "451", "451"
	}
	for name, between := range map[string][]int{"one job": {4, 5}, "a retry that is queued twice": nil} {
		f := Judge(tell(1, Settings{Processes: true}, func(s *story) {
			s.orders()
			if !s.broken() {
				s.confirmAll()
				return
			}
			reject(s, 3)
			s.confirm(3)
			for _, n := range between {
				reject(s, n)
			}
			s.confirmAll()
		}))
		require.Len(t, f.Causes, 1, name)
		cause := f.Causes[0]
		require.Equal(t, string(repeated), cause.ID, name)
		if between == nil {
			require.NotContains(t, cause.UsualCauses, sharedFailure)
			continue
		}
		require.Equal(t, sharedFailure, cause.UsualCauses[0])
		require.Contains(t, fmt.Sprint(cause.Emails[0].Moments), customer(4)+`: not stored, reply "451"`)
	}
}

func TestOnlyALostReplyOfAStepHasItsOwnWriteAsACause(t *testing.T) {
	for _, fault := range []string{faults.StepReplyLost, faults.StepFails, faults.KilledAfterStep} {
		f := Judge(tell(1, Settings{Processes: true}, instead(func(s *story) {
			claim := faults.Step{Process: "worker", Service: application.Postgres, Name: "INSERT claims"}
			s.Fault = fault
			s.Breaks = &record.Breaks{Steps: []faults.Step{claim}, Cases: []faults.Case{{Label: claim.Label(), Sends: true, Customers: []string{customer(3)}}}}
		})))
		require.Equal(t, string(jobLost), f.Causes[0].ID, fault)
		require.Equal(t, fault == faults.StepReplyLost, slices.Contains(f.Causes[0].UsualCauses, ownWrite), fault)
	}
}

func TestALimitForOneEmailIsTheFirstCauseBehindASlowBacklog(t *testing.T) {
	for name, plot := range map[string]func(*story){
		"another worker takes the batch": func(s *story) { s.by("worker-2", "smtp", 3); s.by("worker", "smtp", 4) },
		"the consumer gets it again":     func(s *story) { s.by("worker", "smtp", 4); s.by("worker", "smtp", 3) },
		"the job is given up":            func(*story) {},
	} {
		for _, fault := range []string{faults.SlowBacklog, "overlap"} {
			f := Judge(tell(1, Settings{}, withWorker("smtp", func(s *story) {
				s.Fault = fault
				s.by("worker", "smtp", 3).Fault = "stored:delay"
				plot(s)
			})))
			require.Len(t, f.Causes, 1, name)
			require.Equal(t, fault == faults.SlowBacklog, f.Causes[0].UsualCauses[0] == limitOfBatch, name)
		}
	}
}
