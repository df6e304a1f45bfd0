package judge

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/facts"
	"mailproof/apptest/record"
)

// inOutage has three attempts in seven minutes for the third email, a delay of real time apart. Then plot goes on.
func inOutage(delay time.Duration, plot func(*story)) func(*story) {
	return instead(func(s *story) {
		o := &record.Outage{Length: 4 * time.Hour, Attempts: 3, First: s.pass(1), MaxDelay: delay}
		s.step(7 * time.Minute)
		o.Last, s.Fault, s.LongOutage = s.pass(1), facts.LongOutage, o
		s.nextDay()
		plot(s)
	})
}

func followsClock(s *story) { s.LongOutage.FollowsClock = true }

func TestALossInALongOutageFailsOnlyIfTheRetriesHaveEnded(t *testing.T) {
	plots{
		"its retries follow the clock":  {"fail lost=1", inOutage(time.Minute, followsClock)},
		"it is a cron job":              {"fail lost=1", inOutage(time.Minute, func(s *story) { s.NoTimers = true })},
		"its quick retries have ended":  {"fail lost=1", inOutage(time.Second, func(s *story) { s.pass(time.Minute) })},
		"it may sleep":                  {"undecided late=1", inOutage(time.Minute, func(s *story) { s.pass(time.Minute) })},
		"pending counts it":             {"undecided late=1", inOutage(time.Minute, func(s *story) { followsClock(s); s.Pending = new(1) })},
		"a program ignores the clock":   {"undecided late=1", inOutage(time.Minute, func(s *story) { followsClock(s); s.Followers["app"] = false })},
		"it arrives":                    {"pass", inOutage(time.Minute, func(s *story) { followsClock(s); s.confirm(3) })},
		"it arrives twice":              {"fail avoidable=1", inOutage(time.Minute, func(s *story) { followsClock(s); s.confirm(3); s.confirm(3) })},
		"it arrives, maybe after sleep": {"skipped", inOutage(time.Minute, func(s *story) { s.confirm(3) })},
	}.judge(t, Settings{Outage: 4 * time.Hour})
}

func TestWithoutOutageALossIsANote(t *testing.T) {
	l, r := tell(1, Settings{}, inOutage(time.Minute, followsClock))
	result := Conclude(l, []Record{r})
	require.EqualValues(t, "pass", result.Verdict)
	require.Contains(t, result.Summary, "gives up after at most 3 attempts in at most 7 min")
	require.Equal(t, [2]int{customers - 1, customers}, [2]int{result.Faults[0].Arrived, result.Faults[0].Expected})
}

func TestAnUntestedOutageCountsOnlyIfTheFileAsksForIt(t *testing.T) {
	for outage, notApplicable := range map[time.Duration]bool{0: true, time.Hour: false} {
		l, r := tell(1, Settings{Outage: outage}, inOutage(time.Minute, func(s *story) { s.confirm(3) }))
		require.Equal(t, notApplicable, Judge(l, r).NotApplicable)
	}
}

// behindDead rejects the fourth to the seventh customer, so far apart. The eighth has no email before plot.
func behindDead(apart time.Duration, plot func(*story)) func(*story) {
	return func(s *story) {
		s.orders()
		if s.confirmAll(4, 5, 6, 7, 8); s.broken() {
			s.Dead = &record.DeadAddresses{Count: 4, Good: customer(8)}
			for n := 4; n < 8; n++ {
				s.pass(apart)
				s.Excused = append(s.Excused, customer(n))
				s.rejectForGood(n)
			}
			plot(s)
		}
	}
}

func (s *story) rejectForGood(n int) {
	a := s.confirm(n)
	a.Stored, a.Code, a.Fault = false, 550, "550"
}

func TestAnEmailBehindDeadAddressesFailsOnlyIfTheSenderIsStuck(t *testing.T) {
	circles := func(s *story) { s.rejectForGood(4); s.rejectForGood(4); s.rejectForGood(4) }
	plots{
		"it repeats the dead ones": {"fail lost=1", behindDead(0, circles)},
		"a cron job skips it":      {"fail lost=1", behindDead(0, func(s *story) { s.NoTimers = true; s.nextDay() })},
		"a breaker may be open":    {"undecided late=1", behindDead(0, func(s *story) { s.nextDay() })},
		"it comes after within":    {"pass", behindDead(0, func(s *story) { s.pass(2 * time.Minute); s.confirm(8) })},
	}.judge(t, Settings{WithinWritten: true})
}

func TestTheResultNamesTheNumberOfDeadAddresses(t *testing.T) {
	for want, plot := range map[string]func(*story){
		"4 dead addresses in a row were tried": behindDead(0, func(s *story) { s.confirm(8) }),
		"still working through them":           behindDead(time.Minute, func(*story) {}),
	} {
		require.Contains(t, fmt.Sprint(Judge(tell(1, Settings{}, plot)).Notes), want)
	}
}
