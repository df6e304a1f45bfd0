package readiness

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/delivery/alerts"
	"mailproof/system/platform/metrics"
)

// span is a time from the start of the process, in seconds.
type span struct{ from, to int }

// story says when each check fails, and when Postgres stores nothing.
type story struct {
	fails       map[string][]span
	hangs       string // this check fails by its timeout
	unstored    []span
	webhookDown []span
	stop        int
}

// journal notes what becomes of the alerts.
type journal struct {
	story
	began time.Time
	lines []string
	last  alerts.Alert
	// raisedAt is that of the last post without a row.
	raisedAt time.Time
}

func (j *journal) now() int { return int(time.Since(j.began).Seconds()) }

func (j *journal) during(spans []span) bool {
	for _, s := range spans {
		if s.from <= j.now() && j.now() < s.to {
			return true
		}
	}
	return false
}

func (j *journal) note(what string, a alerts.Alert) {
	j.lines = append(j.lines, fmt.Sprintf("%d %s %s", j.now(), what, a.Subject))
	j.last = a
}

func (j *journal) Raise(_ context.Context, all ...alerts.Alert) error {
	if all[0].Quiet {
		j.note("stored", all[0])
	} else {
		j.note("raised", all[0])
	}
	return nil
}

func (j *journal) PostUnstored(_ context.Context, a alerts.Alert, raisedAt time.Time) error {
	j.raisedAt = raisedAt
	if j.during(j.webhookDown) {
		j.note("not posted", a)
		return errors.New("connection refused")
	}
	j.note("posted", a)
	return nil
}

func (j *journal) share(context.Context, Failure) (string, error) {
	if j.during(j.unstored) {
		return "", errors.New("read-only")
	}
	return "1", nil
}

func (j *journal) check(name string, subject Subject, needs ...string) Check {
	return Check{Name: name, Subject: subject, Needs: needs, Ask: func(ctx context.Context) error {
		if !j.during(j.fails[name]) {
			return ctx.Err()
		}
		if name == j.hangs {
			<-ctx.Done()
		}
		return errors.New(name + " is broken")
	}}
}

func (s story) run(t *testing.T) (*journal, *Watch) {
	t.Helper()
	j := &journal{story: s}
	w := &Watch{Instance: "notifyd-1", Share: j.share, Alerts: j, Metrics: metrics.New(), Log: slog.New(slog.DiscardHandler), Checks: []Check{
		j.check("database", Postgres), j.check("publisher", RabbitMQ), j.check("bridge", Events, "database", "publisher"), j.check("lane", RabbitMQ),
	}}
	synctest.Test(t, func(t *testing.T) {
		j.began = time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), time.Duration(s.stop)*time.Second)
		defer cancel()
		w.Run(ctx)
	})
	return j, w
}

