package resendhook

import (
	"context"
	"crypto/hmac"
	"crypto/sha1" // Twilio's choice
	"encoding/base64"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/platform/logging"
	"mailproof/system/platform/retry"
)

// Twilio answers Twilio's status callbacks. Their signed URL names the row, so each proves that Twilio has accepted
// that SMS. Twilio repeats a callback only for some seconds. So it counts as a late answer to the request, whatever
// the row is doing, and is not postponed until the attempt has ended.
//
// Success is a 204, because Twilio counts any other reply without a Content-Type as a failure (its error 12300).
type Twilio struct {
	AuthToken string
	URL       string // at which Twilio reaches the handler, without a query
	KeyOf     func(query url.Values) (key string, ok bool)
	Store     Store
	Reports   ReportStore
	Count     Counter
	Log       *slog.Logger
	Timeout   time.Duration // of the statements of one request
	// OnFinal, if set, learns that an SMS was delivered, or failed with Twilio's error code. It may be called again
	// for the same SMS. After an error, Twilio repeats the callback.
	OnFinal func(ctx context.Context, row delivery.Row, delivered bool, code string) error
}

// smsReports are the statuses of an SMS that did not reach the phone, and their names among [Events].
var smsReports = map[string]string{"undelivered": "bounced", "failed": "failed", "canceled": "failed"}

// attemptEnds is how long a report waits for its row to become SENT. An SMS may fail before its worker has
// recorded Twilio's answer.
const attemptEnds = 2 * time.Second

func (t Twilio) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := &Handler{cfg: Config{Count: t.Count, Log: t.Log}}
	if err := r.ParseForm(); err != nil {
		h.done(w, Refused, http.StatusBadRequest, "the request was not read")
		return
	}
	if !t.signed(r) {
		h.done(w, Refused, http.StatusUnauthorized, "callback refused: it is not signed with Twilio's auth token for the callback's URL")
		return
	}
	key, ok := t.KeyOf(r.URL.Query())
	report := Report{Event: smsReports[r.PostForm.Get("MessageStatus")], ProviderID: logging.Plain(r.PostForm.Get("MessageSid"), 500)}
	if code := r.PostForm.Get("ErrorCode"); code != "" {
		report.Reason = "Twilio's error " + code
	}
	if !ok || report.ProviderID == "" {
		h.done(w, Ignored, http.StatusNoContent, "callback ignored: it names no SMS")
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), t.Timeout+attemptEnds)
	defer cancel()
	at := []any{logging.DedupeKey, key, logging.ProviderID, report.ProviderID, "type", r.PostForm.Get("MessageStatus")}
	switch res, err := t.record(ctx, key, report, r.PostForm); {
	case err != nil:
		h.done(w, Failing, http.StatusServiceUnavailable, "callback not recorded", append(at, "error", err)...)
	case res == NotYet:
		h.done(w, res, http.StatusServiceUnavailable, "callback comes before the attempt has ended", at...)
	default:
		h.done(w, res, http.StatusNoContent, "callback accepted", at...)
	}
}

func (t Twilio) record(ctx context.Context, key string, report Report, form url.Values) (Result, error) {
	row, err := t.Store.ByKey(ctx, key)
	if errors.Is(err, delivery.ErrNoRow) || err == nil && (row.Channel != contract.SMS || row.Token == 0) {
		return Ignored, nil
	}
	if err != nil {
		return Failing, err
	}
	res := Known
	if row.Status != delivery.Sent {
		out, err := t.Store.AcceptedLate(ctx, row.ID, report.ProviderID)
		if err != nil {
			return Failing, err
		}
		if row = out.Row; out.Applied {
			res = Found
		}
	}
	if delivered := form.Get("MessageStatus") == "delivered"; t.OnFinal != nil && (delivered || report.Event != "") {
		if err := t.OnFinal(ctx, row, delivered, form.Get("ErrorCode")); err != nil {
			return Failing, err
		}
	}
	switch {
	case row.Status != delivery.Sent && row.Status != delivery.Sending:
		return Against, nil
	case report.Event == "":
		return res, nil
	}
	return t.returned(ctx, row, report)
}

// returned stores the report, and publishes EmailBounced unless the row was sent as another message.
func (t Twilio) returned(ctx context.Context, row delivery.Row, report Report) (Result, error) {
	fresh, err := t.Reports.Write(ctx, row.ID, report)
	if fresh {
		t.Count.ProviderReport(row.Type.Lane(), report.Event)
	}
	for end := time.Now().Add(attemptEnds); err == nil && row.Status == delivery.Sending && time.Now().Before(end); {
		if err = retry.Sleep(ctx, 20*time.Millisecond); err == nil {
			row, err = t.Store.ByKey(ctx, row.DedupeKey)
		}
	}
	switch id := row.ProviderMsgID; {
	case err != nil:
		return Failing, err
	case row.Status != delivery.Sent:
		return NotYet, nil
	case id != nil && *id != "" && *id != report.ProviderID:
		return Known, nil
	}
	return Bounced, t.Store.Bounced(ctx, row.DedupeKey)
}

// signed checks X-Twilio-Signature: the HMAC of the URL and of the sorted form. The URL is the configured one, because
// a proxy changes that of the request. Twilio's libraries accept it with and without the port.
func (t Twilio) signed(r *http.Request) bool {
	got, err := base64.StdEncoding.DecodeString(r.Header.Get("X-Twilio-Signature"))
	u, urlErr := url.Parse(t.URL)
	if err != nil || urlErr != nil {
		return false
	}
	var form strings.Builder
	for _, name := range slices.Sorted(maps.Keys(r.PostForm)) {
		for _, value := range slices.Sorted(slices.Values(r.PostForm[name])) {
			form.WriteString(name + value)
		}
	}
	bare := strings.TrimSuffix(u.Host, ":"+u.Port())
	return slices.ContainsFunc([]string{u.Host, bare, bare + ":443"}, func(host string) bool {
		return slices.ContainsFunc(strings.Split(t.AuthToken, ","), func(token string) bool { // NEW,OLD during a rotation
			mac := hmac.New(sha1.New, []byte(token))
			_, _ = mac.Write([]byte(strings.Replace(t.URL, u.Host, host, 1) + "?" + r.URL.RawQuery + form.String()))
			return token != "" && hmac.Equal(got, mac.Sum(nil))
		})
	})
}
