package outbox

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/platform/pgsession"
)

func TestAnIdleRelayLeavesAServerThatHasBecomeReadOnly(t *testing.T) {
	t.Parallel()
	cfg := fast(servers.NewDatabase(t), "", "r").withDefaults()
	s, err := openSession(t.Context(), &cfg)
	require.NoError(t, err)
	defer s.close()
	require.NoError(t, s.exec(t.Context(), "switch over", "SET default_transaction_read_only = on"))
	_, err = s.unpublished(t.Context(), nil)
	require.ErrorIs(t, err, pgsession.ErrReadOnly)
}
