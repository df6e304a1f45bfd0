package main

import (
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"mailproof/fakes/smtp"
	"mailproof/system/platform/kafka"
)

// Half-sent requests take no file that a ticket needs.
func TestSlowClientsStopNoTicket(t *testing.T) {
	t.Parallel()
	p := newPlace(t, smtp.Options{})
	n := p.start(nil)
	require.NoError(t, unix.Prlimit(n.cmd.Process.Pid, unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 1024, Max: 1024}, nil))
	n.get("/healthz")
	for range 1100 {
		c, err := net.Dial("tcp", n.addr)
		require.NoError(t, err)
		defer c.Close()
		_, _ = io.WriteString(c, "POST /admin/dlq/replay HTTP/1.1\r\nHost: ") // it may be closed already
	}
	for i := range 6 {
		p.produce(p.confirmed(fmt.Sprint("b", i)))
	}
	for i := range 6 {
		require.Equal(t, 1, p.awaitState(fmt.Sprint("ticket:b", i), "SENT").Attempts)
	}
	status, ready := n.get("/readyz")
	require.Equal(t, http.StatusOK, status, ready)
}

// SSL_CERT_FILE names the certificate authority for Kafka, RabbitMQ and the mail server.
func TestOneAuthorityForEveryConnection(t *testing.T) {
	t.Parallel()
	p := newPlace(t, smtp.Options{})
	server, authority, err := smtp.SelfSigned()
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "ca.pem")
	require.NoError(t, os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificates[0].Certificate[0]}), 0o600))

	login := kafka.Login{KafkaSASL: "SCRAM-SHA-512", KafkaUser: "notifyd", KafkaPassword: "pass"}
	broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, p.topic, p.topic+".mail"), kfake.TLS(server),
		kfake.EnableSASL(), kfake.Superuser(login.KafkaSASL, login.KafkaUser, login.KafkaPassword))
	require.NoError(t, err)
	t.Cleanup(broker.Close)
	p.kafka, err = kgo.NewClient(append(login.KafkaOpts(), kgo.SeedBrokers(broker.ListenAddrs()...), kgo.DefaultProduceTopic(p.topic),
		kgo.DialTLSConfig(&tls.Config{RootCAs: authority}))...)
	require.NoError(t, err)
	t.Cleanup(p.kafka.Close)

	rabbit, err := url.Parse(p.env["NOTIFYD_AMQP_URLS"])
	require.NoError(t, err)
	rabbit.Scheme, rabbit.Host = "amqps", encrypted(t, server, rabbit.Host)
	p.env["NOTIFYD_AMQP_URLS"] = rabbit.String()
	p.env["NOTIFYD_SMTP_ADDR"], p.env["NOTIFYD_SMTP_TLS"] = encrypted(t, server, p.mail.Addr()), "implicit"
	p.env["NOTIFYD_KAFKA_BROKERS"], p.env["NOTIFYD_KAFKA_TLS"] = broker.ListenAddrs()[0], "true"
	p.env["NOTIFYD_KAFKA_SASL"], p.env["NOTIFYD_KAFKA_USER"], p.env["NOTIFYD_KAFKA_PASSWORD"] = login.KafkaSASL, login.KafkaUser, login.KafkaPassword
	p.env["SSL_CERT_FILE"] = file
	p.start(nil)
	p.produce(p.confirmed("b1"))
	p.awaitState("ticket:b1", "SENT")
}

// encrypted returns the address of a listener that ends TLS and forwards to another.
func encrypted(t *testing.T, cfg *tls.Config, to string) string {
	t.Helper()
	l, err := tls.Listen("tcp", "127.0.0.1:0", cfg)
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			go forward(client, to)
		}
	}()
	return l.Addr().String()
}

func forward(client net.Conn, to string) {
	defer client.Close()
	server, err := net.Dial("tcp", to)
	if err != nil {
		return
	}
	var both sync.WaitGroup
	both.Go(func() { _, _ = io.Copy(server, client); _ = server.Close() })
	both.Go(func() { _, _ = io.Copy(client, server); _ = client.Close() })
	both.Wait()
}
