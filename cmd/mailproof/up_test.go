//go:build linux

package main

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/infra"
	"mailproof/internal/testwait"
)

// The commands that "up --monolith" prints work as they are.
func TestUpMonolithTakesOrders(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "up")
	c := startCommand(t, "up", "--monolith", "--out", dir)
	next := func(start string) string {
		c.sees(t, start)
		printed := strings.Split(strings.TrimSpace(c.said.String()), "\n")
		return printed[len(printed)-1]
	}
	environment := next("  . ")
	run := func(start string) (answer string) {
		line := environment + "\n" + next(start)
		out, err := exec.CommandContext(t.Context(), "sh", "-c", line).CombinedOutput()
		require.NoError(t, err, "%s\n%s", line, out)
		return string(out)
	}
	require.Contains(t, run("  curl "), `"email":"pending"`)
	require.Contains(t, run("  curl "), `"status":"PLACED"`)
	require.Contains(t, run("  curl "), `"status":"CANCELLED"`)
	require.Contains(t, run("  monolithd "), "cancellation of generation 1 received")
	require.Contains(t, run("  monolithd "), "0 dead emails")
	bounce := environment + `
curl -sd '{"id":"o2","recipient":"ann+fault-lifecycle-bounce@example.test","event":"Final"}' $MONOLITHD/orders`
	testwait.Until(t, func() bool {
		out, _ := exec.CommandContext(t.Context(), "sh", "-c", bounce).Output() // an order may be repeated
		return strings.Contains(string(out), `"email":"bounced"`)
	}, "the order shows its bounce")
	c.interrupt(t)
	require.Zero(t, c.end(t), c.said.String())
	require.NoFileExists(t, filepath.Join(dir, "env"))
	require.Empty(t, c.left(t), c.said.String())
}

// The commands that "up --backup" prints move new emails to the backup, and back again.
func TestUpWithABackupFailsOverAndReturns(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "up")
	c := startCommand(t, "up", "--monolith", "--backup", "--out", dir)
	c.sees(t, "Ctrl-C ends it")
	commands := regexp.MustCompile(`(?m)^  curl .*\$FAKE/rules`).FindAllString(c.said.String(), -1)
	require.Len(t, commands, 2, c.said.String())
	backup := regexp.MustCompile(`backup's email page is (\S+) `).FindStringSubmatch(c.said.String())[1]
	run := func(line string) string {
		out, err := exec.CommandContext(t.Context(), "sh", "-c", ". "+shellQuote(filepath.Join(dir, "env"))+"\n"+line).CombinedOutput()
		require.NoError(t, err, "%s\n%s", line, out)
		return string(out)
	}
	orders := 0
	for i, provider := range []string{backup, "$FAKE"} {
		run(commands[i])
		testwait.Until(t, func() bool {
			orders++
			run(fmt.Sprintf(`curl -sd '{"id":"o%d","recipient":"guest@example.test","event":"Final"}' $MONOLITHD/orders`, orders))
			return strings.Contains(run("sleep 0.2; curl -s "+provider+"/log"), `"event":"stored"`)
		}, "an email reaches %s", provider)
	}
	c.interrupt(t)
	require.Zero(t, c.end(t), c.said.String())
}

func TestUpSaysWhenAServiceEnds(t *testing.T) {
	var out strings.Builder
	ctx, stop := context.WithCancel(t.Context())
	record := sandbox{Out: &out}.sayEnds(ctx, "logs")
	ended := evidence.Record{Process: &evidence.Process{Name: "notifyd-1", Event: "exited", Detail: "signal: killed"}}
	record(evidence.Record{Process: &evidence.Process{Name: "notifyd-1", Event: "ready"}})
	record(ended)
	stop()
	record(ended)
	require.Equal(t, 1, strings.Count(out.String(), "has ended"))
	require.Contains(t, out.String(), "notifyd has ended (signal: killed), see logs/notifyd-1.log")
}

type topicRecorder struct {
	infra.Kafka
	created string
}

func (r *topicRecorder) CreateTopic(_ context.Context, name string, _ int) error {
	r.created += name
	return nil
}

func TestUpCreatesTheRequestEventsTopic(t *testing.T) {
	for setting, want := range map[string]string{"outcomes": "outcomes", "off": "", "": ""} {
		kafka, env := &topicRecorder{}, map[string]string{}
		require.NoError(t, sandbox{RequestEvents: setting}.createRequestEvents(t.Context(), kafka, env))
		require.Equal(t, want, kafka.created)
		require.Equal(t, want, env["NOTIFYD_REQUEST_EVENTS_TOPIC"])
	}

	t.Setenv("NOTIFYD_REQUEST_EVENTS_TOPIC", "no topic")
	cmd := upCommand()
	cmd.SilenceErrors, cmd.SilenceUsage = true, true
	cmd.SetArgs([]string{"--policy", "never"}) // so that no server starts if the topic is accepted
	require.ErrorContains(t, cmd.Execute(), `NOTIFYD_REQUEST_EVENTS_TOPIC "no topic"`)
}

func TestUpPassesTheSMSCapsOn(t *testing.T) {
	t.Setenv("NOTIFYD_SMS_DAILY_CAP", "3")
	env := map[string]string{}
	twilio, err := startSandboxTwilio(env)
	require.NoError(t, err)
	require.NoError(t, twilio.Close())
	require.Equal(t, "3", env["NOTIFYD_SMS_DAILY_CAP"])
}

func TestUpUsesTokensAndNamesIgnoredSettings(t *testing.T) {
	var out strings.Builder
	env := map[string]string{"NOTIFYD_MAIL_FROM": "a@b.test"}
	sandbox{Out: &out}.inherit([]string{"HOME=/", "NOTIFYD_MAIL_FROM=a@b.test", "NOTIFYD_HTTP_TOKEN=x", "BOOKINGD_HTTP_TOKEN=y", "NOTIFYD_SMTP_ADDR=z"}, env)
	require.Equal(t, map[string]string{"NOTIFYD_MAIL_FROM": "a@b.test", "NOTIFYD_HTTP_TOKEN": "x", "BOOKINGD_HTTP_TOKEN": "y"}, env)
	require.Contains(t, out.String(), "ignores NOTIFYD_SMTP_ADDR\n")

	sandbox{Out: &out}.inherit([]string{"NOTIFYD_MAILGUN_WEBHOOK_KEY=k", "NOTIFYD_SES_WEBHOOK_PASSWORD=p", "NOTIFYD_EMAIL_WEBHOOK_PASSWORD=e"}, env)
	require.Contains(t, out.String(), "ignores NOTIFYD_EMAIL_WEBHOOK_PASSWORD\n")
	require.Equal(t, "kp", env["NOTIFYD_MAILGUN_WEBHOOK_KEY"]+env["NOTIFYD_SES_WEBHOOK_PASSWORD"])
}
