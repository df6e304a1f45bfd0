package monolith

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func (s *shop) awaitMetrics(lines ...string) {
	s.t.Helper()
	for _, line := range lines {
		s.eventually("/metrics has "+line, func() bool {
			resp, err := http.Get(s.url + "/metrics")
			require.NoError(s.t, err)
			defer func() { _ = resp.Body.Close() }()
			text, err := io.ReadAll(resp.Body)
			require.NoError(s.t, err)
			return strings.Contains(string(text), "\n"+line)
		})
	}
}

func TestTheRulesFindTheirGauges(t *testing.T) {
	t.Parallel()
	s := newShop(t, map[string]string{"POLICY": "at-most-once"})
	for id, status := range map[string]string{"o1": "UNKNOWN", "o2": "DEAD"} {
		_, err := s.Place(t.Context(), id, details("ann"))
		require.NoError(t, err)
		s.exec(`UPDATE notifications SET status = $1 WHERE booking_id = $2`, status, id)
	}
	s.run().awaitMetrics(
		`notifyd_mails_unknown{lane="ticket"} 1`, `notifyd_oldest_unknown_seconds{lane="ticket"}`, `notifyd_mails_dead{lane="ticket"} 1`,
		`notifyd_mails_waiting{lane="ticket"} 0`, `notifyd_limit_seconds{limit="lease"} 600`, `notifyd_db_pool_wait_seconds_total{pool="main"}`,
	)
}

func TestEachPanelAboveThoseOfThePipelineHasASeries(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../../docs/operations/dashboard.json")
	require.NoError(t, err)
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	require.NoError(t, json.Unmarshal(text, &dashboard))
	s := startShop(t, map[string]string{"WEBHOOK_ADDR": "127.0.0.1:0"})
	metric := regexp.MustCompile(`\b(notifyd|process|outbox|booking)_\w+`)
	for _, panel := range dashboard.Panels {
		if strings.HasPrefix(panel.Title, "Only the pipeline") {
			return
		}
		if len(panel.Targets) > 0 {
			s.awaitMetrics(metric.FindString(panel.Targets[0].Expr))
		}
	}
}

func TestAnEmailKeepsItsLaneInTheMetrics(t *testing.T) {
	t.Parallel()
	s := startSending(t)
	s.send(reset("ann"))
	s.awaitMetrics(`notifyd_sends_total{lane="transactional",outcome="accepted"} 1`, `notifyd_mail_seconds_count{lane="transactional"} 1`,
		`notifyd_claim_seconds_count{lane="transactional"} 1`, `notifyd_sends_total{lane="ticket",outcome="accepted"} 0`)
}
