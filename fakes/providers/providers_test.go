package providers

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/decode"
)

const secret = "s3cr3t-key"

// ask is a request; without a body it is a GET.
type ask struct {
	path, body string
	header     map[string]string
}

type reply struct {
	status int
	header http.Header
	body   string
}

func (a ask) try(s *Server) (reply, error) {
	method := http.MethodPost
	if a.body == "" {
		method = http.MethodGet
	}
	req, err := http.NewRequest(method, s.URL+a.path, strings.NewReader(a.body))
	if err != nil {
		return reply{}, err
	}
	req.Close = true
	req.SetBasicAuth("AC1", secret)
	req.Header.Set("X-Postmark-Server-Token", secret)
	for name, value := range a.header {
		req.Header.Set(name, value)
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return reply{}, err
	}
	defer func() { _ = res.Body.Close() }()
	body, err := io.ReadAll(res.Body)
	return reply{res.StatusCode, res.Header, string(body)}, err
}

func (a ask) do(t *testing.T, s *Server) reply {
	t.Helper()
	r, err := a.try(s)
	require.NoError(t, err)
	return r
}

func (a ask) with(name, value string) ask {
	a.header = map[string]string{name: value}
	return a
}

func post(path, body string) ask { return ask{path: path, body: body} }

func form(path string, pairs ...string) ask {
	v := url.Values{}
	for i := 0; i < len(pairs); i += 2 {
		v.Add(pairs[i], pairs[i+1])
	}
	return post(path, v.Encode())
}

// parts is a multipart form. A name "field@file" makes a file.
func parts(path string, pairs ...string) ask {
	var b bytes.Buffer
	w := multipart.NewWriter(&b)
	for i := 0; i < len(pairs); i += 2 {
		if field, name, ok := strings.Cut(pairs[i], "@"); ok {
			f, _ := w.CreateFormFile(field, name)
			_, _ = io.WriteString(f, pairs[i+1])
		} else {
			_ = w.WriteField(field, pairs[i+1])
		}
	}
	_ = w.Close()
	return post(path, b.String()).with("Content-Type", w.FormDataContentType())
}

func packed(a ask) ask {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, _ = io.WriteString(w, a.body)
	_ = w.Close()
	return post(a.path, b.String()).with("Content-Encoding", "gzip")
}

// received lists what was stored, as "recipient|subject|text".
func received(t *testing.T, s *Server) []string {
	t.Helper()
	var all []string
	for _, a := range s.Ledger() {
		if raw, ok := s.Mail(a.ID); a.Stored {
			require.True(t, ok)
			email := decode.Email(raw)
			all = append(all, a.Recipient+"|"+a.Subject+"|"+strings.TrimSpace(email.Text+email.HTML))
		}
	}
	return all
}

const (
	sesSend  = "/v2/email/outbound-emails"
	sesBulk  = "/v2/email/outbound-bulk-emails"
	gridSend = "/v3/mail/send"
	gunSend  = "/v3/shop.test/messages"
	smsSend  = "/2010-04-01/Accounts/AC1/Messages.json"
	rawEmail = "From: Shop <s@x.test>\r\nTo: \"Doe, Ann\" <a@x.test>, Friends: b@x.test;\r\nBcc: c@x.test\r\nSubject: =?iso-8859-1?q?Gr=FC=DFe?=\r\n\r\nHi"
	gridRest = `"from":{"email":"s@x.test"},"subject":"S","content":[{"type":"text/plain","value":"Hi"}]`
	markRest = `"From":"s@x.test","Subject":"S","TextBody":"Hi"`
)

var rawBase64 = base64.StdEncoding.EncodeToString([]byte(rawEmail))

