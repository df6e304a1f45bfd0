package booking

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
)

func TestATicketByEachChannel(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	a := newAPI(t, f.service)
	const phone = `"phone":"+4915112345678"`
	for _, c := range []struct {
		body   string
		status int
		says   string
	}{
		{`{"id":"both","recipient":"a@example.test","channels":["sms","email"],` + phone + `}`, 201, `"channels":["EMAIL","SMS"]`},
		{`{"id":"both","recipient":"a@example.test","channels":["EMAIL","SMS"],` + phone + `}`, 200, phone},
		{`{"id":"both","recipient":"a@example.test",` + phone + `}`, 409, "other contents"},
		{`{"id":"text","channels":["SMS"],` + phone + `}`, 201, phone},
		{`{"id":"mail","recipient":"a@example.test","phone":"ignored, as by earlier releases"}`, 201, "mail"},
		{`{"id":"mail","recipient":"a@example.test","channels":["EMAIL"]}`, 200, "mail"},
		{`{"channels":["EMAIL","SMS"],` + phone + `}`, 400, "recipient"},
		{`{"channels":["SMS"],"phone":"0151 12345678"}`, 400, "phone must be"},
		{`{"channels":["SMS","SMS"],` + phone + `}`, 400, "twice"},
		{`{"channels":["fax"],` + phone + `}`, 400, "channels must be"},
	} {
		status, body := a.post(t, "/bookings", c.body)
		require.Equal(t, c.status, status, "%s: %s", c.body, body)
		require.Contains(t, body, c.says)
	}
	for _, id := range []string{"both", "text", "mail"} {
		a.post(t, "/bookings/"+id+"/confirm", "")
		a.post(t, "/bookings/"+id+"/cancel", "")
	}
	var versions, channels []int
	for _, e := range f.outbox(t) {
		versions, channels = append(versions, e.Version), append(channels, len(e.Channels))
	}
	require.Equal(t, []int{2, 1, 2, 1, 1, 1}, versions, "an earlier release parks only the confirmations with an SMS")
	require.Equal(t, []int{2, 2, 1, 1, 0, 0}, channels)

	text := mailEvent("text", 1, contract.EmailCancelled)
	text.DedupeKey += ":sms"
	told := []contract.MailEvent{text, mailEvent("both", 3, contract.EmailCancelTooLate), mailEvent("mail", 1, contract.EmailCancelled)}
	require.NoError(t, Mails{Pool: f.pool}.Save(t.Context(), told))
	for id, want := range map[string][2]MailStatus{"both": {MailTooLate, MailPending}, "text": {"", MailCancelled}, "mail": {MailCancelled, ""}} {
		resp, err := http.Get(a.url + "/bookings/" + id)
		require.NoError(t, err)
		_, body := read(t, resp)
		var got struct{ Mail, SMS Mail }
		require.NoError(t, json.Unmarshal([]byte(body), &got))
		require.Equal(t, want, [2]MailStatus{got.Mail.Status, got.SMS.Status}, id)
	}
	unanswered, err := f.service.Unanswered(t.Context(), 0)
	require.NoError(t, err)
	require.Equal(t, []string{"both"}, unanswered)
}
