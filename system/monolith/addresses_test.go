package monolith

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

// requestAndOrder sends both to an address, which is written as in JSON. It returns the response to the request.
func (s *shop) requestAndOrder(id, to string) (status int, response map[string]any) {
	s.t.Helper()
	status, response = s.call("POST", "/orders", fmt.Sprintf(`{"id":%q,"recipient":"%s"}`, id, to))
	require.Equal(s.t, http.StatusOK, status, response)
	return s.call("POST", "/notifications", fmt.Sprintf(`{"key":%q,"to":"%s","template":"reset","data":{"code":"42"}}`, id, to))
}

func TestPastedAddresses(t *testing.T) {
	t.Parallel()
	const ann = "ann@example.test"
	s := startShop(t, map[string]string{"TEMPLATES": resetTemplate(t)})
	pasted := []string{ann + `\u00a0`, `\ufeff\u200b` + ann, `\u202a` + ann + `\u202c\u3000`, ` ` + ann + `\r\n`}
	for i, to := range pasted {
		for _, want := range []int{http.StatusCreated, http.StatusOK} {
			status, response := s.requestAndOrder(fmt.Sprint("around", i), to)
			require.Equal(t, want, status, response)
		}
	}
	require.Zero(t, one[int](s, "SELECT count(*) FROM notifications WHERE recipient <> $1", ann))
	s.eventually("all are sent", func() bool { return len(s.mail.Ledger()) >= 2*len(pasted) })
	for _, attempt := range s.mail.Ledger() {
		require.Equal(t, ann, attempt.Recipient)
	}

	for character, to := range map[string]string{"200B": `an\u200bn@example.test`, "00A0": `ann@\u00a0example.test`, "0027": `'` + ann + `'`, "002F": ann + `/`} {
		status, response := s.requestAndOrder(character, to)
		require.Equal(t, http.StatusBadRequest, status, response)
		require.Contains(t, response["error"], "U+"+character)
		s.awaitState(key(character), "DEAD")
		require.Contains(t, one[string](s, "SELECT last_error FROM notifications WHERE dedupe_key = $1 AND attempts = 1", key(character)), "U+"+character)
	}
}

func TestPastedAddressesThatAnEarlierReleaseStored(t *testing.T) {
	t.Parallel()
	s := startShop(t, map[string]string{"TEMPLATES": resetTemplate(t)})
	for id, to := range map[string]string{"around": "\u200bann@example.test\u00a0", "inside": "an\u200bn@example.test"} {
		members := fmt.Sprintf(`"key":%q,"to":"%s","template":"reset","data":{"code":"42"}`, id, to)
		digest := sha256.Sum256([]byte("{" + members + `,"channel":"EMAIL","generation":1}` + "\n"))
		s.request(id, `,"send_after":"2099-01-01T00:00:00Z"`, http.StatusCreated)
		s.exec("UPDATE notification_requests SET digest = $2 WHERE dedupe_key = $1", "request:"+id, digest[:])
		s.exec("UPDATE notifications SET recipient = $2, send_after = now() WHERE dedupe_key = $1", "request:"+id, to)
		status, response := s.call("POST", "/notifications", "{"+members+"}")
		require.Equal(t, http.StatusOK, status, response)
	}
	s.eventually("an email is sent", func() bool { return len(s.mail.Ledger()) > 0 })
	require.Equal(t, "ann@example.test", s.mail.Ledger()[0].Recipient)
	s.awaitState("request:inside", "DEAD")
}
