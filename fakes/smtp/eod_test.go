package smtp

import (
	"bufio"
	"bytes"
	"io"
	"math/rand/v2"
	"net"
	"net/textproto"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// referenceData is RFC 5321 4.1.1.4 and 4.5.2 without a state machine. used is -1 if the data has no end.
func referenceData(stream []byte) (email []byte, used int) {
	stream = append([]byte("\r\n"), stream...)
	end := bytes.Index(stream, []byte("\r\n.\r\n"))
	if end < 0 {
		return nil, -1
	}
	return bytes.ReplaceAll(stream[:end+2], []byte("\r\n."), []byte("\r\n"))[2:], end + 3
}

func requireReferenceData(t *testing.T, stream []byte, chunkSize func() int) {
	t.Helper()
	var s eodScanner
	got, used, ended := []byte{}, 0, false
	for used < len(stream) && !ended {
		chunk := stream[used:min(used+chunkSize(), len(stream))]
		buf := make([]byte, len(chunk)+1)
		out, in, end := s.unstuff(buf, chunk)
		got, used, ended = append(got, buf[:out]...), used+in, end
	}
	want, wantUsed := referenceData(stream)
	require.Equal(t, wantUsed >= 0, ended, "%q", stream)
	if ended {
		require.Equal(t, wantUsed, used, "%q", stream)
		require.Equal(t, string(want), string(got), "%q", stream)
	}
}

func randomData(r *rand.Rand) (stream []byte) {
	pieces := []string{"\r", "\n", ".", "\r\n", "x", "QUIT"}
	for range r.IntN(16) {
		stream = append(stream, pieces[r.IntN(len(pieces))]...)
	}
	return stream
}

func TestTheDataEndsWhereTheReferenceDoes(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		stream := append(append(randomData(r), "\r\n.\r\n"[r.IntN(3):]...), randomData(r)...)
		requireReferenceData(t, stream, func() int { return 1 + r.IntN(9) })
	}
}

func FuzzEndOfData(f *testing.F) {
	for _, s := range []string{".\r\n", "x\n.\n", "\r\r\n.\r\n", "x\r\n.\rx\r\n.\r\n", "x\r\n..\r\n.\r\n", "x\r\n.\r\r\n.\r\nQUIT\r\n"} {
		f.Add([]byte(s), uint8(3))
	}
	f.Fuzz(func(t *testing.T, stream []byte, size uint8) {
		requireReferenceData(t, stream, func() int { return 1 + int(size)%9 })
	})
}

// The command behind the data must be the next one that go-smtp reads, also after an email that is too large.
func TestNoDataIsTakenForACommand(t *testing.T) {
	const maxSize = 16
	srv, err := Start(Options{MaxMessageBytes: maxSize})
	require.NoError(t, err)
	defer func() { require.NoError(t, srv.Close()) }()
	conn, err := net.Dial("tcp", srv.Addr())
	require.NoError(t, err)
	defer func() { _ = conn.Close() }()
	replies := textproto.NewReader(bufio.NewReader(conn))
	exchange := func(text string, codes ...int) {
		require.NoError(t, conn.SetDeadline(time.Now().Add(time.Minute)))
		_, err := io.WriteString(conn, text)
		require.NoError(t, err)
		for _, code := range codes {
			_, _, err := replies.ReadResponse(code)
			require.NoError(t, err, "%q", text)
		}
	}
	exchange("EHLO x\r\n", 220, 250)
	r := rand.New(rand.NewPCG(3, 4))
	for range 300 {
		stream := append(randomData(r), "\r\n.\r\n"...)
		want, used := referenceData(stream)
		exchange("MAIL FROM:<a@x.test>\r\nRCPT TO:<b@x.test>\r\nDATA\r\n", 250, 250, 354)
		if len(want) > maxSize {
			exchange(string(stream[:used])+"VRFY x\r\n", 552, 252)
			continue
		}
		exchange(string(stream[:used])+"VRFY x\r\n", 250, 252)
		rows := srv.Ledger()
		got, _ := srv.Mail(rows[len(rows)-1].ID)
		require.Equal(t, string(want), string(got))
	}
}
