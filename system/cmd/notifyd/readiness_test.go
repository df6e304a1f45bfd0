package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/fakes/smtp"
	"mailproof/harness/infra/rabbitmq"
	"mailproof/internal/testwait"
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
	status, body := n.get("/readyz")
	require.Equal(t, 200, status, "it takes requests")
	var checks map[string]string
	require.NoError(t, json.Unmarshal([]byte(body), &checks))
	for _, name := range []string{"publisher", "lane ticket", "bridge"} {
		require.Contains(t, checks[name], contract.QueueTicket, name)
	}
	require.NotContains(t, body, "Kafka")
	p.eventually("the alert is stored", func() (bool, string) {
		return p.count("SELECT count(*) FROM alerts WHERE kind = 'not-ready' AND dedupe_key = 'RabbitMQ'") == 1, n.text()
	})

	require.NoError(t, n.cmd.Process.Signal(syscall.SIGTERM))
	require.NoError(t, n.awaitExit())
	n = p.launch("", nil)
	p.eventually("a process that starts meanwhile takes requests too", func() (bool, string) {
		status, body := n.get("/readyz")
		return status == 200, body
	})

	onQueue("restart_server")
	p.awaitState("ticket:b2", "SENT")
	p.eventually("the page is calm", pageSays("Nothing needs a person"))
	p.eventually("every check passes", n.passesEveryCheck)
}

func (n *process) passesEveryCheck() (bool, string) {
	status, body := n.get("/readyz")
	var checks map[string]string
	if err := json.Unmarshal([]byte(body), &checks); err != nil {
		return false, body
	}
	maps.DeleteFunc(checks, func(_, result string) bool { return result == "ok" })
	return status == 200 && len(checks) == 0, body
}

func TestARolloutThatLacksABrokerStops(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ variable, value, reached string }{
		{"NOTIFYD_AMQP_URLS", "amqp://" + refusingServer(t), "topic"},
		{"NOTIFYD_KAFKA_BROKERS", refusingServer(t), "publisher"},
		{"NOTIFYD_KAFKA_TOPIC", "misspelt", "publisher"},
	} {
		n := newPlace(t, smtp.Options{}).launch("", map[string]string{c.variable: c.value})
		testwait.Until(t, func() bool {
			status, body := n.get("/readyz")
			require.Equal(t, 503, status, body)
			return strings.Contains(body, `"database":"ok"`) && strings.Contains(body, `"`+c.reached+`":"ok"`)
		}, "it has reached its other servers")
	}
}

// refusingServer returns the address of a server that closes each connection.
func refusingServer(t *testing.T) string {
	server := httptest.NewUnstartedServer(nil)
	server.Config.ConnState = func(conn net.Conn, _ http.ConnState) { _ = conn.Close() }
	server.Start()
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func TestLongADeletedTopicRaisesAnAlertAndLeavesTheProcessReady(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for a minute")
	}
	t.Parallel()
	p := newPlace(t, smtp.Options{})
	n := p.start(nil)
	admin, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(p.env["NOTIFYD_KAFKA_BROKERS"], ",")...))
	require.NoError(t, err)
	defer admin.Close()
	_, err = kadm.NewClient(admin).DeleteTopic(t.Context(), p.env["NOTIFYD_KAFKA_TOPIC"])
	require.NoError(t, err)
	p.eventually("the alert names the topic", func() (bool, string) {
		return p.count("SELECT count(*) FROM alerts WHERE kind = 'not-ready' AND dedupe_key = 'events' AND details LIKE '%does not exist%'") == 1, n.text()
	})
	status, body := n.get("/readyz")
	require.Equal(t, 200, status, body)
}
