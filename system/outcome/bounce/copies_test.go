package bounce

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"mailproof/system/delivery"
	"mailproof/system/delivery/copies"
	"mailproof/system/outcome/resendhook"
)

// sentCopies returns a SENT email of which so many copies can exist.
func (f *fixture) sentCopies(name string, copies int) message {
	f.t.Helper()
	m := f.sent(name)
	f.exec(`UPDATE notifications SET unsettled = $1 WHERE id = $2`, copies, m.row.ID)
	return m
}

// reportCopy posts "+a" as the delivery of the copy with the id a, and "-a" as its bounce. Without an id,
// the delivery is Mailgun's, and the bounce is an email.
func (f *fixture) reportCopy(m message, event string) {
	f.t.Helper()
	if event == "-" {
		f.postEmail(m.hardBounce())
		return
	}
	if event == "+" {
		assert.Equal(f.t, http.StatusOK, viaMailgun(f, m, `"event":"delivered"`, testToken))
		return
	}
	fields := sesBounce("Permanent", "General", "")
	if event[0] == '+' {
		fields = `"notificationType":"Delivery","delivery":{"recipients":["{to}"]}`
	}
	body := strings.Replace(f.sesEvent(m, fields), `"messageId":"0100-1"`, fmt.Sprintf(`"messageId":%q`, event[1:]), 1)
	assert.Equal(f.t, http.StatusOK, f.post("ses", body, basic(testToken)))
}

// decisiveEvent applies the rules for the readers of mail.events.
func (f *fixture) decisiveEvent(m message) string {
	f.t.Helper()
	return f.query(`SELECT event_type FROM outbox WHERE payload->>'dedupe_key' = $1
		ORDER BY (payload->>'version')::int DESC, event_type = 'EmailBounced' DESC, event_type = 'EmailCancelTooLate' DESC LIMIT 1`, m.row.DedupeKey)
}

func permutations(events []string) (all [][]string) {
	if len(events) == 1 {
		return [][]string{events}
	}
	for _, rest := range permutations(events[1:]) {
		for i := range len(rest) + 1 {
			all = append(all, append(append(rest[:i:i], events[0]), rest[i:]...))
		}
	}
	return all
}

func TestBounceOverrulesOnlyTheDeliveryOfItsCopy(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for i, c := range []struct {
		name    string
		copies  int
		events  string
		arrived bool
	}{
		{"the other copy bounces", 2, "+a -b", true},
		{"the ids prove a second copy", 1, "+a -b", true},
		{"the same copy bounces", 2, "+a -a", false},
		{"both copies bounce", 2, "+a -b -a", false},
		{"one of two delivered copies bounces", 2, "+a +b -a", true},
		{"the only copy bounces without an id", 1, "+a -", false},
		{"the only copy is delivered without an id", 1, "+ -a", false},
		{"no report about the only copy has an id", 1, "+ -", false},
		{"one of two copies bounces without an id", 2, "+queued-1 -", true},
		{"no report about two copies has an id", 2, "+ -", true},
		{"as many copies bounce as can exist", 2, "+a -b -", false},
		{"nothing is delivered", 2, "-b", false},
	} {
		want := "EmailBounced"
		if c.arrived {
			want = "EmailSent"
		}
		check := func(m message, how any) {
			t.Helper()
			delivered, err := copies.Of(t.Context(), f.DB, m.row.ID)
			require.NoError(t, err)
			assert.Equal(t, c.arrived, delivered.DespiteBounce, "%s: %v", c.name, how)
			assert.Equal(t, want, f.decisiveEvent(m), "%s: %v", c.name, how)
		}
		for j, order := range permutations(strings.Fields(c.events)) {
			m := f.sentCopies(fmt.Sprintf("guest%d-%d", i, j), c.copies)
			for _, event := range order {
				f.reportCopy(m, event)
			}
			check(m, order)
			assert.True(t, f.isSuppressed(m.to), "a hard bounce of any copy suppresses")
			before := f.outcome(m)
			for _, event := range order {
				f.reportCopy(m, event)
			}
			assert.Equal(t, before, f.outcome(m), "%s: %v repeated", c.name, order)
		}
		m := f.sentCopies(fmt.Sprint("guest", i), c.copies)
		var posts sync.WaitGroup
		for event := range strings.FieldsSeq(c.events) {
			posts.Go(func() { f.reportCopy(m, event) })
		}
		posts.Wait()
		check(m, "at once")
	}
}

func TestEventsOfADeliveryAndTheBounceOfAnotherCopy(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	first := f.sentCopies("first", 2)
	f.reportCopy(first, "+a")
	f.reportCopy(first, "-b")
	assert.Equal(t, "SENT arrived EmailSent", f.outcome(first))

	late := f.sentCopies("late", 2)
	f.reportCopy(late, "-b")
	f.exec(`DELETE FROM outbox`) // as its retention does
	f.reportCopy(late, "+a")
	assert.Equal(t, "SENT arrived EmailSent", f.outcome(late))

	cancelled := f.sentCopies("cancelled", 2)
	f.reportCopy(cancelled, "-b")
	_, err := f.Store.Intake().Cancel(t.Context(), delivery.CancelRequest{BookingID: "b1", DedupeKey: cancelled.row.DedupeKey, Generation: 1})
	require.NoError(t, err)
	f.reportCopy(cancelled, "+a")
	assert.Equal(t, "EmailCancelTooLate", f.decisiveEvent(cancelled))
}

func TestReportsOfAnEarlierReleaseNameNoCopy(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for copies, want := range map[int]string{1: "EmailBounced", 2: "EmailSent"} {
		m := f.sentCopies(fmt.Sprint("delivered", copies), copies)
		f.exec(`INSERT INTO provider_deliveries (notification_id) VALUES ($1)`, m.row.ID)
		f.reportCopy(m, "-b")
		assert.Equal(t, want, f.decisiveEvent(m))
	}
}

func TestResendsCopiesAreToldApart(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	handler, err := resendhook.New(resendhook.Config{
		Secret: "whsec_" + base64.StdEncoding.EncodeToString([]byte(testToken)), Store: f.Store.Outcomes(), Reports: resendhook.Reports{DB: f.DB},
		Tag: "key", KeyOf: func(tag string) (string, bool) { return tag, true }, Count: f.seen, Log: f.Log, Timeout: time.Minute,
	})
	require.NoError(t, err)
	m := f.sentCopies("anna", 2)
	for _, step := range []struct{ event, id, want string }{
		{"bounced", "b", "EmailBounced"}, {"delivered", "a", "EmailSent"}, {"bounced", "b", "EmailSent"}, {"bounced", "a", "EmailBounced"},
	} {
		body := fmt.Sprintf(`{"type":"email.%s","data":{"email_id":%q,"tags":{"key":%q}}}`, step.event, step.id, m.row.DedupeKey)
		timestamp, mac := fmt.Sprint(time.Now().Unix()), hmac.New(sha256.New, []byte(testToken))
		_, _ = mac.Write([]byte("1." + timestamp + "." + body))
		request, response := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(body)), httptest.NewRecorder()
		request.Header = http.Header{
			"Svix-Id": {"1"}, "Svix-Timestamp": {timestamp}, "Svix-Signature": {"v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))},
		}
		handler.ServeHTTP(response, request)
		require.Equal(t, http.StatusOK, response.Code)
		require.Equal(t, step.want, f.decisiveEvent(m), step)
	}
}
