package benchmarks

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWritesThatOverlapTakeOneRoundTrip(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const delay = 10 * time.Millisecond
		client, near := net.Pipe()
		far, server := net.Pipe()
		defer func() { _ = client.Close() }()
		go passDelayed(near, far, delay)
		go func() { _, _ = io.Copy(server, server) }()

		began := time.Now()
		for _, word := range []string{"one ", "two ", "three"} {
			_, err := io.WriteString(client, word)
			require.NoError(t, err)
		}
		echo := make([]byte, len("one two three"))
		_, err := io.ReadFull(client, echo)
		require.NoError(t, err)
		require.Equal(t, "one two three", string(echo))
		require.Equal(t, delay, time.Since(began))
	})
}
