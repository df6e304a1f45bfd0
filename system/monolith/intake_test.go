package monolith

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"mailproof/system/send"
)

func attachment(size int) string {
	return `,"attachments":[{"filename":"a.pdf","content":"` + strings.Repeat("AAAA", size/3) + `"}]`
}

func TestSlowUploadsLeaveRoomForAnUrgentRequest(t *testing.T) {
	t.Parallel()
	s := startShop(t, map[string]string{"TEMPLATES": resetTemplate(t)})
	more := `,"send_after":"2099-01-01T00:00:00Z"` + attachment(600<<10)
	var slow []net.Conn
	for i := range 4 {
		conn, err := net.Dial("tcp", strings.TrimPrefix(s.url, "http://"))
		require.NoError(t, err)
		defer func() { _ = conn.Close() }()
		begun := fmt.Sprintf(`{"key":"slow%d","to":"a@example.test","template":"reset","data":{"code":"42"}%s`, i, more)
		_, err = fmt.Fprintf(conn, "POST /notifications HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", len(begun)+1, begun)
		require.NoError(t, err)
		slow = append(slow, conn)
	}
	s.request("small", "", http.StatusCreated)
	s.request("code", more+`,"urgent":true`, http.StatusCreated)
	for _, conn := range slow {
		_, err := io.WriteString(conn, "}")
		require.NoError(t, err)
		status, err := bufio.NewReader(conn).ReadString('\n')
		require.NoError(t, err)
		require.Contains(t, status, "201")
	}
}

func TestStateCarriesTheProvidersReport(t *testing.T) {
	t.Parallel()
	s := startShop(t, map[string]string{"TEMPLATES": resetTemplate(t)})
	s.request("anna", "", http.StatusCreated)
	s.awaitState("request:anna", "SENT")
	s.exec(`INSERT INTO provider_reports (notification_id, event, provider_id, reason, told_at)
		SELECT id, 'bounced', 'p1', 'no mailbox anna@example.test', '2030-01-01Z' FROM notifications`)
	_, state := s.call("GET", "/notifications/anna", "")
	require.Equal(t, "SENT", state["status"])
	require.Equal(t, []any{map[string]any{
		"event": "bounced", "provider_id": "p1", "reason": "no mailbox a***@example.test", "reported_at": "2030-01-01T00:00:00Z",
	}}, state["provider_reports"])
}

func TestSendTokenReachesOnlyItsRequests(t *testing.T) {
	t.Parallel()
	const all, billing, login = "all-0123456789abcdef", "billing-0123456789abcdef", "login-0123456789abcdef"
	s := startShop(t, map[string]string{
		"TEMPLATES": resetTemplate(t), "HTTP_TOKEN": all, "SEND_TOKENS": "billing:invoice-:" + billing + ", login:code::" + login,
	})
	_, err := s.Place(t.Context(), "o1", details("ann")) // each request names it
	require.NoError(t, err)
	for _, c := range []struct {
		token, method, path, key string
		want                     int
	}{
		{billing, "POST", "/notifications", "invoice-1", 201},
		{login, "POST", "/notifications", "code:1", 201},
		{billing, "GET", "/notifications/invoice-1", "", 200},
		{billing, "POST", "/notifications/invoice-1/cancel", "", 200},
		{billing, "POST", "/notifications", "code:2", 403},
		{billing, "GET", "/notifications/code:1", "", 403},
		{billing, "POST", "/notifications/code:1/cancel", "", 403},
		{billing, "POST", "/notifications/code:2/cancel", "", 403},
		{billing, "POST", "/orders", "", 403},
		{billing, "GET", "/orders/o1", "", 403},
		{billing, "POST", "/orders/o1/cancel", "", 403},
		{billing + "x", "GET", "/notifications/invoice-1", "", 401},
		{all, "GET", "/notifications/code:1", "", 200},
		{all, "GET", "/notifications/code:2", "", 404},
	} {
		body := fmt.Sprintf(`{"key":%q,"to":"a@example.test","template":"reset","data":{"code":"42"},"booking_id":"o1","send_after":"2099-01-01T00:00:00Z"}`, c.key)
		req, err := http.NewRequestWithContext(t.Context(), c.method, s.url+c.path, strings.NewReader(body))
		require.NoError(t, err)
		req.Header.Set("Authorization", "Bearer "+c.token)
		resp, err := http.DefaultClient.Do(req)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		require.Equal(t, c.want, resp.StatusCode, c)
	}
	s.awaitState("request:code:1", "PENDING")
	s.awaitState("ticket:o1", "SENT")
	require.Equal(t, "none", one[string](s, `SELECT cancellation_of('o1', 1, 'request:code:1')`))
	require.Contains(t, s.log.String(), `"caller":"billing"`)
	require.NotContains(t, s.log.String(), billing)
}

