package resendapi

import (
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDeliveriesHaveNoFilter(t *testing.T) {
	control := NewServer(t).Control()
	for path, want := range map[string]int{"/deliveries?_=1": 200, "/deliveries?type=email.sent": 400, "/resend.json?a=%": 400} {
		answer := httptest.NewRecorder()
		control.ServeHTTP(answer, httptest.NewRequest("GET", path, nil))
		require.Equal(t, want, answer.Code, path)
	}
}
