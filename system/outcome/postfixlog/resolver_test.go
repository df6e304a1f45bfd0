package postfixlog

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// slowOutput makes each decision outlast a round's time, as on a busy machine.
type slowOutput struct{ keys []string }

func (o *slowOutput) Write(line []byte) (int, error) {
	o.keys = append(o.keys, strings.Fields(string(line))[0])
	time.Sleep(interval + time.Millisecond)
	return len(line), nil
}

func TestASlowRoundResendsTicketsFirstAndGetsBeyondOneProof(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.confirm(s.deliver("earlier"))
	for _, key := range []string{"offer1", "offer2", "offer3", "ticket"} {
		s.loseReply(s.claim(key))
	}
	s.exec(`UPDATE notifications SET type = 'MARKETING' WHERE dedupe_key LIKE 'offer%'`)
	s.confirm(s.deliver("later"))
	out := &slowOutput{}
	s.Out = out

	require.NoError(t, newResolver(s.Config, windowOf(usualPrefix, s.lines)).round(t.Context(), periodic))
	require.Equal(t, []string{"ticket", "offer1", "offer2"}, out.keys)
	require.EqualValues(t, 3, s.woken.Load())
}
