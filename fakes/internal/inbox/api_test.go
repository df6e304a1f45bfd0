package inbox

import (
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func getJSON(t *testing.T, address string, v any) {
	t.Helper()
	status, text := request(t, "GET", address, "")
	require.Equal(t, http.StatusOK, status, text)
	require.NoError(t, json.Unmarshal([]byte(text), v))
}

func TestDeletedMessagesEvictNoOther(t *testing.T) {
	for name, opt := range map[string]Options{"by count": {MaxMessages: 3}, "by size": {MaxBytes: 6000}} {
		for _, transport := range append(Providers(), "smtp") {
			t.Run(name+" "+transport, func(t *testing.T) {
				in := start(t, opt)
				require.Empty(t, send(t, in, transport, "ann@shop.test", "kept"))
				for range 10 {
					require.Empty(t, send(t, in, transport, "bob@shop.test", "deleted"))
					request(t, "DELETE", in.URL+"/api/v1/search?query=deleted", "")
				}
				var m struct{ Text string }
				getJSON(t, in.URL+"/api/v1/message/latest?query=kept", &m)
				require.Contains(t, m.Text, "hello")
				require.LessOrEqual(t, len(messages(in)), 5)
				require.Len(t, in.Ledger(), 11)
				if transport == "twilio" {
					var list struct{ Messages []struct{ Body string } }
					getJSON(t, in.Addrs[transport]+"/2010-04-01/Accounts/AC1/Messages.json", &list)
					require.Len(t, list.Messages, len(messages(in)))
					require.Equal(t, "kept hello", list.Messages[len(list.Messages)-1].Body)
				}
			})
		}
	}
}

func TestResendsImageWithAContentIDIsInline(t *testing.T) {
	in := start(t, Options{})
	request(t, "POST", in.Addrs["resend"]+"/emails", `{"from":"shop@shop.test","to":"ann@shop.test","subject":"Hi","html":"<img src=cid:logo>",
		"attachments":[{"filename":"logo.png","content":"AQL/","content_id":"logo"},{"filename":"bill.pdf","content":"AQL/"}]}`)
	type files []struct{ FileName string }
	var m struct{ Inline, Attachments files }
	getJSON(t, in.URL+"/api/v1/message/latest", &m)
	require.Equal(t, files{{"logo.png"}}, m.Inline)
	require.Equal(t, files{{"bill.pdf"}}, m.Attachments)
}

func TestAForeignPageCannotSendThroughAProvider(t *testing.T) {
	in := start(t, Options{})
	form := url.Values{
		"Action": {"SendEmail"}, "Source": {"shop@shop.test"}, "Destination.ToAddresses.member.1": {"ann@shop.test"},
		"Message.Subject.Data": {"Hi"}, "Message.Body.Text.Data": {"hello"},
	}.Encode()
	post := func(provider, header, value string) int {
		req, err := http.NewRequest("POST", in.Addrs[provider], strings.NewReader(form))
		require.NoError(t, err)
		req.Header = http.Header{"Content-Type": {"application/x-www-form-urlencoded"}, header: {value}}
		resp, err := http.DefaultClient.Do(req)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		return resp.StatusCode
	}
	for _, provider := range Providers() {
		for _, h := range [][2]string{{"Origin", "http://other.test"}, {"Origin", "null"}, {"Origin", in.URL}, {"Sec-Fetch-Site", "cross-site"}} {
			require.Equal(t, http.StatusForbidden, post(provider, h[0], h[1]), provider, h)
		}
	}
	require.Empty(t, in.Ledger())
	require.Equal(t, http.StatusOK, post("ses", "Sec-Fetch-Mode", "cors"), "Node's fetch sends this")
	require.Equal(t, http.StatusOK, post("ses", "Origin", in.Addrs["ses"]))
}

func TestAddingARuleNamesTheTransportsIfItMissesSome(t *testing.T) {
	in := start(t, Options{})
	warnings := func(match, action string) string {
		status, text := request(t, "POST", in.URL+"/rules", `{"match":{`+match+`},"action":`+action+`}`)
		require.Equal(t, http.StatusCreated, status, text)
		var added struct{ Warnings []string }
		require.NoError(t, json.Unmarshal([]byte(text), &added))
		return strings.Join(added.Warnings, "\n")
	}
	const rcpt = `{"stage":"rcpt","kind":"reply","code":451}`
	warning := warnings(`"recipient":"ann@shop.test"`, rcpt)
	require.Contains(t, warning, "r1 applies only to SMTP")
	suggested := warning[strings.Index(warning, "{"):]
	require.Contains(t, warnings(`"recipient":"ann@shop.test"`, suggested), "r2 applies only to resend, ")
	for _, transport := range emailTransports {
		require.NotEmpty(t, send(t, in, transport, "ann@shop.test", "hi"), transport)
	}
	require.Empty(t, warnings(`"transport":"smtp"`, rcpt))
	require.Empty(t, warnings("", `{"stage":"stored","kind":"drop"}`))
}

func TestAResetArmsAFixedFaultAddressAgain(t *testing.T) {
	in := start(t, Options{})
	for transport, to := range map[string]string{"smtp": "ann+fault-rcpt-451-x1@shop.test", "resend": "ann+fault-request-503-x1@shop.test"} {
		for range 2 {
			require.NotEmpty(t, send(t, in, transport, to, "hi"))
			request(t, "DELETE", in.URL+"/api/v1/messages", "")
			require.Empty(t, send(t, in, transport, to, "hi"))
			request(t, "POST", in.URL+"/reset", "")
		}
	}
}
