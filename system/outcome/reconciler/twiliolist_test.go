package reconciler

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"mailproof/fakes/providers"
	"mailproof/system/delivery"
	"mailproof/system/provider"
)

const phone = "+447700900123"

type smsRows struct {
	now  time.Time
	rows []delivery.Row
}

func (s smsRows) Now(context.Context) (time.Time, error) { return s.now, nil }

func (s smsRows) SMSTo(context.Context, string, time.Time, time.Time, int) ([]delivery.Row, error) {
	return slices.Clone(s.rows), nil
}

func unknownSMS(text string) delivery.Row {
	row := claimedAt(time.Now(), "request:"+text, phone)
	row.Rendered, row.Unresolved = []byte(text), 1
	return row
}

// lookUp looks for the first row, some time after its attempt.
func lookUp(t *testing.T, url string, later time.Duration, rows ...delivery.Row) (verdict, error) {
	t.Helper()
	bounds, store := Bounds{Lease: time.Minute}, smsRows{time.Now().Add(later), rows}
	settings := provider.TwilioSettings{TwilioURL: url, TwilioAccountSID: "AC1", TwilioAuthToken: "token"}
	l := NewTwilioList(TwilioListConfig{
		URL: settings.TwilioMessagesURL(), Authorization: settings.TwilioAuthorization(), Rows: store, Bounds: bounds, Retention: 24 * time.Hour,
	})
	defer l.Close()
	page, err := l.Lookup(t.Context(), rows[0])
	return evaluate(rows[0], page, store.now, bounds), err
}

func TestWhatTwiliosListProves(t *testing.T) {
	t.Parallel()
	const text, trial = "It’s 4711", "Sent from your Twilio trial account - "
	queued, undelivered := providers.On(providers.StageLifecycle, providers.Defer).For(time.Hour), providers.On(providers.StageLifecycle, providers.Undelivered)
	for name, c := range map[string]struct {
		to, body string // of the one message that Twilio has
		rules    []providers.Builder
		twin     delivery.Status // of another row with the same text; if SENT, the message is its own
		later    time.Duration
		want     Result
		returned string
	}{
		"it is there":                    {to: phone, body: text, want: Found},
		"it is still queued":             {to: phone, body: text, rules: []providers.Builder{queued}, later: time.Hour, want: Found},
		"it was not delivered":           {to: phone, body: text, rules: []providers.Builder{undelivered}, want: Found, returned: "bounced"},
		"a trial account":                {to: phone, body: trial + text, want: Found},
		"it may still come":              {to: phone, body: "It’s 4712", want: Open},
		"only another text":              {to: phone, body: "It’s 4712", later: time.Hour, want: Absent},
		"only another number":            {to: "+447700900124", body: text, later: time.Hour, want: Absent},
		"the message is another row's":   {to: phone, body: text, twin: delivery.Sent, later: time.Hour, want: Absent},
		"it may be another row's":        {to: phone, body: text, twin: delivery.Unknown, later: time.Hour, want: Open},
		"Twilio changed the punctuation": {to: phone, body: "It's 4711", later: time.Hour, want: Open},
		"Twilio hid the code":            {to: phone, body: "It’s ****", later: time.Hour, want: Open},
		"Twilio corrected the number":    {to: "+4407700900123", body: text, later: time.Hour, want: Open},
		"other rows may be deleted":      {to: phone, body: text, later: 24 * time.Hour, want: Open},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			srv := providers.NewTwilio(t, c.rules...)
			rows := []delivery.Row{unknownSMS(text), unknownSMS(text)}
			sender, err := provider.NewTwilioSender(provider.TwilioSettings{TwilioURL: srv.URL, TwilioAccountSID: "AC1", TwilioAuthToken: "token", TwilioFrom: "Shop"}, []string{"test"}, 0)
			require.NoError(t, err)
			sid, err := sender.Send(t.Context(), provider.Message{To: c.to, IdempotencyKey: "k", Bytes: []byte(c.body)}, nil)
			require.NoError(t, err)
			switch c.twin {
			case delivery.Sent:
				rows[1].ProviderMsgID = &sid
			case "":
				rows = rows[:1]
			}
			v, err := lookUp(t, srv.URL, c.later, rows...)
			require.NoError(t, err)
			require.Equal(t, c.want, v.result, v.why)
			require.Equal(t, c.returned, v.returned)
			require.True(t, c.want != Found || v.providerID == sid)
		})
	}
}

