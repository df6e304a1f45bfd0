package wire_test

import (
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/wire"
)

// line is a proxy whose client and server are both played by the test.
type line struct {
	*watched
	listener       net.Listener
	client, server *net.TCPConn
}

func newLine(t testing.TB, protocol wire.Protocol, before, after hook) *line {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	l := &line{listener: listener, watched: watch(t, protocol, listener.Addr().String(), before, after)}
	l.connect(t)
	return l
}

func (l *line) connect(t testing.TB) {
	t.Helper()
	client, err := net.Dial("tcp", l.Addr())
	require.NoError(t, err)
	server, err := l.listener.Accept()
	require.NoError(t, err)
	for _, c := range []net.Conn{client, server} {
		require.NoError(t, c.SetDeadline(time.Now().Add(time.Minute)))
		t.Cleanup(func() { _ = c.Close() })
	}
	l.client, l.server = client.(*net.TCPConn), server.(*net.TCPConn)
}

func write(t testing.TB, to net.Conn, text string) {
	t.Helper()
	_, err := io.WriteString(to, text)
	require.NoError(t, err)
}

func read(t testing.TB, from net.Conn, size int) string {
	t.Helper()
	got := make([]byte, size)
	_, err := io.ReadFull(from, got)
	require.NoError(t, err)
	return string(got)
}

// passes requires that text arrives as it was sent.
func passes(t testing.TB, from, to net.Conn, text string) {
	t.Helper()
	var writing sync.WaitGroup
	defer writing.Wait()
	writing.Go(func() { _, _ = io.WriteString(from, text) }) // the read below shows a failure
	require.True(t, text == read(t, to, len(text)), "%.80q was changed", text)
}

// recording is a file of testdata, named PROTOCOL-CLIENT.txt: what a real client and a real server
// said. "= step" is a step that the proxy must tell; "1 > bytes" is what the client sent on its
// first connection, and "1 < bytes" what it got, quoted as in Go.
type recording struct {
	name     string
	protocol wire.Protocol
	steps    []string
	conns    [][]turn
}

type turn struct {
	request bool
	text    string
}

func recordings(t testing.TB) []recording {
	t.Helper()
	files, err := filepath.Glob("testdata/*.txt")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	var all []recording
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		protocol, _, _ := strings.Cut(filepath.Base(file), "-")
		r := recording{name: filepath.Base(file), protocol: wire.Protocol(protocol)}
		for row := range strings.Lines(string(text)) {
			r.add(t, strings.TrimSpace(row))
		}
		all = append(all, r)
	}
	return all
}

func (r *recording) add(t testing.TB, row string) {
	first, rest, _ := strings.Cut(row, " ")
	if first == "=" {
		r.steps = append(r.steps, rest)
		return
	}
	n, err := strconv.Atoi(first)
	require.NoError(t, err)
	text, err := strconv.Unquote(rest[2:])
	require.NoError(t, err)
	for len(r.conns) < n {
		r.conns = append(r.conns, nil)
	}
	turns, request := r.conns[n-1], rest[0] == '>'
	if last := len(turns) - 1; last >= 0 && turns[last].request == request {
		turns[last].text += text
	} else {
		r.conns[n-1] = append(turns, turn{request, text})
	}
}

func TestStepsOfRealClients(t *testing.T) {
	for _, r := range recordings(t) {
		t.Run(r.name, func(t *testing.T) {
			l := newLine(t, r.protocol, nil, nil)
			for _, turns := range r.conns {
				for _, turn := range turns {
					l.play(t, r.protocol, turn)
				}
				l.connect(t)
			}
			require.NoError(t, l.Close())
			require.ElementsMatch(t, r.steps, l.told())
		})
	}
}

func (l *line) play(t *testing.T, protocol wire.Protocol, turn turn) {
	switch {
	case turn.request:
		passes(t, l.client, l.server, turn.text)
	case protocol == wire.Kafka: // the broker's port is replaced
		write(t, l.server, turn.text)
		read(t, l.client, len(turn.text))
	default:
		passes(t, l.server, l.client, turn.text)
	}
}

