package metrics_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"mailproof/system/delivery/alerts"
)

// series has a value for each minute, in promtool's notation: "0x9" is ten zeros, "0+5x9" rises by five, and "_x9" is
// nine minutes without a value.
type series map[string]string

// ruleCase says at which minutes a rule fires, and at which it does not.
type ruleCase struct {
	name         string
	input        series
	fires, quiet []int
}

// gaugeCases keep a gauge at a good value for ten minutes, and then at a bad one.
func gaugeCases(good, bad, forMinutes int, gauges ...string) (cases []ruleCase) {
	for _, gauge := range gauges {
		input := series{gauge: fmt.Sprintf("%dx9 %dx30", good, bad)}
		cases = append(cases, ruleCase{gauge, input, []int{10 + forMinutes}, []int{9 + forMinutes}})
	}
	return cases
}

// counterCases let a counter reach n, which is just enough, within a window of so many minutes.
func counterCases(counter string, n, window int) []ruleCase {
	const start = "process_start_time_seconds"
	const at = 70 // longer than any window
	startsThen := fmt.Sprintf("%dx70", at*60-10)
	counts := fmt.Sprintf("%dx70", n)
	during := []int{at, at + window - 2}
	around := []int{at - 1, at + window + 1}
	return []ruleCase{
		{"while it runs", series{counter: "0x69 " + counts, start: "0x140"}, during, around},
		{"before its first scrape", series{counter: "_x70 " + counts, start: "_x70 " + startsThen}, during, around},
		{"as many again at a restart", series{counter: fmt.Sprintf("%dx140", n), start: "0x69 " + startsThen}, during, around},
		{"just before a restart", series{counter: fmt.Sprintf("0x68 %d 0x70", n), start: "0x69 " + startsThen}, []int{at}, nil},
		{"too few at its start", series{counter: fmt.Sprintf("%dx9", n-1), start: "0x9"}, nil, []int{0, 3}},
		{"a failed scrape", series{counter: fmt.Sprintf("%dx69 stale %s", n, counts), start: "0x69 stale 0x70"}, nil, []int{at + 1, at + window}},
	}
}

func alertCases(kind string) []ruleCase {
	return counterCases(fmt.Sprintf("notifyd_alerts_total{kind=%q}", kind), 1, 15)
}

// shareCases send 10,000 marketing emails a minute, of which so many are reported.
func shareCases(event string, few, many int) []ruleCase {
	reported := func(n int) series {
		reports := fmt.Sprintf(`notifyd_provider_reports_total{lane="marketing",event=%q}`, event)
		return series{reports: fmt.Sprintf("0+%dx10", n), `notifyd_sends_total{lane="marketing",outcome="accepted"}`: "0+10000x10"}
	}
	return []ruleCase{{"few", reported(few), nil, []int{10}}, {"many", reported(many), []int{10}, nil}}
}

// refusedBeside refuses ten unsubscribes a minute.
func refusedBeside(stored string) series {
	return series{`notifyd_unsubscribes_total{result="refused"}`: "0+10x10", `notifyd_unsubscribes_total{result="stored"}`: stored}
}

func partition(lag, committed string) series {
	return series{
		`notifyd_kafka_lag_events{partition="0"}`: lag, `notifyd_kafka_committed_offset{partition="0"}`: committed,
		`notifyd_kafka_lag_events{partition="1"}`: "5x20", `notifyd_kafka_committed_offset{partition="1"}`: "0+9x20",
	}
}

func claimsOfUpTo30s(lease string) series {
	return series{
		`notifyd_claim_seconds_bucket{le="30"}`: "0+9x70", `notifyd_claim_seconds_bucket{le="+Inf"}`: "0+9x70",
		`notifyd_limit_seconds{limit="lease"}`: lease,
	}
}

const (
	withoutOutcome = "booking_tickets_without_outcome"
	monolithd      = `notifyd_limit_seconds{job="monolithd"}`
)

func longestWait(lane string) string {
	return fmt.Sprintf("notifyd_longest_wait_seconds{lane=%q}", lane)
}

