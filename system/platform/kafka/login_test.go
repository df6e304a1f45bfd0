package kafka

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestLogin(t *testing.T) {
	t.Parallel()
	for _, method := range []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"} {
		l := Login{KafkaSASL: method, KafkaUser: "notifyd", KafkaPassword: "pass"}
		broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.EnableSASL(), kfake.Superuser(method, l.KafkaUser, l.KafkaPassword))
		require.NoError(t, err)
		defer broker.Close()
		ping := func(l Login) error {
			client, err := kgo.NewClient(append(l.KafkaOpts(), kgo.SeedBrokers(broker.ListenAddrs()...))...)
			require.NoError(t, err)
			defer client.Close()
			return client.Ping(t.Context())
		}
		require.NoError(t, ping(l), method)
		l.KafkaPassword = "another"
		require.Error(t, ping(l), method)
	}
}

func TestLoginsThatAreRefused(t *testing.T) {
	t.Parallel()
	require.NoError(t, Login{}.CheckLogin())
	require.NoError(t, Login{KafkaTLS: true, KafkaSASL: "PLAIN", KafkaUser: "u", KafkaPassword: "p"}.CheckLogin())
	require.ErrorContains(t, Login{KafkaSASL: "PLAIN", KafkaUser: "u", KafkaPassword: "p"}.CheckLogin(), "KAFKA_TLS")
	require.ErrorContains(t, Login{KafkaSASL: "GSSAPI", KafkaUser: "u", KafkaPassword: "p"}.CheckLogin(), "SCRAM-SHA-512")
	require.ErrorContains(t, Login{KafkaUser: "u", KafkaPassword: "p"}.CheckLogin(), "KAFKA_SASL")
	require.ErrorContains(t, Login{KafkaSASL: "SCRAM-SHA-256", KafkaUser: "u"}.CheckLogin(), "KAFKA_PASSWORD")
}
