package resendapi

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyInAPermissiveBatchCanARowFailAlone(t *testing.T) {
	for _, mode := range []string{"strict", "permissive"} {
		s := NewServer(t)
		body := strings.NewReader(`[{"from":"s@x.test","to":["a@x.test"],"subject":"S","text":"Hi"}]`)
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, s.URL+"/emails/batch", body)
		require.NoError(t, err)
		request.Header.Set("Authorization", "Bearer re_test")
		request.Header.Set("X-Batch-Validation", mode)
		reply, err := http.DefaultClient.Do(request)
		require.NoError(t, err)
		require.NoError(t, reply.Body.Close())
		require.Equal(t, "POST /emails/batch", s.Ledger()[0].Route)
		require.Equal(t, mode == "permissive", s.Ledger()[0].Batch)
	}
}
