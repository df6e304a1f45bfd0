package booking

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFieldsAreUsedOrNamedAsIgnored(t *testing.T) {
	t.Parallel()
	a := newAPI(t, newFixture(t).service)
	for _, c := range []struct {
		body   string
		status int
		says   string
	}{
		{`{"id":"a","Recipient":"a@example.test","template":"t","from":"f","attachments":[{}]}`, 201, `"ignored":["attachments","from","template"]`},
		{`{"id":"b","channel":"SMS","recipient":"+15555550100"}`, 201, `"channels":["SMS"]`},
		{`{"id":"b","channels":["SMS"],"phone":"+15555550100"}`, 200, `"phone":"+15555550100"`},
		{`{"channel":"sms","recipient":"555 0100"}`, 400, "phone must be"},
		{`{"channel":"SMS","recipient":"a@example.test"}`, 201, `"ignored":["channel"]`},
		{`{"recipient":"a@example.test","phone":"+15555550100"}`, 201, `"ignored":["phone"]`},
		{`{"channel":7,"recipient":"a@example.test"}`, 201, `"ignored":["channel"]`},
	} {
		status, body := a.post(t, "/bookings", c.body)
		require.Equal(t, c.status, status, "%s: %s", c.body, body)
		require.Contains(t, body, c.says)
	}
}