// An open transaction has requested some keys, and has cancelled others that are in flight. Many clients wait for each.
func TestLockedKeysTakeNoPlaceFromOthers(t *testing.T) {
	t.Parallel()
	const locked = 12
	s := startShop(t, map[string]string{"TEMPLATES": resetTemplate(t), "STATEMENT_TIMEOUT": "5m"})
	tx := s.begin()
	for i := range locked {
		require.NoError(t, send.Request(t.Context(), tx, reset(fmt.Sprint("requested", i))))
		_, err := tx.Exec(t.Context(), `INSERT INTO cancellation_holds VALUES ($1, '', 2147483647, false)`, fmt.Sprint("request:held", i))
		require.NoError(t, err)
	}
	var waiting sync.WaitGroup
	statuses := make(chan int, 2*locked)
	for i := range locked {
		body := fmt.Sprintf(`{"key":"requested%d","to":"requested%[1]d@example.test","template":"reset","data":{"code":"42"}}`, i)
		for path, body := range map[string]string{"/notifications": body, fmt.Sprintf("/notifications/held%d/cancel", i): ""} {
			waiting.Go(func() { statuses <- s.postUntilServed(path, body) })
		}
	}
	for i := range 20 {
		body := fmt.Sprintf(`{"key":"free%d","to":"a@example.test","template":"reset","data":{"code":"42"},"send_after":"2099-01-01T00:00:00Z"}`, i)
		require.Equal(t, http.StatusCreated, s.postUntilServed("/notifications", body))
		require.Less(t, s.postUntilServed(fmt.Sprintf("/notifications/free%d/cancel", i), ""), 300)
	}
	require.Empty(t, statuses)
	s.commit(tx)
	waiting.Wait()
	close(statuses)
	for status := range statuses {
		require.Contains(t, []int{http.StatusOK, http.StatusAccepted}, status)
	}
}

// postUntilServed repeats a call as Retry-After asks, because a busy machine may keep a place for a second.
func (s *shop) postUntilServed(path, body string) (status int) {
	s.eventually(path+" is served", func() bool {
		status, _ = s.call("POST", path, body)
		return status != http.StatusServiceUnavailable
	})
	return status
}

func TestOverlappingPOSTsGetTheirOwnAnswers(t *testing.T) {
	t.Parallel()
	const clients = 40
	s := startShop(t, map[string]string{"TEMPLATES": resetTemplate(t)})
	s.request("taken", `,"locale":"en"`, http.StatusCreated)
	s.exec(`ALTER TABLE notifications ADD CHECK (dedupe_key <> 'request:damaged')`)
	want := map[string]int{"taken": http.StatusConflict, "damaged": http.StatusBadRequest}
	for i := range clients {
		want[fmt.Sprint("k", i)] = http.StatusCreated
	}
	var calls sync.WaitGroup
	for key, status := range want {
		calls.Go(func() {
			body := fmt.Sprintf(`{"key":%q,"to":"%[1]s@example.test","template":"reset","data":{"code":"42"}}`, key)
			assert.Equal(t, status, s.postUntilServed("/notifications", body), key)
		})
	}
	calls.Wait()
}