func TestTwiliosListIsReadToItsEndOrProvesNothing(t *testing.T) {
	t.Parallel()
	made := func(ago time.Duration) string {
		return fmt.Sprintf(`{"sid":"SM%d","to":%q,"body":"Hi","date_created":%q}`, ago, phone, time.Now().Add(-ago).Format(time.RFC1123Z))
	}
	for second, want := range map[string]Result{
		`{"messages":[` + made(0) + `]}`: Found, `{"messages":[]}`: Absent,
		`{}`: Failing, `{"messages":[{"sid":"SM2"}]}`: Failing, `{"messages":[`: Failing,
	} {
		srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			page := `{"messages":[` + made(time.Hour) + `],"next_page_uri":"/x.json?Page=1"}`
			if r.URL.Query().Has("Page") {
				page = second
			}
			_, _ = io.WriteString(w, page)
		}))
		v, err := lookUp(t, srv.URL, time.Hour, unknownSMS("Hi"))
		srv.Close()
		if err != nil {
			v.result = Failing
		}
		require.Equal(t, want, v.result, second)
	}
}

// Several SMS to one number, with equal texts and lost answers, are looked up in any order.
func TestNoSMSIsFoundOrMissedByAnothersMessage(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		var listed []twilioMessage
		rows := make([]delivery.Row, rapid.IntRange(1, 4).Draw(t, "rows"))
		copies := make([][]string, len(rows))
		for i := range rows {
			rows[i] = unknownSMS(rapid.SampledFrom([]string{"Hi", "Hi", "Ho"}).Draw(t, "text"))
			rows[i].Unresolved = rapid.IntRange(1, 2).Draw(t, "attempts")
			for n := range rapid.IntRange(0, rows[i].Unresolved).Draw(t, "copies") {
				copies[i] = append(copies[i], fmt.Sprint("SM", i, n))
				listed = append(listed, twilioMessage{SID: copies[i][n], Body: string(rows[i].Rendered)})
			}
			if len(copies[i]) > 0 && rapid.Bool().Draw(t, "answered") {
				rows[i].ProviderMsgID = &copies[i][0]
			}
		}
		listed = rapid.Permutation(listed).Draw(t, "list")
		for _, i := range rapid.SliceOfN(rapid.IntRange(0, len(rows)-1), 1, 8).Draw(t, "looks") {
			if rows[i].ProviderMsgID != nil {
				continue
			}
			switch page := compare(rows[i], slices.Delete(slices.Clone(rows), i, i+1), slices.Clone(listed)); {
			case len(page.Lines) > 0:
				require.NotEmpty(t, copies[i])
				require.Contains(t, append(copies[i], ""), page.Lines[0].ProviderID)
				rows[i].ProviderMsgID = &page.Lines[0].ProviderID
			case page.Doubt == "":
				require.Empty(t, copies[i])
				rows[i].Unresolved = 0
			}
		}
	})
}

func TestTwoEqualSMSThatBothArrivedAreFound(t *testing.T) {
	t.Parallel()
	page := compare(unknownSMS("Hi"), []delivery.Row{unknownSMS("Hi")}, []twilioMessage{{SID: "SM1", Body: "Hi"}, {SID: "SM2", Body: "Hi"}})
	require.Equal(t, []Line{{Key: "request:Hi", Event: Stored}}, page.Lines)
}
