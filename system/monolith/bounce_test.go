package monolith

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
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

func TestDeliveryEventSettlesAnUnknownEmailAndItsAlert(t *testing.T) {
	t.Parallel()
	const password = "0123456789abcdef0123"
	s := startShop(t, map[string]string{
		"WEBHOOK_ADDR": "127.0.0.1:0", "POSTMARK_WEBHOOK_PASSWORD": password, "POLICY": "at-most-once", "RECONCILER_INTERVAL": "20ms",
	}, smtp.On(smtp.StageStored, smtp.Drop))
	s.order("o1", "anna")
	const open = `SELECT count(*) FROM alerts WHERE kind = 'mail-unknown' AND resolved_at IS NULL`
	s.eventually("the alert is raised", func() bool { return one[int](s, open) == 1 })

	addr := regexp.MustCompile(`"webhook_addr":"(.+?)"`).FindStringSubmatch(s.log.String())[1]
	attempt := s.mail.Ledger()[0]
	response, err := http.Post("http://postmark:"+password+"@"+addr+"/webhooks/postmark", "application/json", strings.NewReader(
		fmt.Sprintf(`{"RecordType":"Delivery","Recipient":%q,"Metadata":{"message_ref1":%q}}`, attempt.Recipient, attempt.MessageID)))
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	s.awaitEmail("o1", "sent")
	s.eventually("the alert is resolved", func() bool { return one[int](s, open) == 0 })
	s.operate(func(ctx context.Context, o Operator) {
		story, err := o.Trace(ctx, key("o1"))
		require.NoError(t, err)
		require.NotNil(t, story.Mails[0].DeliveredAt)
		require.Contains(t, strings.Join(story.Findings, "\n"), "it arrived")
	})
}

func TestBounceOfAnotherCopyChangesNoOrderOrRequest(t *testing.T) {
	t.Parallel()
	const password = "0123456789abcdef0123"
	s := startShop(t, map[string]string{"WEBHOOK_ADDR": "127.0.0.1:0", "POSTMARK_WEBHOOK_PASSWORD": password, "TEMPLATES": imageTemplate(t)})
	s.order("o1", "anna")
	s.awaitEmail("o1", "sent")
	s.request("r1", ordinaryFields, http.StatusCreated)
	s.awaitState("request:r1", "SENT")
	addr := regexp.MustCompile(`"webhook_addr":"(.+?)"`).FindStringSubmatch(s.log.String())[1]

	for _, step := range []struct {
		event, id string
		bounced   bool
	}{{"SoftBounce", "b", true}, {"Delivery", "a", false}, {"SoftBounce", "a", true}} {
		for _, attempt := range s.mail.Ledger() {
			response, err := http.Post("http://postmark:"+password+"@"+addr+"/webhooks/postmark", "application/json", strings.NewReader(fmt.Sprintf(
				`{"Type":%q,"MessageID":%q,"Recipient":%q,"Metadata":{"message_ref1":%q}}`, step.event, step.id, attempt.Recipient, attempt.MessageID)))
			require.NoError(t, err)
			require.NoError(t, response.Body.Close())
		}
		_, order := s.call("GET", "/orders/o1", "")
		require.Equal(t, step.bounced, order["email"] == "bounced", step)
		_, request := s.call("GET", "/notifications/r1", "")
		require.Equal(t, step.bounced, request["provider_reports"] != nil, step)
		s.operate(func(ctx context.Context, o Operator) {
			story, err := o.Trace(ctx, key("o1"))
			require.NoError(t, err)
			require.Len(t, story.Mails[0].Reports, 1)
			require.Equal(t, step.bounced, strings.Contains(strings.Join(story.Findings, "\n"), "does not have it"), step)
		})
	}
}

// Made-up sign-ups give the same replies, and must not stop real tickets.
func TestARelayThatRejectsEverybodyCausesNoPauseOrFailover(t *testing.T) {
	t.Parallel()
	const orders = 120
	backup := smtp.New(t)
	vars := map[string]string{
		"BACKUP_SMTP_ADDR": backup.Addr(), "POLICY": "at-most-once", "RETRY_DELAYS": "1h", "SEND_DEADLINE": "5m", "LEASE": "10m",
		"WORKERS": "8", // each email in flight makes the required run longer
	}
	s := startShop(t, vars, smtp.On(smtp.StageRcpt, smtp.Reply).Code(550).Text("Unrouteable address").To("c*"))
	for i := range orders {
		status, answer := s.call("POST", "/orders", fmt.Sprintf(`{"id":"o%d","recipient":"c%[1]d@mail%d.test","event":"Final"}`, i, i%5))
		require.Equal(t, http.StatusOK, status, answer)
	}
	s.eventually("all are DEAD", func() bool {
		return one[int](s, `SELECT count(*) FROM notifications WHERE status = 'DEAD' AND attempts = 1`) == orders
	})
	require.Zero(t, one[int](s, `SELECT count(*) FROM suppressions`))
	require.Contains(t, one[string](s, `SELECT details FROM alerts WHERE kind = 'relay-rejects-all'`), s.mail.Addr())
	s.order("real", "anna")
	s.awaitEmail("real", "sent")
	require.Zero(t, backup.Totals().Stored)
}

func TestABounceInTheProvidersListSuppressesNobody(t *testing.T) {
	t.Parallel()
	s := startShop(t, nil)
	s.order("o1", "anna")
	s.awaitEmail("o1", "sent")
	row, err := s.emails.ByKey(t.Context(), key("o1"))
	require.NoError(t, err)
	for suppressed, event := range []string{"bounced", "suppressed"} {
		require.NoError(t, s.shared().RecordReturned(t.Context(), row, "1", event))
		require.Equal(t, suppressed, one[int](s, `SELECT count(*) FROM suppressions`), event)
	}
}
