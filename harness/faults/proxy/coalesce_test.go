package proxy

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

type writeLog []string

func (w *writeLog) Write(p []byte) (int, error) {
	*w = append(*w, string(p))
	return len(p), nil
}

func TestMessagesLeaveTogetherBeforeTheNextRead(t *testing.T) {
	t.Parallel()
	var writes writeLog
	stream := coalesced(io.MultiReader(strings.NewReader("a;b;half "), strings.NewReader("of c;")), &writes)
	for {
		text, err := stream.ReadString(';')
		if err != nil {
			break
		}
		_, err = stream.WriteString(text)
		require.NoError(t, err)
	}
	require.Equal(t, writeLog{"a;b;", "half of c;"}, writes)
}