// Both sides send a damaged conversation without waiting for the other, and then close.
func TestDamagedConversationsPassUnchanged(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, r := range recordings(t) {
		t.Run(r.name, func(t *testing.T) {
			l := newLine(t, r.protocol, nil, nil)
			for range 20 {
				requests, replies := damaged(random, r.conns[random.IntN(len(r.conns))])
				var writing sync.WaitGroup
				writing.Go(func() { _, _ = l.client.Write(requests); _ = l.client.CloseWrite() })
				writing.Go(func() { _, _ = l.server.Write(replies) })
				got, err := io.ReadAll(l.server)
				require.NoError(t, err)
				require.True(t, slices.Equal(requests, got), "requests")
				writing.Wait()
				require.NoError(t, l.server.Close())
				got, err = io.ReadAll(l.client)
				require.NoError(t, err)
				require.True(t, slices.Equal(replies, got) || r.protocol == wire.Kafka, "replies")
				l.connect(t)
			}
		})
	}
}

func damaged(random *rand.Rand, turns []turn) (requests, replies []byte) {
	for _, turn := range turns {
		text := []byte(turn.text)
		if random.IntN(4) == 0 {
			text[random.IntN(len(text))] = byte(random.Uint32())
		}
		if turn.request {
			requests = append(requests, text...)
		} else {
			replies = append(replies, text...)
		}
	}
	return requests, replies
}

func TestWhatCannotBeReadPassesAndIsReported(t *testing.T) {
	const hello, answer = "\x16\x03\x01\x02\x00\x01", "\x16\x03\x03"
	greeting := turn{text: "\x22\x00\x00\x00\x0a8\x00" + strings.Repeat("\xff", 31)}
	for name, c := range map[string]struct {
		protocol wire.Protocol
		first    []turn
		why      string
	}{
		"TLS to Postgres": {wire.Postgres, []turn{{true, "\x00\x00\x00\x08\x04\xd2\x16\x2f"}, {false, "S"}}, "encrypted"},
		"TLS to MySQL":    {wire.MySQL, []turn{greeting, {true, "\x04\x00\x00\x01\x01\x0a\x00\x00"}}, "--skip-ssl"},
		"compression":     {wire.MySQL, []turn{greeting, {true, "\x04\x00\x00\x01\x21\x02\x00\x00"}}, "compressed"},
		"TLS to Redis":    {wire.Redis, nil, "encrypted"},
		"TLS to RabbitMQ": {wire.RabbitMQ, nil, "encrypted"},
		"TLS to Kafka":    {wire.Kafka, nil, "encrypted"},
		"AMQP 1.0":        {wire.RabbitMQ, []turn{{true, "AMQP\x00\x01\x00\x00"}}, "AMQP 0-9-1"},
		"HTTP":            {wire.Postgres, []turn{{true, "GET / HTTP/1.1\r\n"}}, "not the protocol of postgres"},
		"no replies":      {wire.Redis, []turn{{true, "CLIENT REPLY OFF\r\n"}}, "replies off"},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLine(t, c.protocol, nil, nil)
			for _, turn := range append(c.first, turn{true, hello}, turn{false, answer}) {
				l.play(t, c.protocol, turn)
			}
			require.Len(t, l.told(), 1)
			require.Contains(t, l.told()[0], c.why)
		})
	}
}

func TestARedisCommandIsAStepUnlessItIsKnownToRead(t *testing.T) {
	l := newLine(t, wire.Redis, nil, nil)
	for _, request := range []string{"DELEX k IFEQ v", "delifeq k v", "FUTURE k", "SORT k STORE d", "SORT store", "BITFIELD_RO k", "ZCARD k", "PING"} {
		l.play(t, wire.Redis, turn{true, request + "\r\n"})
		l.play(t, wire.Redis, turn{false, ":1\r\n"})
	}
	require.Equal(t, []string{"Redis DELEX: changed", "Redis DELIFEQ: changed", "Redis FUTURE: unknown", "Redis SORT: unknown"}, l.told())
}
