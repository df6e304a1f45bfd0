package main

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
	"mailproof/harness/infra/rabbitmq"
	"mailproof/system/contract"
)

func TestLongReadinessNamesAStoppedQueueAndNotKafka(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for a minute and a half")
	}
	t.Parallel()
	p := newPlace(t, smtp.Options{})
	n := p.start(nil)
	p.produce(p.confirmed("b1"))
	p.awaitState("ticket:b1", "SENT")
	cluster := servers.Stack(t).RabbitMQ().(*rabbitmq.Cluster)
	onQueue := func(call string) {
		expression := fmt.Sprintf("ok = ra:%s(quorum_queues, {'%s_%s', node()}).", call, p.vhost, contract.QueueTicket)
		_, err := cluster.Ctl(t.Context(), cluster.Members[0], "eval", expression)
		require.NoError(t, err)
	}
	pageSays := func(headline string) func() (bool, string) {
		return func() (bool, string) {
			_, page := n.get("/support/")
			return strings.Contains(page, "<h1>"+headline), page
		}
	}

	onQueue("stop_server")
	p.produce(p.confirmed("b2"))
	p.eventually("the headline says so", pageSays("Needs a person: notifyd-1 cannot use RabbitMQ"))
	_, body := n.get("/readyz")
	var checks map[string]string
	require.NoError(t, json.Unmarshal([]byte(body), &checks))
	for _, name := range []string{"publisher", "lane ticket", "bridge"} {
		require.Contains(t, checks[name], contract.QueueTicket, name)
	}
	require.NotContains(t, body, "Kafka")
	p.eventually("the alert is stored", func() (bool, string) {
		return p.count("SELECT count(*) FROM alerts WHERE kind = 'not-ready' AND dedupe_key = 'RabbitMQ'") == 1, n.text()
	})

	onQueue("restart_server")
	p.awaitState("ticket:b2", "SENT")
	p.eventually("the page is calm", pageSays("Nothing needs a person"))
	p.eventually("it is ready", func() (bool, string) {
		status, body := n.get("/readyz")
		return status == 200, body
	})
}