var ruleCases = map[string][]ruleCase{
	"LaneLate": slices.Concat(
		gaugeCases(59, 60, 0, longestWait("urgent"), longestWait("urgent-sms")),
		gaugeCases(119, 120, 0, longestWait("ticket")),
		gaugeCases(299, 300, 0, longestWait("transactional"), longestWait("sms")),
		[]ruleCase{{"it ends with the wait", series{longestWait("ticket"): "0+60x5 0x5"}, []int{2, 5}, []int{1, 6}}},
	),
	"ServiceNotReady": {
		{"one of two instances", series{`notifyd_not_ready{instance="1"}`: "0x9", `notifyd_not_ready{instance="2"}`: "0x2 1x2 0x3"}, []int{3, 5}, []int{2, 6}},
	},

	"OutboxIsBehind":       gaugeCases(60, 61, 1, "outbox_oldest_unpublished_seconds", "notifyd_outbox_oldest_unpublished_seconds"),
	"OutboxEventDead":      gaugeCases(0, 1, 0, "outbox_dead", "notifyd_outbox_dead"),
	"NoRelayLeads":         gaugeCases(1, 0, 1, "outbox_relay_leading"),
	"BridgeIsBehind":       gaugeCases(1000, 1001, 5, "notifyd_kafka_lag_events"),
	"LaneHasNoConsumers":   gaugeCases(1, 0, 1, "notifyd_queue_consumers"),
	"LanePaused":           gaugeCases(0, 1, 2, "notifyd_lane_paused"),
	"BackupProviderInUse":  gaugeCases(0, 1, 5, `notifyd_provider_in_use{provider="backup"}`),
	"BackupProviderFailed": gaugeCases(1, 0, 20, "notifyd_backup_healthy"),
	"MailServerSlow":       gaugeCases(31, 32, 2, "notifyd_slow_sends"),
	"MailUnknown":          gaugeCases(3600, 3601, 0, "notifyd_oldest_unknown_seconds"),
	"LogReaderFailing":     gaugeCases(0, 1, 0, "notifyd_log_reader_failing"),
	"ConsumerStuck":        gaugeCases(60, 61, 0, "notifyd_bridge_batch_seconds", "booking_mail_events_batch_seconds"),

	"EventsDeleted":   alertCases("events-deleted"),
	"MailOutage":      alertCases("mail-outage"),
	"InstanceCutOff":  alertCases("instance-cut-off"),
	"ProviderForced":  alertCases("provider-forced"),
	"ProviderLimit":   alertCases("provider-limit"),
	"RelayRejectsAll": alertCases("relay-rejects-all"),
	"CampaignFailing": alertCases("campaign-failing"),
	"MailDead":        alertCases("mail-dead"),
	"MailExpired":     alertCases("mail-expired"),
	"EventParked":     alertCases("event-parked"),
	"MessagePutAside": alertCases("message-failed"),
	"QueueConflict":   alertCases("queue-conflict"),
	"SMSCapReached":   alertCases("sms-cap"),

	"EmailsFailingPermanently": counterCases(`notifyd_dead_letters_total{cause="dead"}`, 51, 5),
	"TicketMailReturned":       counterCases(`notifyd_provider_reports_total{lane="ticket",event="bounced"}`, 1, 15),
	"MessagesReturned":         counterCases(`notifyd_provider_reports_total{lane="sms",event="failed"}`, 1, 15),
	"ReportsNotRecorded":       counterCases(`notifyd_webhooks_total{result="refused"}`, 1, 60),
	"UnsubscribesFailed":       counterCases(`notifyd_unsubscribes_total{result="failed"}`, 1, 60),
	"StaleEvents":              counterCases(`notifyd_bridge_events_total{result="stale"}`, 11, 5),
	"ManyDuplicateEvents":      counterCases(`notifyd_bridge_events_total{result="duplicate"}`, 1001, 5),
	"SweeperRescues":           counterCases("notifyd_sweeper_rescues_total", 11, 15),
	"MarketingMailsReturned":   shareCases("bounced", 399, 401),
	"MarketingComplaints":      shareCases("complained", 7, 9),

	"UnsubscribesRefused": append(counterCases(`notifyd_unsubscribes_total{result="refused"}`, 5, 60),
		ruleCase{"a small share", refusedBeside("0+50x10"), nil, []int{10}},
		ruleCase{"a large share", refusedBeside("0+30x10"), []int{10}, nil},
	),
	"Panicked": append(counterCases("notifyd_panics_total", 1, 15), ruleCase{
		"a task's first panic", series{"notifyd_panics_total": "_x30 1x20", "process_start_time_seconds": "0x50"}, []int{30}, []int{46},
	}),
	"PartitionStalled": {
		{"one event waits", partition("0x9 1x6 0x3", "7x16 8x3"), []int{15}, []int{9, 14, 17}},
		{"it has no commit", partition("1x20", "-1x20"), []int{6}, nil},
		{"it is read slowly", partition("9x20", "1x3 2x3 3x3 4x3"), nil, []int{7, 11, 15}},
	},
	"TicketsWithoutOutcome": {
		{"the first one", series{withoutOutcome: "0x29 1x30"}, []int{30, 43}, []int{0, 29, 46}},
		{"a further one", series{withoutOutcome: "3x29 4x30"}, []int{30}, []int{29, 46}},
		{"one at the first scrape", series{withoutOutcome: "_x30 1x30"}, []int{30, 43}, []int{29, 46}},
		{"one after a long stop", series{withoutOutcome: "0x9 stale _x59 1x30"}, []int{70, 83}, []int{69, 86}},
		{"a further one after some were repaired", series{withoutOutcome: "9x29 1x2 2x9"}, []int{33}, []int{30, 32}},
		{"they are repaired", series{withoutOutcome: "0x29 2x2 0x9"}, []int{32}, []int{33}},
		{"a restart", series{withoutOutcome: "3x29 stale _ 3x30"}, nil, []int{32, 45, 46, 47}},
		{"a further instance", series{withoutOutcome + `{instance="1"}`: "3x60", withoutOutcome + `{instance="2"}`: "_x30 3x30"}, nil, []int{30, 40}},
	},
	"SamplesFailing": {
		{"all fail", series{"notifyd_sample_failures_total": "0+6x10 60x10"}, []int{6}, []int{5, 14}},
		{"a few fail at the start", series{"notifyd_sample_failures_total": "1 3x10"}, nil, []int{1, 5, 6, 7}},
	},
	"LeaseTooShort": {
		{"short", claimsOfUpTo30s("35x70"), []int{61}, []int{60}},
		{"ample", claimsOfUpTo30s("40x70"), nil, []int{61}},
	},
	"DatabasePoolExhausted": {
		{"main", series{`notifyd_db_pool_wait_seconds_total{pool="main"}`: "0+120x20"}, []int{15}, []int{10}},
		{"marketing", series{`notifyd_db_pool_wait_seconds_total{pool="marketing"}`: "0+120x20"}, nil, []int{15}},
	},
	"ServiceDown": {
		{"bookingd vanishes", series{"notifyd_limit_seconds": "1x9", "outbox_relay_leading": "1x4 stale"}, []int{6}, []int{5}},
		{"notifyd vanishes", series{"notifyd_limit_seconds": "1x4 stale", "outbox_relay_leading": "1x9"}, []int{6}, []int{5}},
		{"monolithd alone", series{monolithd: "1x9", `up{job="monolithd"}`: "1x9"}, nil, []int{0, 2, 9}},
		{"monolithd vanishes beside notifyd", series{monolithd: "1x4 stale", `notifyd_limit_seconds{job="notifyd"}`: "1x1500"}, []int{6, 1400}, []int{5, 1500}},
		{"the only sender stays away", series{monolithd: "1x4 stale"}, []int{6, 1500}, []int{5}},
		{"one of two monolithd fails", series{monolithd: "1x9", `up{job="monolithd",instance="2"}`: "1x4 0x4"}, []int{6}, []int{5}},
		{"a scrape fails", series{"notifyd_limit_seconds": "1x9", "outbox_relay_leading": "1x9", `up{job="notifyd"}`: "1x4 0x4"}, []int{6}, []int{5}},
	},
}

