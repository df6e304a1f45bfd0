package monolith

import (
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The rules are tested in package bounce. This shows that monolithd's settings reach them.
func TestBounceChangesTheOrdersEmail(t *testing.T) {
	t.Parallel()
	s := startShop(t, map[string]string{"WEBHOOK_ADDR": "127.0.0.1:0", "BOUNCE_ADDRESS": "bounces@example.test"})
	s.order("o1", "anna")
	s.awaitEmail("o1", "sent")
	attempt := s.mail.Ledger()[0]
	require.Equal(t, "bounces@example.test", attempt.Sender)

	addr := regexp.MustCompile(`"webhook_addr":"(.+?)"`).FindStringSubmatch(s.log.String())[1]
	response, err := http.Post("http://"+addr+"/webhooks/email", "message/rfc822", strings.NewReader(
		"Content-Type: multipart/report; boundary=b\n\n--b\nContent-Type: message/delivery-status\n\nAction: failed\nStatus: 5.1.1\n\n"+
			"--b\nContent-Type: text/rfc822-headers\n\nMessage-ID: "+attempt.MessageID+"\n\n--b--\n"))
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	s.awaitEmail("o1", "bounced")
}
