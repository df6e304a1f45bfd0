package main

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
	"mailproof/system/ops/trace"
)

// follow pastes the command that trace advises and that has the words into a shell without $USER.
func (p *place) follow(asked, words string) {
	p.t.Helper()
	var report trace.Report
	p.dlq(&report, "trace", "--json", asked)
	for _, a := range report.Advice {
		if strings.Contains(a.Command, words) {
			program := p.command("", map[string]string{"USER": ""})
			shell := exec.CommandContext(p.t.Context(), "sh", "-c", `notifyd() { "$0" "$@"; }; `+a.Command, program.Path)
			shell.Env = program.Env
			out, err := shell.CombinedOutput()
			require.NoError(p.t, err, "%s: %s", a.Command, out)
			return
		}
	}
	require.Fail(p.t, "not advised", "%s for %s, but %v", words, asked, report.Advice)
}

func TestTheAdviceOfTraceWorks(t *testing.T) {
	t.Parallel()
	p := newPlace(t, smtp.Options{HTTPAddr: "127.0.0.1:0", Rules: []smtp.Rule{
		smtp.On(smtp.StageDot, smtp.Reply).Code(554).To("dead*@*").Rule(),
		smtp.On(smtp.StageStored, smtp.Drop).To("lost*@*").Rule(),
	}})
	p.env["NOTIFYD_TICKET_POLICY"] = "at-most-once"
	p.env["NOTIFYD_PROVIDER_LOG_URL"] = p.mail.URL() + "/log"
	p.env["NOTIFYD_RECONCILER"] = "off"
	p.start(nil)
	for _, c := range [][2]string{
		{"dead1", "DEAD"}, {"dead2", "DEAD"}, {"lost1", "UNKNOWN"}, {"lost2", "UNKNOWN"}, {"lost3", "UNKNOWN"}, {"fine", "SENT"},
	} {
		p.produce(p.confirmed(c[0]))
		p.awaitState("ticket:"+c[0], c[1])
	}
	p.mail.ClearRules()

	p.follow("Dead1@example.test", "dlq replay")
	p.awaitState("ticket:dead1", "SENT")
	p.follow("dead2", "dlq discard")
	p.follow("ticket:lost1", "unknown reconcile")
	p.awaitState("ticket:lost1", "SENT")
	p.follow("lost2", "unknown sent")
	p.awaitState("ticket:lost2", "SENT")
	p.follow("lost3", "send-again")
	p.awaitState("ticket:lost3:resend:1", "SENT")
	_, err := p.pool.Exec(t.Context(), `UPDATE notifications SET status = 'EXPIRED', sent_at = NULL WHERE booking_id = 'fine'`)
	require.NoError(t, err)
	p.follow("fine", "send-again")
	p.awaitState("ticket:fine:resend:1", "SENT")
	p.follow("ticket:absent", "parked list")

	for _, booking := range []string{"dead1", "dead2", "lost1", "lost2", "lost3", "fine"} {
		var report trace.Report
		p.dlq(&report, "trace", "--json", booking)
		require.Empty(t, report.Advice, booking)
	}
}