type object = map[string]any

func shippedRules(t *testing.T) map[string]object {
	t.Helper()
	text, err := os.ReadFile("../../../docs/operations/alerts.yml")
	require.NoError(t, err)
	var file struct{ Groups []struct{ Rules []object } }
	require.NoError(t, yaml.Unmarshal(text, &file))
	rules := map[string]object{}
	for _, group := range file.Groups {
		for _, rule := range group.Rules {
			rules[fmt.Sprint(rule["alert"])] = rule
		}
	}
	return rules
}

func TestEveryRuleHasCases(t *testing.T) {
	rules := shippedRules(t)
	for name := range rules {
		require.NotEmpty(t, ruleCases[name], name)
	}
	require.Equal(t, len(ruleCases), len(rules))
}

// ruleOfKind has the alerts whose rule reads a gauge or another counter.
var ruleOfKind = map[alerts.Kind]string{
	alerts.MailUnknown: "MailUnknown", alerts.TaskPanicked: "Panicked", alerts.EventDead: "OutboxEventDead", alerts.SMSFailed: "MessagesReturned",
	alerts.SenderRejected: "LanePaused", alerts.MailServerUnavailable: "LanePaused", alerts.LaneLate: "LaneLate", alerts.NotReady: "ServiceNotReady",
	alerts.ProviderFailover: "BackupProviderInUse", alerts.BackupFailed: "BackupProviderFailed", alerts.LogReaderFailing: "LogReaderFailing",
	alerts.UrgentWaiting: "LaneLate",
}