// plain sends one message to each API, with the status of its success, its throttle and its refusal of a recipient.
var plain = []struct {
	name, provider            string
	ask                       ask
	sent, throttled, rejected int
	throttle, rejection       string
}{
	{"ses v1", SES, form("/", "Action", "SendRawEmail", "Destinations.member.1", "a@x.test", "RawMessage.Data", rawBase64), 200, 400, 400, "<Code>Throttling<", "<Code>MessageRejected<"},
	{"ses v2", SES, post(sesSend, `{"Destination":{"ToAddresses":["a@x.test"]},"Content":{"Raw":{"Data":"`+rawBase64+`"}}}`), 200, 429, 400, "TooManyRequestsException", "MessageRejected"},
	{"sendgrid", SendGrid, post(gridSend, `{"personalizations":[{"to":[{"email":"a@x.test"}]}],`+gridRest+`}`), 202, 429, 400, "X-Ratelimit-Reset", `"errors":[`},
	{"twilio", Twilio, form(smsSend, "To", "+4915112345678", "From", "Shop", "Body", "Hi"), 201, 429, 400, `"code":20429`, `"code":21211`},
	{"mailgun", Mailgun, form(gunSend, "from", "s@x.test", "to", "a@x.test", "subject", "S", "text", "Hi"), 200, 429, 400, "X-Ratelimit-Reset", "not a valid address"},
	{"postmark", Postmark, post("/email", `{"To":"a@x.test",`+markRest+`}`), 200, 429, 422, `"ErrorCode":429`, "Found inactive addresses: a@x.test. Inactive"},
}

