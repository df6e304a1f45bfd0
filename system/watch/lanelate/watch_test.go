package lanelate

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery/alerts"
	"mailproof/system/platform/metrics"
)

// fails stands for a look that fails.
const fails = -1

// watched is what a watch has done.
type watched struct {
	alerts  []string // kind and subject
	gaps    []time.Duration
	metrics *metrics.Set
}

// watch takes one look for each of the waits of a lane, which are in seconds.
func watch(t *testing.T, lane contract.MailType, seconds ...int) watched {
	t.Helper()
	got := watched{metrics: metrics.New()}
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Duration(len(seconds))*every+time.Second)
		defer cancel()
		Watch{
			LongestWaits: func(context.Context) (Waits, error) {
				wait := seconds[0]
				seconds = seconds[1:]
				if wait == fails {
					return nil, errors.New("statement timeout")
				}
				return Waits{lane: time.Duration(wait) * time.Second}, nil
			},
			Incident: func(_ context.Context, _, _ string, gap time.Duration) (string, error) {
				got.gaps = append(got.gaps, gap)
				return "1", nil
			},
			Raise: func(_ context.Context, all ...alerts.Alert) error {
				got.alerts = append(got.alerts, string(all[0].Kind)+" "+all[0].Subject)
				return nil
			},
			Metrics: got.metrics, Log: slog.New(slog.DiscardHandler),
		}.Run(ctx)
	})
	return got
}

// gauge returns the longest wait of each lane.
func (w watched) gauge(t *testing.T) map[string]float64 {
	t.Helper()
	families, err := w.metrics.Registry.Gather()
	require.NoError(t, err)
	values := map[string]float64{}
	for _, family := range families {
		if family.GetName() != "notifyd_longest_wait_seconds" {
			continue
		}
		for _, m := range family.GetMetric() {
			values[m.GetLabel()[0].GetValue()] = m.GetGauge().GetValue()
		}
	}
	return values
}

func TestEachLaneHasItsLimitAndItsAlert(t *testing.T) {
	t.Parallel()
	for lane, c := range map[contract.MailType]struct {
		limit, gap int
		alert      string
	}{
		contract.Urgent:             {60, 600, "urgent-waiting urgent"},
		contract.UrgentTextMessage:  {60, 60, "lane-late urgent-sms"},
		contract.TicketConfirmation: {120, 120, "lane-late ticket"},
		contract.Transactional:      {300, 300, "lane-late transactional"},
		contract.TextMessage:        {300, 300, "lane-late sms"},
	} {
		require.Empty(t, watch(t, lane, c.limit-6, c.limit-1, 0).alerts, lane)
		late := watch(t, lane, c.limit-5, c.limit)
		require.Equal(t, []string{c.alert}, late.alerts)
		require.Equal(t, []time.Duration{time.Duration(c.gap) * time.Second}, late.gaps, lane)
	}
	require.Empty(t, watch(t, contract.Marketing, 3600, 3605).alerts)
}

func TestAnOldMessageThatIsDueForAMomentRaisesNothing(t *testing.T) {
	t.Parallel()
	require.Empty(t, watch(t, contract.TicketConfirmation, 600, 0, 600, 0).alerts)
}

func TestAFailedLookIsNotZero(t *testing.T) {
	t.Parallel()
	require.Empty(t, watch(t, contract.TicketConfirmation, 130, fails).gauge(t))

	got := watch(t, contract.TicketConfirmation, 130, fails, 140)
	require.Len(t, got.alerts, 1)
	require.Equal(t, map[string]float64{"ticket": 140, "transactional": 0, "urgent": 0, "sms": 0, "urgent-sms": 0}, got.gauge(t))
}

func TestTheShippedRuleHasTheSameLimits(t *testing.T) {
	t.Parallel()
	rules, err := os.ReadFile("../../../docs/operations/alerts.yml")
	require.NoError(t, err)
	inRule := map[string]string{}
	for _, m := range regexp.MustCompile(`notifyd_longest_wait_seconds\{lane=~?"(.*?)"\}\) >= (\d+)`).FindAllStringSubmatch(string(rules), -1) {
		for lane := range strings.SplitSeq(m[1], "|") {
			inRule[lane] = m[2]
		}
	}
	for _, lane := range Lanes() {
		require.Equal(t, strconv.Itoa(int(lane.Limit.Seconds())), inRule[lane.Type.Lane()], lane.Type)
	}
}