func TestEveryKindOfAlertHasARule(t *testing.T) {
	rules := shippedRules(t)
	for _, kind := range alerts.Kinds() {
		if name, ok := ruleOfKind[alerts.Kind(kind)]; ok {
			require.NotEmpty(t, rules[name], kind)
		} else {
			isCounted := regexp.MustCompile(`kind=~?"([a-z|-]+\|)?` + kind + `["|]`).MatchString(fmt.Sprint(rules))
			require.True(t, isCounted, kind)
		}
	}
}

// Each rule gets a file of its own, because promtool evaluates all rules of a file for each case.
func TestLongRulesFireInPromtool(t *testing.T) {
	if testing.Short() {
		t.Skip("runs promtool")
	}
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skip("promtool is not installed")
	}
	dir := t.TempDir()
	args := []string{"test", "rules"}
	for name, rule := range shippedRules(t) {
		var tests []object
		for _, c := range ruleCases[name] {
			tests = append(tests, c.forPromtool(name))
		}
		rules := writeYAML(t, dir, name, object{"groups": []object{{"name": name, "rules": []object{rule}}}})
		args = append(args, writeYAML(t, dir, name+"_test", object{"rule_files": []string{rules}, "tests": tests}))
	}
	out, err := exec.CommandContext(t.Context(), "promtool", args...).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

func (c ruleCase) forPromtool(rule string) object {
	var input, checks []object
	for name, values := range c.input {
		input = append(input, object{"series": name, "values": values})
	}
	// A failure quotes the query, and so its comment.
	query := fmt.Sprintf(`count(ALERTS{alertstate="firing"}) # %s: %s`, rule, c.name)
	for _, minute := range c.fires {
		checks = append(checks, object{"expr": query, "eval_time": fmt.Sprint(minute, "m"), "exp_samples": []object{{"labels": "{}", "value": 1}}})
	}
	for _, minute := range c.quiet {
		checks = append(checks, object{"expr": query, "eval_time": fmt.Sprint(minute, "m")})
	}
	return object{"interval": "1m", "input_series": input, "promql_expr_test": checks}
}

func writeYAML(t *testing.T, dir, name string, content object) (path string) {
	t.Helper()
	text, err := yaml.Marshal(content)
	require.NoError(t, err)
	path = filepath.Join(dir, name+".yml")
	require.NoError(t, os.WriteFile(path, text, 0o600))
	return path
}