func TestWaysOfSendingReachTheLedger(t *testing.T) {
	for name, c := range map[string]struct {
		provider string
		ask      ask
		want     []string
	}{
		"ses v1 simple, its action last": {
			SES, post("/", "Source=s%40x.test&Destination.ToAddresses.member.1=Ann+%3Ca%40x.test%3E&Destination.BccAddresses.member.1=b%40x.test&Message.Subject.Data=S&Message.Body.Html.Data=Hi&Action=SendEmail"),
			[]string{"a@x.test|S|Hi", "b@x.test|S|Hi"},
		},
		"ses v1 raw, to its headers": {SES, form("/", "Action", "SendRawEmail", "RawMessage.Data", rawBase64), []string{"a@x.test|Grüße|Hi", "b@x.test|Grüße|Hi", "c@x.test|Grüße|Hi"}},
		"ses v1 raw, to its destinations": {
			SES, form("/", "Action", "SendRawEmail", "Destinations.member.1", "z@x.test", "RawMessage.Data", rawBase64, "Padding", strings.Repeat("x", 70_000)),
			[]string{"z@x.test|Grüße|Hi"},
		},
		"ses v1 bulk": {
			SES, form("/", "Action", "SendBulkTemplatedEmail", "Source", "s@x.test", "Template", "T", "DefaultTemplateData", `{"n": 1}`,
				"Destinations.member.1.Destination.ToAddresses.member.1", "a@x.test",
				"Destinations.member.2.Destination.ToAddresses.member.1", "b@x.test", "Destinations.member.2.ReplacementTemplateData", `{"n":12345678901234567890}`),
			[]string{`a@x.test|template T {"n":1}|{"n":1}`, `b@x.test|template T {"n":12345678901234567890}|{"n":12345678901234567890}`},
		},
		"ses v2 template in the request": {
			SES, post(sesSend, `{"FromEmailAddress":"s@x.test","Destination":{"ToAddresses":["a@x.test"],"CcAddresses":["a@x.test"]},"Content":{"Template":{
				"TemplateContent":{"Subject":"Order {{ order.id }}","Text":"{{{name}}} {{other}}"},"TemplateData":"{\"order\":{\"id\":7},\"name\":\"Ann\"}"}}}`),
			[]string{"a@x.test|Order 7|Ann {{other}}"},
		},
		"sendgrid personalizations, packed": {
			SendGrid, packed(post(gridSend, `{"from":{"email":"s@x.test"},"subject":"For -n-","content":[{"type":"text/plain","value":"Hi -n-"}],"personalizations":[
				{"to":[{"email":"a@x.test","name":"A <1>, \"x\""}],"cc":[{"email":"c@x.test"}],"substitutions":{"-n-":"Ann"}},
				{"to":[{"email":"b@x.test"}],"subject":"Own","substitutions":[]}]}`)),
			[]string{"a@x.test|For Ann|Hi Ann", "c@x.test|For Ann|Hi Ann", "b@x.test|Own|Hi -n-"},
		},
		"sendgrid template": {
			SendGrid, post(gridSend, `{"from":{"email":"s@x.test"},"template_id":"d-1","personalizations":[{"to":[{"email":"a@x.test"}],"dynamic_template_data":{"b":2,"a":1}}]}`),
			[]string{`a@x.test|template d-1 {"a":1,"b":2}|{"a":1,"b":2}`},
		},
		"mailgun lists": {
			Mailgun, parts(gunSend, "from", "Shop <s@x.test>", "to[0]", `"Doe, Ann" <a@x.test>, b@x.test`, "Bcc", "c@x.test", "subject", "S", "html", "Hi"),
			[]string{"a@x.test|S|Hi", "b@x.test|S|Hi", "c@x.test|S|Hi"},
		},
		"mailgun with every field in an array": {
			Mailgun, parts(gunSend, "from[]", "s@x.test", "to[]", "a@x.test", "subject[]", "S", "text[0]", "Hi"),
			[]string{"a@x.test|S|Hi"},
		},
		"mailgun recipient-variables": {
			Mailgun, form(gunSend, "from", "s@x.test", "to", "Ann <a@x.test>", "to", "b@x.test", "subject", "Order %recipient.n%", "text", "%recipient_email%",
				"recipient-variables", `{"a@x.test":{"n":1},"b@x.test":{"n":2}}`),
			[]string{"a@x.test|Order 1|a@x.test", "b@x.test|Order 2|b@x.test"},
		},
		"mailgun mime":   {Mailgun, parts(gunSend+".mime", "to", "z@x.test", "message@m.eml", rawEmail), []string{"z@x.test|Grüße|Hi"}},
		"postmark, case": {Postmark, post("/Email/", `{"from":"s@x.test","TO":"\"Doe, Ann\" <a@x.test>,b@x.test","cc":null,"subject":"S","htmlbody":"Hi"}`), []string{"a@x.test|S|Hi", "b@x.test|S|Hi"}},
		"postmark templates": {
			Postmark, post("/email/batchWithTemplates", `{"Messages":[{"From":"s@x.test","To":"a@x.test","TemplateId":7,"TemplateModel":{}},{"From":"s@x.test","To":"b@x.test","TemplateId":0,"TemplateAlias":"w"}]}`),
			[]string{"a@x.test|template 7|", "b@x.test|template w|"},
		},
		"postmark bulk": {
			Postmark, post("/email/bulk", `{"From":"s@x.test","Subject":"{{n}}","TextBody":"Hi","Messages":[{"To":"a@x.test","TemplateModel":{"n":1}},{"To":"b@x.test","TemplateModel":{"n":2}}]}`),
			[]string{"a@x.test|1|Hi", "b@x.test|2|Hi"},
		},
		"twilio": {Twilio, form(smsSend, "To", "whatsapp:+1 (415) 555-0100", "MessagingServiceSid", "MG1", "Body", "Grüße"), []string{"whatsapp:+14155550100|Grüße|Grüße"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := forTest(t, c.provider, nil)
			r := c.ask.do(t, s)
			require.Less(t, r.status, 300, r.body)
			require.Equal(t, c.want, received(t, s))
			require.Zero(t, s.Totals().Breaches)
		})
	}
}

func TestAttachmentsAreKept(t *testing.T) {
	for provider, a := range map[string]ask{
		SES: post(sesSend, `{"FromEmailAddress":"s@x.test","Destination":{"ToAddresses":["a@x.test"]},
			"Content":{"Simple":{"Subject":{"Data":"S"},"Body":{"Text":{"Data":"Hi"}},"Attachments":[{"FileName":"ü.pdf","RawContent":"JVBERg=="}]}}}`),
		SendGrid: post(gridSend, `{"personalizations":[{"to":[{"email":"a@x.test"}]}],"attachments":[{"filename":"ü.pdf","content":"JVBERg=="}],`+gridRest+`}`),
		Mailgun:  parts(gunSend, "from", "s@x.test", "to", "a@x.test", "text", "Hi", "attachment[0]@ü.pdf", "%PDF"),
		Postmark: post("/email", `{"To":"a@x.test","Attachments":[{"Name":"ü.pdf","Content":"JVBERg=="}],`+markRest+`}`),
	} {
		t.Run(provider, func(t *testing.T) {
			s := forTest(t, provider, nil)
			a.do(t, s)
			require.Contains(t, ask{path: "/_control/mails/1"}.do(t, s).body, "ü.pdf")
			require.Equal(t, "%PDF", ask{path: "/_control/mails/1/attachments/0"}.do(t, s).body)
		})
	}
}

