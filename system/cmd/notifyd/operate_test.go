package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/providers"
	"mailproof/fakes/smtp"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/ops/trace"
)

func TestCommandsHandleSMSAndRequests(t *testing.T) {
	t.Parallel()
	const dead, lost = "+4915112345601", "+4915112345602"
	p := newPlace(t, smtp.Options{Rules: []smtp.Rule{
		smtp.On(smtp.StageRcpt, smtp.Reply).Code(550).To("urgent@*").First(1).Rule(),
		smtp.On(smtp.StageRcpt, smtp.Reply).Code(550).To("pdf@*").First(1).Rule(),
	}})
	p.withTemplate("reset")
	twilio := p.withTwilio(
		providers.On(providers.StageRequest, providers.Reply).Code(400).To(dead),
		providers.On(providers.StageStored, providers.Drop).To(lost).First(1))
	p.env["NOTIFYD_RECONCILER"] = "off"
	n := p.start(nil)
	n.answers("POST", "", resetRequest("urgent", "urgent", true), 201, "")
	n.answers("POST", "", resetRequest("pdf", "attachments", []any{map[string]string{"filename": "invoice.pdf", "content": "JVBERi0="}}), 201, "")
	n.answers("POST", "", resetRequest("text", "channel", "sms", "to", dead, "urgent", true), 201, "")
	n.answers("POST", "", resetRequest("lost", "channel", "sms", "to", lost), 201, "")
	lanes := map[string]string{"urgent": "request:urgent", "transactional": "request:pdf", "urgent-sms": "request:text"}
	for _, key := range lanes {
		p.awaitState(key, "DEAD")
	}
	twilio.RemoveRule(twilio.Rules()[0].ID)

	var text string
	for lane, key := range lanes {
		p.dlq(&text, "dlq", "list", "--type", lane)
		require.Contains(t, text, key)
		require.Contains(t, text, "1 dead email\n")
		require.NotContains(t, text, dead, "numbers are masked")
		var report dlq.Report
		p.dlq(&report, "dlq", "replay", "--type", lane, "--actor", "anna")
		require.Equal(t, 1, report.Replayed)
		p.awaitState(key, "SENT")
		p.dlq(&text, "send-again", key, "--note", "--actor", "anna", "--why", "asked for")
		p.awaitState(key+":resend:1", "SENT")

		var story trace.Report
		p.dlq(&story, "trace", "--json", strings.TrimPrefix(key, "request:"))
		require.Len(t, story.Mails, 2)
		require.Contains(t, story.Findings, key+":resend:1 was sent again on purpose by anna: asked for")
	}
	const note = "We are sending this message again."
	mails, texts := p.received(), twilio.SMS()
	require.NotContains(t, mails["request:pdf"], note)
	require.Contains(t, mails["request:pdf:resend:1"], note)
	require.Contains(t, mails["request:pdf:resend:1"], "invoice.pdf")
	require.Len(t, texts, 3)
	require.Contains(t, fmt.Sprint(texts), note)

	p.awaitState("request:lost", "UNKNOWN")
	p.dlq(&text, "unknown", "list")
	require.Contains(t, text, "request:lost")
	p.dlq(&text, "unknown", "reconcile", "--key", "request:lost")
	require.JSONEq(t, `{"found":1}`, text)
	p.awaitEmpty(0)
}
