package proxy_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/internal/testwait"
)

func TestASlowLinkHoldsTheAnswerOfWorkThatIsDone(t *testing.T) {
	t.Parallel()
	p, through, past := start(t)
	conn := connect(t, through)

	brief := p.Slow(time.Millisecond)
	require.NoError(t, conn.Ping(t.Context()), "nothing is lost")
	require.Positive(t, brief.Delayed())
	brief.End()

	long := p.Slow(time.Hour)
	answer := make(chan error, 1)
	go func() {
		_, err := conn.Exec(t.Context(), "INSERT INTO kept VALUES (1)")
		answer <- err
	}()
	testwait.Until(t, func() bool { return long.Delayed() > 0 && count(t, past) == 1 }, "the answer is held")
	require.Empty(t, answer)
	long.End()
	require.NoError(t, <-answer)
}