func TestFaultsSpeakEachDialect(t *testing.T) {
	for _, c := range plain {
		t.Run(c.name, func(t *testing.T) {
			s := forTest(t, c.provider, []Builder{
				On(StageRequest, Reply).Code(429).Times(1), On(StageEntry, Reply).Code(422).Times(1),
				On(StageStored, Drop).Times(1), On(StageStored, Reply).Code(500).Times(1),
			})
			r := c.ask.do(t, s)
			require.Equal(t, c.throttled, r.status)
			require.Contains(t, fmt.Sprint(r.header, r.body), c.throttle)
			require.Empty(t, r.header.Get("Retry-After"))
			r = c.ask.do(t, s)
			require.Equal(t, c.rejected, r.status)
			require.Contains(t, fmt.Sprint(r.header, r.body), c.rejection)
			_, err := c.ask.try(s)
			require.Error(t, err)
			require.Equal(t, 500, c.ask.do(t, s).status)
			require.Equal(t, c.sent, c.ask.do(t, s).status)

			var got [][2]int
			for _, a := range s.Ledger() {
				require.Equal(t, c.provider, a.Transport)
				got = append(got, [2]int{a.Code, a.Copy})
			}
			require.Equal(t, [][2]int{{429, 0}, {c.rejected, 0}, {0, 1}, {500, 2}, {c.sent, 3}}, got)
			for _, path := range []string{"/ledger", "/sessions", "/decisions", "/mails/5/raw"} {
				body := ask{path: "/_control" + path}.do(t, s).body
				require.NotContains(t, body, secret)
				require.NotContains(t, body, base64.StdEncoding.EncodeToString([]byte("AC1:"+secret)))
			}
		})
	}
}

func TestOneEmailOfABatchFailsInside200(t *testing.T) {
	entry := `{"Destination":{"ToAddresses":["%s@x.test"]}}`
	for name, c := range map[string]struct {
		provider string
		ask      ask
		says     string
	}{
		"ses v1": {SES, form("/", "Action", "SendBulkTemplatedEmail", "Source", "s@x.test", "Template", "T",
			"Destinations.member.1.Destination.ToAddresses.member.1", "a@x.test", "Destinations.member.2.Destination.ToAddresses.member.1", "b@x.test"), "<Status>TransientFailure<"},
		"ses v2":   {SES, post(sesBulk, fmt.Sprintf(`{"FromEmailAddress":"s@x.test","DefaultContent":{"Template":{"TemplateName":"T"}},"BulkEmailEntries":[`+entry+","+entry+"]}", "a", "b")), "TRANSIENT_FAILURE"},
		"postmark": {Postmark, post("/email/batch", `[{"To":"a@x.test",`+markRest+`},{"To":"b@x.test",`+markRest+`}]`), `"ErrorCode":500`},
	} {
		t.Run(name, func(t *testing.T) {
			s := forTest(t, c.provider, []Builder{On(StageEntry, Reply).Code(500).To("b@*").First(1)})
			r := c.ask.do(t, s)
			require.Equal(t, 200, r.status)
			require.Equal(t, 1, strings.Count(r.body, c.says), r.body)
			a, b := s.Ledger()[0], s.Ledger()[1]
			require.Equal(t, []any{true, 200, "", false, 500, "entry:500", false}, []any{a.Stored, a.Code, a.Fault, b.Stored, b.Code, b.Fault, b.Breach})
			require.NotContains(t, c.ask.do(t, s).body, c.says)
		})
	}
}

func TestAnEmptyBatchBreaksNoPromise(t *testing.T) {
	s := NewPostmark(t)
	require.Equal(t, "[]", post("/email/batch", "[]").do(t, s).body)
	require.Zero(t, s.Totals().Breaches)
}

