package main

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
)

// It runs alone, because the alarm is for every publisher. The cancellation comes after the emails fell due, so only the
// hold of the alarm keeps them back.
func TestAStartDuringAnAlarmReleasesNoRequestBeforeItsCancellation(t *testing.T) {
	p := newPlace(t, smtp.Options{})
	p.withTemplate("reset")
	n := p.start(nil)
	for _, key := range []string{"cancelled", "wanted"} {
		n.answers("POST", "", resetRequest(key, "booking_id", key, "send_after", time.Now().Add(time.Hour)), http.StatusCreated, key)
	}
	n.kill()
	p.exec(`UPDATE notifications SET send_after = now(), next_attempt_at = now()`)

	rabbit := servers.Stack(t).RabbitMQ()
	alarm := func(on bool) {
		require.NoError(t, rabbit.Alarm(context.WithoutCancel(t.Context()), rabbit.Nodes()[0], on))
	}
	t.Cleanup(func() { alarm(false) })
	alarm(true)
	n = p.start(nil)
	p.eventually("the publisher is blocked", func() (bool, string) { return strings.Contains(n.text(), `"state":"blocked"`), n.text() })
	n.answers("POST", "", resetRequest("at-once", "booking_id", "cancelled"), http.StatusCreated, "at-once")
	p.produce(p.cancelled("cancelled"))
	p.awaitState("request:cancelled", "CANCELLED")
	p.awaitState("request:at-once", "CANCELLED")

	alarm(false)
	p.awaitState("request:wanted", "SENT")
	require.EqualValues(t, 1, n.await("scheduled emails are due")["count"])
}
