//go:build linux

package main

import (
	"fmt"
	"path/filepath"
	"strings"

	"mailproof/harness/infra"
	"mailproof/harness/targets"
)

// What "up" prints when the system runs. The indented lines must work when they are pasted as one
// block: each waits for what the next one needs, and each rule hits one attempt to an address of its own.

// awaitEmail is a script beside the environment file, which has only exports because programs read it too. It takes
// the name of the mail service.
const awaitEmail = `#!/bin/sh
# Waits, for about a minute at most, until the email of a booking or order has an outcome.
for _ in $(seq 120); do
  %s trace "$1" 2>/dev/null | grep -qE '^[^ ]+ +(SENT|UNKNOWN|DEAD|CANCELLED|EXPIRED) ' && exit
  sleep 0.5
done
echo "the email of $1 has no outcome yet" >&2
exit 1
`

const awaitEmailName = "await_email"

const failoverInstructions = `
The backup's email page is %s and stays empty until the primary fails.
  curl -sd '[{"action":{"kind":"drop","stage":"mail"}}]' $FAKE/rules     # the primary fails: new emails reach the backup
  curl -sX DELETE $FAKE/rules                                            # within 30 s they reach the primary again
`

func (cfg sandbox) explainPipeline(p *targets.Pipeline, stack infra.Stack, smsPage, dir, env string) {
	// A rejected recipient would be suppressed, so the provider rejects the content.
	rejection := `{"kind":"reply","stage":"dot","code":554}`
	if cfg.Resend {
		rejection = `{"kind":"reply","stage":"request","code":422}`
	}
	_, _ = fmt.Fprintf(cfg.Out, `
bookingd   http://%s      log %s
notifyd    http://%s      log %s
support    http://%s/support/
webhooks   http://%s/webhooks/
email page %s
SMS page   %s/
Kafka      %s, topic %s, group %s
`, p.Services.Addr("bookingd-1"), filepath.Join(dir, "bookingd-1.log"), p.Services.Addr("notifyd-1"), filepath.Join(dir, "notifyd-1.log"),
		p.Services.Addr("notifyd-1"), cfg.webhooks, cfg.provider.page, smsPage, strings.Join(stack.Kafka().Brokers(), ","), p.Topics.Events, p.Topics.Group)
	cfg.explainRequests(dir, env, `  curl -sd '{"id":"b1","recipient":"guest@example.test","event":"Final"}' $BOOKINGD/bookings
  curl -sX POST $BOOKINGD/bookings/b1/confirm
  await_email b1; curl -s $BOOKINGD/bookings/b1     # the booking, with the status of its email
  notifyd trace b1                                  # the timeline of its email
  curl -s $NOTIFYD/metrics | grep ^notifyd_

  # The provider rejects an email, and you replay it.
  curl -sd '[{"match":{"recipient":"bob@example.test"},"action":`+rejection+`,"count":1}]' $FAKE/rules
  curl -sd '{"id":"b2","recipient":"bob@example.test","event":"Final"}' $BOOKINGD/bookings
  curl -sX POST $BOOKINGD/bookings/b2/confirm
  await_email b2; notifyd dlq list
  notifyd dlq replay --all --actor me; await_email b2
`+cfg.experiment("b3", `  curl -sd '{"id":"b3","recipient":"ann@example.test","event":"Final"}' $BOOKINGD/bookings
  curl -sX POST $BOOKINGD/bookings/b3/confirm
`))
}

func (cfg sandbox) explainMonolith(m *targets.Monolith, dir, env string) {
	addr := m.Services.Addr("monolithd-1")
	_, _ = fmt.Fprintf(cfg.Out, `
monolithd  http://%s/orders      log %s
support    http://%s/support/
webhooks   http://%s/webhooks/
email page %s
`, addr, filepath.Join(dir, "monolithd-1.log"), addr, cfg.webhooks, cfg.provider.page)
	cfg.explainRequests(dir, env, `  curl -sd '{"id":"o1","recipient":"guest@example.test","event":"Final"}' $MONOLITHD/orders
  await_email o1; curl -s $MONOLITHD/orders/o1     # the order, with the status of its email
  curl -sX POST $MONOLITHD/orders/o1/cancel        # the response says whether the email was stopped
  monolithd trace o1                               # the timeline of its email
  monolithd dlq list                               # the emails that could not be sent
`+cfg.experiment("o2", `  curl -sd '{"id":"o2","recipient":"ann@example.test","event":"Final"}' $MONOLITHD/orders
`))
}

func (cfg sandbox) explainRequests(dir, env, requests string) {
	_, _ = fmt.Fprintf(cfg.Out, `
%s

In another shell:

  . %s
%s%s
Ctrl-C ends it and removes everything but the logs in %s.
`, cfg.describeProvider(), shellWord(env), requests, cfg.failover, dir)
}

func (cfg sandbox) describeProvider() string {
	policy := "The policy is " + cfg.Policy + ". "
	switch {
	case cfg.Resend:
		return policy + "The provider is a fake of Resend's API, which keeps one copy per idempotency key."
	case cfg.deduplicates():
		return policy + "This fake SMTP server keeps one copy per X-Dedupe-Key.\n" +
			"An ordinary SMTP server does not, and would deliver two. --resend fakes a provider that really deduplicates."
	default:
		return policy + "Like an ordinary SMTP server, the fake keeps every copy that it gets."
	}
}

// experiment returns the commands that lose the reply to one email. confirm causes that email, for the booking or order id.
func (cfg sandbox) experiment(id, confirm string) string {
	service := cfg.mailService()
	var expect, last string
	switch {
	case cfg.Policy == atMostOnce:
		expect = "The email is not sent again: it is UNKNOWN with an alert, although Ann has one copy."
		last = "  " + service + " unknown list\n" +
			"  # To settle it from the log of the provider, run: " + service + " unknown reconcile\n" +
			"  # Here that waits for you. In production it runs every minute.\n"
	case cfg.deduplicates():
		expect = "The email is sent again with the same key, and Ann has one copy."
	default:
		expect = "The email is sent again, and Ann has two copies."
	}
	return `
  # The experiment: the provider stores an email, but its reply is lost.
  # ` + expect + `
  curl -sd '[{"match":{"recipient":"ann@example.test"},"action":{"kind":"drop","stage":"stored"},"count":1}]' $FAKE/rules
` + confirm + `  await_email ` + id + `; ` + service + ` trace ` + id + `
  curl -s "$FAKE/verdict?key=ticket:` + id + `"     # how many copies the provider has
` + last
}