func TestTestModesSendNothingAndBreakNoPromise(t *testing.T) {
	for provider, a := range map[string]ask{
		SendGrid: post(gridSend, `{"personalizations":[{"to":[{"email":"a@x.test"}]}],"mail_settings":{"sandbox_mode":{"enable":true}},`+gridRest+`}`),
		Mailgun:  form(gunSend, "from", "s@x.test", "to", "a@x.test", "text", "Hi", "o:testmode", "True"),
		Postmark: post("/email", `{"To":"a@x.test",`+markRest+`}`).with("X-Postmark-Server-Token", "POSTMARK_API_TEST"),
	} {
		s := forTest(t, provider, nil)
		require.Equal(t, 200, a.do(t, s).status, provider)
		row := s.Ledger()[0]
		require.Equal(t, []any{"a@x.test", false, false}, []any{row.Recipient, row.Stored, row.Breach}, provider)
		require.Contains(t, row.Reply, "test mode", provider)
	}
}

func TestWrongRequestsAreRefusedAndStoreNothing(t *testing.T) {
	grid := func(personalizations string) ask {
		return post(gridSend, `{"personalizations":[`+personalizations+`],`+gridRest+`}`)
	}
	large := `{"from":{"email":"s@x.test"},"subject":"S","content":[{"type":"text/plain","value":"` + strings.Repeat("a", 300) +
		`"}],"personalizations":[{"to":[{"email":"a@x.test"}],"substitutions":{"a":"` + strings.Repeat("b", 1<<20) + `"}}]}`
	for name, c := range map[string]struct {
		provider string
		ask      ask
		status   int
		says     string
	}{
		"not JSON":           {SES, post(sesSend, "{"), 400, "not valid JSON"},
		"not base64":         {SES, form("/", "Action", "SendRawEmail", "RawMessage.Data", "!"), 400, "InvalidParameterValue"},
		"no key":             {SendGrid, grid(`{"to":[{"email":"a@x.test"}]}`).with("Authorization", ""), 401, "authorization"},
		"one wrong of two":   {SendGrid, grid(`{"to":[{"email":"a@x.test"}]},{"to":[{"email":"b"}]}`), 400, "valid address: b"},
		"to and cc the same": {SendGrid, grid(`{"to":[{"email":"a@x.test"}],"cc":[{"email":"A@x.test"}]}`), 400, "unique"},
		"too many":           {SendGrid, grid(strings.Repeat(`{"to":[{"email":"a@x.test"}]},`, 1000) + "{}"), 400, "1000"},
		"large when filled":  {SendGrid, post(gridSend, large), 413, "256 MiB"},
		"large when opened":  {Postmark, packed(post("/email", strings.Repeat(" ", 11<<20))), 413, "too large"},
		"too many in all":    {Postmark, post("/email/batch", "["+strings.Repeat(`{"To":"`+strings.Repeat("a@x,", 2000)+`"},`, 13)+"{}]"), 413, "25000 recipients"},
		"no recipient":       {Postmark, post("/email", `{`+markRest+`}`), 422, "Zero recipients"},
		"no text":            {Mailgun, form(gunSend, "from", "s@x.test", "to", "a@x.test"), 400, "Need at least one"},
		"plus not escaped":   {Twilio, post(smsSend, "To=+4915112345678&From=Shop&Body=Hi"), 400, "21211"},
		"opted out":          {Twilio, form(smsSend, "To", "+15005550004", "From", "Shop", "Body", "Hi"), 400, "21610"},
		"too long":           {Twilio, form(smsSend, "To", "+4915112345678", "From", "Shop", "Body", strings.Repeat("a", 1601)), 400, "21617"},
	} {
		t.Run(name, func(t *testing.T) {
			s := forTest(t, c.provider, nil)
			r := c.ask.do(t, s)
			require.Equal(t, c.status, r.status, r.body)
			require.Contains(t, r.body, c.says)
			require.Empty(t, received(t, s))
			require.Equal(t, c.status, s.Ledger()[0].Code)
		})
	}
}

