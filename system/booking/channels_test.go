package booking

import (
	"encoding/json"
	"net/http"
	"testing"
	"testing/fstest"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/platform/migrate"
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

func TestABookingOfAnEarlierReleaseGoesByEmail(t *testing.T) {
	t.Parallel()
	url, old, files := servers.EmptyDatabase(t), schema, fstest.MapFS{}
	for _, name := range []string{"00001_bookings.sql", "00002_booking_mails.sql", "00003_bounced.sql"} {
		text, err := migrations.ReadFile("migrations/" + name)
		require.NoError(t, err)
		files["migrations/"+name] = &fstest.MapFile{Data: text}
	}
	old.Files = files
	require.NoError(t, migrate.UpURL(t.Context(), url, old))
	pool, err := pgxpool.New(t.Context(), url)
	require.NoError(t, err)
	defer pool.Close()
	_, err = pool.Exec(t.Context(), `INSERT INTO bookings (id, status, recipient) VALUES ('b1', 'NEW', 'a@example.test')`)
	require.NoError(t, err)
	require.NoError(t, Migrate(t.Context(), url))

	f := &fixture{pool: pool, service: NewService(pool, ServiceConfig{})}
	_, created, err := f.service.Create(t.Context(), Request{ID: "b1", Recipient: "a@example.test"})
	require.NoError(t, err)
	require.False(t, created)
	_, _, err = f.service.Transition(t.Context(), Confirm, "b1", 0)
	require.NoError(t, err)
	event := f.outbox(t)[0]
	require.Equal(t, contract.EventVersion, event.Version)
	require.Empty(t, event.Channels)
}
