package smtp_test

import (
	"encoding/json"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	netmail "net/mail"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
	"mailproof/internal/testwait"
)

// bounceReceiver responds to every report with one status.
func bounceReceiver(t *testing.T, status int) (url string, reports chan string) {
	reports = make(chan string, 20)
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		reports <- string(body)
		w.Header().Set("Location", "/elsewhere")
		w.WriteHeader(status)
	}))
	t.Cleanup(srv.Close)
	return srv.URL, reports
}

func callControl(srv *smtp.Server, method, path string) []byte {
	w := httptest.NewRecorder()
	srv.Control().ServeHTTP(w, httptest.NewRequest(method, "http://localhost"+path, nil))
	return w.Body.Bytes()
}

// awaitBounces returns GET /bounces once it has so many attempts and waiting reports.
func awaitBounces(t *testing.T, srv *smtp.Server, attempts, waiting int) string {
	t.Helper()
	var body []byte
	testwait.Until(t, func() bool {
		var got struct {
			Bounces []any
			Waiting int
		}
		body = callControl(srv, http.MethodGet, "/bounces")
		return json.Unmarshal(body, &got) == nil && len(got.Bounces) == attempts && got.Waiting == waiting
	}, "%d attempts are recorded and %d bounces wait", attempts, waiting)
	return string(body)
}

func sendAccepted(t *testing.T, srv *smtp.Server, to ...string) {
	t.Helper()
	_, err := send(t, srv.Addr(), "k1", to...)
	require.NoError(t, err)
}

// reportParts returns the three parts of a multipart/report (RFC 6522), each after its type.
func reportParts(t *testing.T, raw string) (parts []string) {
	t.Helper()
	email, err := netmail.ReadMessage(strings.NewReader(raw))
	require.NoError(t, err)
	require.Equal(t, "<a@example.com>", email.Header.Get("To"))
	mediaType, params, err := mime.ParseMediaType(email.Header.Get("Content-Type"))
	require.NoError(t, err)
	require.Equal(t, "multipart/report", mediaType)
	reader := multipart.NewReader(email.Body, params["boundary"])
	for range 3 {
		part, err := reader.NextPart()
		require.NoError(t, err)
		content, err := io.ReadAll(part)
		require.NoError(t, err)
		parts = append(parts, part.Header.Get("Content-Type")+"\n"+string(content))
	}
	require.Contains(t, parts[1], "message/"+params["report-type"]+"\n")
	return parts
}

func TestBounceIsAStandardReportAboutOneRecipient(t *testing.T) {
	bounce := smtp.On(smtp.StageLifecycle, smtp.Bounce).Key("k1").For(time.Hour)
	rules := []smtp.Rule{
		bounce.To("gone*").Rule(), bounce.To("full@*").Error("Transient").Rule(), bounce.To("own@*").Code(554).Text("a\nb").Rule(),
	}
	for to, want := range map[string]string{
		"gone@x.test":                          "rfc822; gone@x.test\r\nAction: failed\r\nStatus: 5.1.1\r\nDiagnostic-Code: smtp; 550 5.1.1 No such user\r\n",
		"goneü@x.test":                         "Final-Recipient: utf-8; goneü@x.test",
		"full@x.test":                          "Status: 5.2.2",
		"own@x.test":                           "smtp; 554 5.6.0 a b\r\n",
		"a+fault-lifecycle-bounce-1h@x.test":   "Status: 5.1.1",
		"a+fault-lifecycle-complain-1h@x.test": "message/feedback-report\nFeedback-Type: abuse",
	} {
		t.Run(to, func(t *testing.T) {
			url, reports := bounceReceiver(t, http.StatusOK)
			srv := start(t, smtp.Options{BounceURL: url, Rules: rules})
			sendAccepted(t, srv, "fine@x.test", to)
			awaitBounces(t, srv, 0, 1)
			srv.Advance(time.Hour)
			require.Contains(t, awaitBounces(t, srv, 1, 0), `"code":200`)
			parts := reportParts(t, <-reports)
			require.Contains(t, parts[1], want)
			require.Contains(t, parts[2], "Message-ID: <k1@example.com>")
			require.NotContains(t, parts[2], "Hello")
			require.Empty(t, srv.Ledger()[0].Fault)
			require.Contains(t, srv.Ledger()[1].Fault, "lifecycle:")
		})
	}
}

const (
	bouncesSoon = "a+fault-lifecycle-bounce-1ms@x.test"
	bouncesLate = "a+fault-lifecycle-bounce-1h@x.test"
)

func TestBounceIsRepeatedAndFollowsNoRedirect(t *testing.T) {
	url, reports := bounceReceiver(t, http.StatusTemporaryRedirect)
	srv := start(t, smtp.Options{BounceURL: url})
	sendAccepted(t, srv, bouncesSoon)
	testwait.Until(t, func() bool {
		srv.Advance(10 * time.Hour)
		return len(reports) >= 8
	}, "eight attempts have arrived")
	awaitBounces(t, srv, 8, 0)
	require.Len(t, reports, 8)
}

func TestBounceReachesOnlyLoopbackUnlessAllowed(t *testing.T) {
	for remote, want := range map[bool]string{false: "not a loopback", true: `"code":200`} {
		url, _ := bounceReceiver(t, http.StatusOK)
		url = strings.Replace(url, "127.0.0.1", "0.0.0.0", 1) // the same receiver, by an address that is not loopback
		srv := start(t, smtp.Options{BounceURL: url + "/secret", RemoteWebhooks: remote})
		sendAccepted(t, srv, bouncesSoon)
		list := awaitBounces(t, srv, 1, 0)
		require.Contains(t, list, want)
		require.NotContains(t, list, "secret")
	}
}

func TestBounceIsDroppedByResetAndClose(t *testing.T) {
	url, reports := bounceReceiver(t, http.StatusOK)
	srv := start(t, smtp.Options{BounceURL: url})
	sendAccepted(t, srv, bouncesLate)
	callControl(srv, http.MethodPost, "/reset")
	awaitBounces(t, srv, 0, 0)
	sendAccepted(t, srv, bouncesSoon, bouncesLate)
	awaitBounces(t, srv, 1, 1)
	require.NoError(t, srv.Close())
	require.Len(t, reports, 1)
}

func TestBounceThatCannotBePostedIsRefused(t *testing.T) {
	srv, bounce := start(t, smtp.Options{}), smtp.On(smtp.StageLifecycle, smtp.Bounce)
	_, err := send(t, srv.Addr(), "k1", bouncesSoon)
	require.ErrorContains(t, err, "--bounce-url")
	for want, rule := range map[string]smtp.Rule{
		"--bounce-url": bounce.Rule(), "action.error": bounce.Error("Soft").Rule(), "action.code": bounce.Code(250).Rule(),
	} {
		_, err = srv.AddRule(rule)
		require.ErrorContains(t, err, want)
	}
	_, err = smtp.Start(smtp.Options{BounceURL: "/webhooks/email"})
	require.ErrorContains(t, err, "bounce URL")
}
