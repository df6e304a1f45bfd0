package admin

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAFilterThatIsNotUnderstoodIsRefused(t *testing.T) {
	get := serve(t, Config{})
	for query, cause := range map[string]string{
		"typ=ticket": "typ", "reason=100%": "escape", "type=ticket&type=marketing": "several", "key=a;b": "semicolon",
	} {
		status, body := get("/admin/dlq?" + query)
		require.Equal(t, http.StatusBadRequest, status, query)
		require.Contains(t, body, cause)
	}
	status, body := get("/admin/dlq?type=ticket&reason=451&older_than=1h&key=k&booking=b&limit=5")
	require.Equal(t, http.StatusOK, status, body)
}
