package kafkaclient

import (
	"crypto/tls"
	"io/fs"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"mailproof/fakes/smtp"
	"mailproof/internal/testwait"
)

// Ping begins with the first seed, whose handshake the client alone would await for an hour.
func TestAHangingSeedIsPassedOverWithTLSAndALogin(t *testing.T) {
	t.Parallel()
	server, authority, err := smtp.SelfSigned()
	require.NoError(t, err)
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.TLS(server), kfake.EnableSASL(), kfake.Superuser("PLAIN", "user", "pass"))
	require.NoError(t, err)
	defer cluster.Close()
	hanging, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { require.NoError(t, hanging.Close()) }()
	client, err := New([]string{hanging.Addr().String(), cluster.ListenAddrs()[0]}, []kgo.Opt{
		kgo.DialTLSConfig(&tls.Config{RootCAs: authority}), kgo.SASL(plain.Auth{User: "user", Pass: "pass"}.AsMechanism()), kgo.DialTimeout(time.Hour),
	})
	require.NoError(t, err)
	defer client.Close()
	pinged := make(chan error, 1)
	go func() { pinged <- client.Ping(t.Context()) }()
	testwait.Until(t, func() bool { return len(pinged) > 0 }, "the ping returns")
	require.NoError(t, <-pinged)
}

func TestTheServicesMakeNoClientOfTheirOwn(t *testing.T) {
	t.Parallel()
	system := os.DirFS("../../..")
	var makers []string
	require.NoError(t, fs.WalkDir(system, ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := fs.ReadFile(system, path)
		if strings.Contains(string(source), "kgo.NewClient(") {
			makers = append(makers, path)
		}
		return err
	}))
	require.Equal(t, []string{"platform/kafka/kafkaclient/kafkaclient.go"}, makers)
}