func TestWhatReachesTheWebhook(t *testing.T) {
	t.Parallel()
	type failing = map[string][]span
	always := []span{{0, 1000}}
	for name, c := range map[string]struct {
		story
		want []string
	}{
		"a slow start":           {story{fails: failing{"database": {{0, 40}}, "bridge": {{0, 59}}}, stop: 301}, nil},
		"two short failures":     {story{fails: failing{"bridge": {{0, 58}, {62, 120}}}, stop: 301}, nil},
		"a lasting failure":      {story{fails: failing{"bridge": always}, stop: 301}, []string{"65 raised events"}},
		"two checks of a server": {story{fails: failing{"publisher": always, "lane": {{30, 1000}}}, stop: 301}, []string{"65 raised RabbitMQ"}},
		"a second incident": {
			story{fails: failing{"bridge": {{0, 100}, {110, 200}}}, stop: 301}, []string{"65 raised events", "170 raised events"},
		},
		"the bridge fails with the publisher, a look earlier and for longer": {
			story{fails: failing{"publisher": {{10, 200}}, "bridge": {{5, 230}}}, stop: 301}, []string{"70 raised RabbitMQ"},
		},
		"the bridge does not recover with the publisher": {
			story{fails: failing{"publisher": {{0, 200}}, "bridge": always}, stop: 301}, []string{"65 raised RabbitMQ", "255 raised events"},
		},
		"the bridge fails beside a publisher that comes and goes": {
			story{fails: failing{"publisher": {{0, 40}, {45, 85}, {90, 130}}, "bridge": always}, stop: 131}, []string{"65 raised events"},
		},
		"Postgres stores nothing": {story{fails: failing{"database": always}, unstored: always, stop: 301}, []string{"65 posted Postgres"}},
		"Postgres is repaired": {
			story{fails: failing{"database": {{0, 200}}}, unstored: []span{{0, 200}}, stop: 301}, []string{"65 posted Postgres", "200 stored Postgres"},
		},
		"Postgres is away for a moment": {
			story{fails: failing{"bridge": always}, unstored: []span{{60, 80}, {100, 120}}, stop: 301}, []string{"65 posted events", "80 stored events"},
		},
		"the webhook is repaired before Postgres": {
			story{fails: failing{"database": always}, unstored: always, webhookDown: []span{{0, 75}}, stop: 301},
			[]string{"65 not posted Postgres", "70 not posted Postgres", "80 posted Postgres"},
		},
		"Postgres is repaired before the webhook": {
			story{fails: failing{"database": {{0, 75}}}, unstored: []span{{0, 75}}, webhookDown: always, stop: 301},
			[]string{"65 not posted Postgres", "70 not posted Postgres", "75 raised Postgres"},
		},
		"a check that hangs fails alone": {story{fails: failing{"database": always}, hangs: "database", stop: 301}, []string{"72 raised Postgres"}},
		"it stops during the last look":  {story{fails: failing{"database": always}, hangs: "database", stop: 71}, nil},
	} {
		j, _ := c.run(t)
		require.Equal(t, c.want, j.lines, name)
	}
}

type stall struct {
	error
	since time.Time
}

func (s stall) Since() time.Time { return s.since }

func TestStallsOfOnePartitionAfterTheOtherDoNotAddUp(t *testing.T) {
	t.Parallel()
	began, failing := time.Now(), streaks{}
	at := func(second int) time.Time { return began.Add(time.Duration(second) * time.Second) }
	look := func(now, since int) []Failure {
		return failing.note(at(now), "notifyd-1", []Check{{Name: "progress", Subject: Events}}, []error{stall{errors.New("stalled"), at(since)}})
	}
	require.Empty(t, look(30, 0))
	require.Empty(t, look(95, 50))
	require.Len(t, look(110, 50), 1)
}

func TestTheAlertAndTheGaugeSayWhatFails(t *testing.T) {
	t.Parallel()
	broken := []span{{0, 100}}
	fails := map[string][]span{"publisher": broken, "lane": broken}
	j, w := story{fails: fails, stop: 81}.run(t)
	require.Equal(t, alerts.NotReady, j.last.Kind)
	require.Regexp(t, `notifyd-1 .*publisher, lane.*publisher is broken`, j.last.Detail)
	require.Equal(t, map[string]float64{"Postgres": 0, "RabbitMQ": 1, "events": 0}, gauge(t, w))

	_, w = story{fails: fails, stop: 101}.run(t)
	require.Empty(t, w.failures)
	require.Equal(t, map[string]float64{"Postgres": 0, "RabbitMQ": 0, "events": 0}, gauge(t, w))
}

func gauge(t *testing.T, w *Watch) map[string]float64 {
	t.Helper()
	families, err := w.Metrics.Registry.Gather()
	require.NoError(t, err)
	values := map[string]float64{}
	for _, family := range families {
		if family.GetName() != "notifyd_not_ready" {
			continue
		}
		for _, m := range family.GetMetric() {
			values[m.GetLabel()[0].GetValue()] = m.GetGauge().GetValue()
		}
	}
	return values
}

func TestALatePostSaysWhenItsAlertWasRaised(t *testing.T) {
	t.Parallel()
	always := []span{{0, 1000}}
	j, _ := story{fails: map[string][]span{"database": always}, unstored: always, webhookDown: []span{{0, 200}}, stop: 301}.run(t)
	require.Contains(t, j.lines, "220 posted Postgres")
	require.Equal(t, 65*time.Second, j.raisedAt.Sub(j.began))
}
