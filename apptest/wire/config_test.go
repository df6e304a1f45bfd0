package wire_test

import (
	"context"
	"io"
	"net"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/apptest/wire"
	"mailproof/harness/proxybase"
)

func TestAnotherProtocolPassesUnreadAndCanBeCut(t *testing.T) {
	l := newLine(t, wire.Other, nil, nil)
	passes(t, l.server, l.client, "INFO {}\r\n")
	passes(t, l.client, l.server, "PUB mail 0\r\n")
	l.Unreachable(true)
	_, err := io.ReadAll(l.client)
	require.ErrorContains(t, err, "reset")
	require.Len(t, l.told(), 1)
	require.Contains(t, l.told()[0], "unseen: the protocol of "+l.listener.Addr().String())
}

func TestTheBrokersOfAClusterKeepTheirAddresses(t *testing.T) {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(2))
	require.NoError(t, err)
	defer cluster.Close()
	p, err := wire.Start(wire.Config{
		Protocol: wire.Kafka, Server: "kafka:9092", KeepBrokers: true,
		Dial: func(ctx context.Context) (net.Conn, error) { return proxybase.Dial(ctx, cluster.ListenAddrs()[0]) },
	})
	require.NoError(t, err)
	defer func() { require.NoError(t, p.Close()) }()
	client, err := kgo.NewClient(kgo.SeedBrokers(p.Addr()))
	require.NoError(t, err)
	defer client.Close()
	brokers, err := kadm.NewClient(client).ListBrokers(t.Context())
	require.NoError(t, err)
	var addresses []string
	for _, b := range brokers {
		addresses = append(addresses, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))))
	}
	require.ElementsMatch(t, cluster.ListenAddrs(), addresses)
}