func TestAnOversizedRequestIsRefusedBeforeItsBody(t *testing.T) {
	for _, c := range plain {
		s := forTest(t, c.provider, nil)
		never, writer := io.Pipe()
		req, err := http.NewRequest(http.MethodPost, s.URL+c.ask.path, never)
		require.NoError(t, err)
		req.ContentLength = 1 << 30
		res, err := http.DefaultClient.Do(req)
		require.NoError(t, err, c.name)
		require.Equal(t, 413, res.StatusCode, c.name)
		require.NoError(t, writer.Close())
		require.NoError(t, res.Body.Close())
	}
}

func TestTheRootNamesThePage(t *testing.T) {
	for _, s := range []*Server{NewSES(t), NewSendGrid(t), NewTwilio(t), NewMailgun(t), NewPostmark(t)} {
		root := ask{path: "/"}.do(t, s)
		require.Equal(t, 404, root.status)
		require.Contains(t, root.body, "/_control/")
		require.NotContains(t, ask{path: "/other"}.do(t, s).body, "/_control/")
	}
}

func TestOtherRequestsAreNamedAndLeaveNoRow(t *testing.T) {
	s := NewSES(t)
	require.Contains(t, form("/", "Action", "GetSendQuota").do(t, s).body, "<MaxSendRate>")
	require.Equal(t, 404, form("/", "Action", "CreateTemplate").do(t, s).status)
	require.Equal(t, 404, ask{path: "/v2/email/templates?key=" + secret}.do(t, s).status)
	var got struct{ Unknown []string }
	require.NoError(t, json.Unmarshal([]byte(ask{path: "/_control/unknown"}.do(t, s).body), &got))
	require.Equal(t, []string{"POST / Action=CreateTemplate", "GET /v2/email/templates"}, got.Unknown)
	require.Empty(t, s.Ledger())
}

func TestHostNames(t *testing.T) {
	for host, want := range map[string]string{
		"email.eu-west-1.amazonaws.com": SES, "email-fips.us-east-1.amazonaws.com:443": SES, "email.us-east-1.api.aws.": SES,
		"abc.xyz.endpoints.email.amazonaws.com": SES, "API.EU.sendgrid.com": SendGrid, "email.twilio.com": SendGrid,
		"api.twilio.com": Twilio, "api.dublin.ie1.twilio.com": Twilio, "api.eu.mailgun.net": Mailgun, "api.postmarkapp.com": Postmark,
		"sqs.us-east-1.amazonaws.com": "", "email-smtp.us-east-1.amazonaws.com": "", "api.twilio.com.shop.test": "",
	} {
		got, _ := OfHost(host)
		require.Equal(t, want, got, host)
	}
}

func TestRulesAreChecked(t *testing.T) {
	_, err := Start(Options{Provider: SES, Rules: []Rule{On(StageRequest, Reply).Error("21610").Rule()}})
	require.ErrorContains(t, err, "MessageRejected")
	_, err = Start(Options{Provider: SES, Rules: []Rule{On(StageLifecycle, Undelivered).Rule()}})
	require.ErrorContains(t, err, "not known")
	for _, name := range Names() {
		s := forTest(t, name, nil)
		for _, p := range presets(name) {
			_, err := s.AddRule(p.Rule)
			require.NoError(t, err, p.Name)
		}
	}
}

func TestSubjectThatIsNotUTF8IsReadableInTheLedger(t *testing.T) {
	s := NewMailgun(t)
	const path = "/v3/shop.test/messages"
	form(path, "from", "a@shop.test", "to", "b@shop.test", "text", "x", "subject", "Gr\xfc\xdfe").do(t, s)
	named := parts(path, "from", "a@shop.test", "to", "b@shop.test", "text", "x", "subject", "\xf0\xd2\xc9\xd7\xc5\xd4")
	named.body = strings.Replace(named.body, `name="subject"`, "name=\"subject\"\r\nContent-Type: text/plain; charset=koi8-r", 1)
	named.do(t, s)
	rows := s.Ledger()
	require.Len(t, rows, 2)
	require.Equal(t, []string{"Grüße", "Привет"}, []string{rows[0].Subject, rows[1].Subject})
}
