package providers

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// accepted stands in place of the words of a refusal.
const accepted = ""

type fieldCase struct {
	ask  ask
	says string
}

func checkFields(t *testing.T, provider string, refusal int, cases map[string]fieldCase) {
	t.Helper()
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			s := forTest(t, provider, nil)
			r := c.ask.do(t, s)
			if c.says == accepted {
				require.Less(t, r.status, 300, r.body)
				require.NotEmpty(t, received(t, s))
				return
			}
			require.Equal(t, refusal, r.status, r.body)
			require.Contains(t, r.body, c.says)
			require.Empty(t, received(t, s))
			require.NotEmpty(t, s.Ledger()[0].Recipient, "the ledger says whose email was refused")
		})
	}
}

// changed returns a function that replaces fields of a clean JSON request.
func changed(t *testing.T, path, clean string) func(fields string) ask {
	return func(fields string) ask {
		request := map[string]json.RawMessage{}
		require.NoError(t, json.Unmarshal([]byte("{"+clean+"}"), &request))
		require.NoError(t, json.Unmarshal([]byte("{"+fields+"}"), &request))
		body, err := json.Marshal(request)
		require.NoError(t, err)
		return post(path, string(body))
	}
}

// numbered joins n copies of format, each with its number.
func numbered(format string, n int) string {
	list := make([]string, n)
	for i := range list {
		list[i] = fmt.Sprintf(format, i)
	}
	return strings.Join(list, ",")
}

func letters(n int) string { return strings.Repeat("a", n) }

func TestSESChecksFields(t *testing.T) {
	const simple = `"Subject":{"Data":"Grüße"},"Body":{"Text":{"Data":"Hi"}}`
	with := changed(t, sesSend, `"FromEmailAddress":"s@x.test","Destination":{"ToAddresses":["a@x.test"]},"Content":{"Simple":{`+simple+`}}`)
	to := func(address string) ask { return with(fmt.Sprintf(`"Destination":{"ToAddresses":[%q]}`, address)) }
	tag := func(name, value string) ask {
		return with(fmt.Sprintf(`"EmailTags":[{"Name":%q,"Value":%q}]`, name, value))
	}
	extra := func(fields string) ask { return with(`"Content":{"Simple":{` + simple + "," + fields + `}}`) }
	header := func(name, value string) ask {
		return extra(fmt.Sprintf(`"Headers":[{"Name":%q,"Value":%q}]`, name, value))
	}
	raw := func(headers string, pairs ...string) ask {
		data := base64.StdEncoding.EncodeToString([]byte(headers + rawEmail))
		return form("/", append(pairs, "Action", "SendRawEmail", "RawMessage.Data", data)...)
	}
	checkFields(t, SES, http.StatusBadRequest, map[string]fieldCase{
		"local part not ASCII":   {to("zoë@x.test"), "Local address contains control or whitespace"},
		"colon in a local part":  {to("mailto:a@x.test"), "Local address contains illegal character"},
		"domain not ASCII":       {to("a@bücher.test"), "Domain contains illegal character"},
		"punycode":               {to("Zoë <a@xn--bcher-kva.test>"), accepted},
		"no top-level domain":    {to("a@localhost"), "Illegal address"},
		"dot ends the domain":    {to("a@x.test."), "Illegal address"},
		"comma in a name":        {to("Berg, Ann <a@x.test>"), "Illegal address"},
		"colon in a name":        {with(`"FromEmailAddress":"Test: Shop <s@x.test>"`), "illegal character"},
		"name in quotes":         {to(`"Berg, \"Ann\": x" (a, b) <a@x.test>`), accepted},
		"reply address":          {with(`"ReplyToAddresses":["zoë@x.test"]`), "Local address"},
		"colon in a tag":         {tag("kind", "order:7"), "Invalid tag value <order:7>"},
		"dot in a tag's name":    {tag("a.b", "c"), "Invalid tag name <a.b>"},
		"tag without a name":     {tag("", "c"), "must be specified"},
		"long tag":               {tag("a", letters(257)), "cannot exceed"},
		"address as a tag":       {tag("ses:feedback-id-a", "a@x.test"), accepted},
		"v1 tag":                 {raw("", "Tags.member.1.Name", "a", "Tags.member.1.Value", "b c"), "<Code>InvalidParameterValue<"},
		"v1 empty tag":           {raw("", "Tags.member.1.Name", "a", "Tags.member.1.Value", ""), "value must be specified"},
		"v1 valid tag":           {raw("", "Tags.member.1.Name", "a", "Tags.member.1.Value", "b"), accepted},
		"no subject":             {with(`"Content":{"Simple":{"Body":{"Text":{"Data":"Hi"}}}}`), "Subject.Data is required"},
		"v1 no subject":          {form("/", "Action", "SendEmail", "Source", "s@x.test", "Destination.ToAddresses.member.1", "a@x.test"), "Subject.Data is required"},
		"reserved header":        {header("message-id", "<1@x.test>"), "is not supported"},
		"space in header's name": {header("X A", "b"), "Header name"},
		"header not ASCII":       {header("X-A", "ü"), "printable ASCII"},
		"long header":            {header("X-A", letters(994)), "996"},
		"longest header":         {header("X-A", letters(993)), accepted},
		"16 headers":             {extra(`"Headers":[` + numbered(`{"Name":"X-%d","Value":"b"}`, 16) + `]`), "15 headers"},
		"two subjects":           {raw("Subject: Other\r\n"), "Duplicate header"},
		"two own headers":        {raw("X-A: 1\r\nX-A: 2\r\n"), accepted},
		"program":                {extra(`"Attachments":[{"FileName":"a.EXE","RawContent":"AQL/"}]`), "Illegal filename 'a.EXE'"},
		"program in a raw email": {raw("Content-Type: application/octet-stream\r\nContent-Disposition: attachment; filename=a.js\r\n"), "Illegal filename"},
	})
}

func TestAWrongTagFailsOneEmailOfAnSESBulkRequest(t *testing.T) {
	for says, a := range map[string]ask{
		"INVALID_PARAMETER": post(sesBulk, `{"FromEmailAddress":"s@x.test","DefaultContent":{"Template":{"TemplateName":"T"}},"BulkEmailEntries":[
			{"Destination":{"ToAddresses":["a@x.test"]}},{"Destination":{"ToAddresses":["b@x.test"]},"ReplacementTags":[{"Name":"a:b","Value":"c"}]}]}`),
		"InvalidParameterValue": form("/", "Action", "SendBulkTemplatedEmail", "Source", "s@x.test", "Template", "T",
			"Destinations.member.1.Destination.ToAddresses.member.1", "a@x.test", "Destinations.member.2.Destination.ToAddresses.member.1", "b@x.test",
			"Destinations.member.2.ReplacementTags.member.1.Name", "a:b", "Destinations.member.2.ReplacementTags.member.1.Value", "c"),
	} {
		s := NewSES(t)
		require.Contains(t, a.do(t, s).body, says)
		require.Equal(t, []string{"a@x.test|template T|"}, received(t, s))
	}
}

func TestSendGridChecksFields(t *testing.T) {
	const (
		text = `{"type":"text/plain","value":"Hi"}`
		html = `{"type":"text/html","value":"Hi"}`
	)
	with := changed(t, gridSend, `"personalizations":[{"to":[{"email":"a@x.test"}]}],`+gridRest)
	content := func(parts ...string) ask { return with(`"content":[` + strings.Join(parts, ",") + `]`) }
	file := func(fields string) ask {
		return with(`"attachments":[{"content":"AQL/","filename":"a.ics",` + fields + `}]`)
	}
	own := func(fields string) string { return `"personalizations":[{"to":[{"email":"a@x.test"}],` + fields + `}]` }
	checkFields(t, SendGrid, http.StatusBadRequest, map[string]fieldCase{
		"HTML before text":         {content(html, text), "text/plain needs to be first"},
		"calendar before HTML":     {content(`{"type":"text/calendar","value":"x"}`, html), "text/plain needs to be first"},
		"AMP before HTML":          {content(text, `{"type":"text/x-amp-html","value":"x"}`, html, `{"type":"text/calendar","value":"x"}`), accepted},
		"empty text":               {content(`{"type":"text/plain","value":""}`, html), `"field":"content.0.value"`},
		"empty HTML":               {content(text, `{"type":"text/html","value":""}`), `"field":"content.1.value"`},
		"no type":                  {content(text, `{"value":"x"}`), `"field":"content.1.type"`},
		"charset":                  {content(`{"type":"text/plain; charset=utf-8","value":"x"}`), "cannot contain ';'"},
		"invitation":               {file(`"type":"text/calendar; method=REQUEST","disposition":"attachment"`), accepted},
		"invitation with charset":  {file(`"type":"text/calendar;method=REQUEST;charset=utf-8"`), "attachments.0.type"},
		"file with a charset":      {file(`"type":"text/csv; charset=utf-8"`), accepted},
		"empty file":               {file(`"content":""`), "attachments.0.content"},
		"no file name":             {file(`"filename":null`), "filename is required"},
		"empty file name":          {file(`"filename":""`), accepted},
		"line break in its name":   {file(`"filename":"a\n.pdf"`), "attachments.0.filename"},
		"line break in its id":     {file(`"content_id":"a\n"`), "attachments.0.content_id"},
		"disposition":              {file(`"disposition":"file"`), "attachments.0.disposition"},
		"10 categories":            {with(`"categories":[` + numbered(`"c %d"`, 10) + `]`), accepted},
		"11 categories":            {with(`"categories":[` + numbered(`"c %d"`, 11) + `]`), "limit of 10"},
		"category twice":           {with(`"categories":["a","a"]`), "unique"},
		"category not ASCII":       {with(`"categories":["ü"]`), "non-ASCII"},
		"long category":            {with(`"categories":["` + letters(256) + `"]`), "255"},
		"reserved header":          {with(`"headers":{"Reply-To":"b@x.test"}`), "reserved"},
		"space in header's name":   {with(own(`"headers":{"X A":"b"}`)), "personalizations.0.headers"},
		"number as header":         {with(`"headers":{"X-A":1}`), "must be strings"},
		"number as argument":       {with(`"custom_args":{"order":7}`), "must be strings"},
		"large arguments":          {with(`"custom_args":{"a":"` + letters(6000) + `"},` + own(`"custom_args":{"b":"`+letters(6000)+`"}`)), "10,000 bytes"},
		"number as substitution":   {with(own(`"substitutions":{"-n-":7}`)), "all strings"},
		"substitution and dynamic": {with(`"template_id":"d-1",` + own(`"substitutions":{"-n-":"7"}`)), "dynamic templating"},
		"wrong copy":               {with(own(`"cc":[{"email":"b"}]`)), "personalizations.0.cc.0.email"},
		"wrong reply address":      {with(`"reply_to":{"email":"b"}`), "reply_to.email"},
		"both reply fields":        {with(`"reply_to":{"email":"b@x.test"},"reply_to_list":[{"email":"c@x.test"}]`), "not both"},
	})
}

func TestPostmarkChecksFields(t *testing.T) {
	with := changed(t, "/email", `"To":"a@x.test",`+markRest)
	checkFields(t, Postmark, http.StatusUnprocessableEntity, map[string]fieldCase{
		"comma in the sender":  {with(`"From":"Shop, Inc <s@x.test>"`), "Error parsing 'From': Illegal email address 'Shop'"},
		"sender in quotes":     {with(`"From":"\"Shop, Inc\" <s@x.test>","Cc":"Zoë <O'Neil+1@x.test>"`), accepted},
		"long sender":          {with(`"From":"` + letters(250) + ` <s@x.test>"`), "255"},
		"two dots":             {with(`"Cc":"a..b@x.test"`), "Error parsing 'Cc': Illegal email mailbox"},
		"not ASCII":            {with(`"To":"zoë@x.test"`), "Illegal email mailbox"},
		"bracket in a mailbox": {with(`"To":"a[1]@x.test"`), "Illegal email mailbox"},
		"dot ends the domain":  {with(`"ReplyTo":"b@x.test."`), "Error parsing 'Reply-To': Illegal email domain"},
		"longest subject":      {with(`"Subject":"` + strings.Repeat("ü", 2000) + `"`), accepted},
		"long subject":         {with(`"Subject":"` + strings.Repeat("😀", 1001) + `"`), `"ErrorCode":300`},
		"long tag":             {with(`"Tag":"` + letters(1001) + `"`), "'Tag'"},
		"large body":           {with(`"HtmlBody":"` + letters(5<<20+1) + `"`), "5 MB"},
		"10 fields":            {with(`"Metadata":{` + numbered(`"f%d":1`, 10) + `}`), accepted},
		"11 fields":            {with(`"Metadata":{` + numbered(`"f%d":1`, 11) + `}`), "10 fields"},
		"long field name":      {with(`"Metadata":{"` + letters(21) + `":"b"}`), "exceeds these limits"},
		"long field value":     {with(`"Metadata":{"a":"` + letters(81) + `"}`), "The 'a' field"},
		"program":              {with(`"Attachments":[{"Name":"a.bin","Content":"AQL/"}]`), `"ErrorCode":411`},
	})
}

func TestMailgunChecksFields(t *testing.T) {
	with := func(pairs ...string) ask {
		return form(gunSend, append(pairs, "from", "s@x.test", "to", "a@x.test", "text", "Hi")...)
	}
	tags := func(n int) ask { return with(strings.Fields(strings.Repeat("o:tag a ", n))...) }
	checkFields(t, Mailgun, http.StatusBadRequest, map[string]fieldCase{
		"two dots":            {with("cc", "a..b@x.test"), "cc parameter is not a valid address"},
		"dot ends the domain": {with("bcc", "b@x.test."), "bcc parameter is not a valid address"},
		"not ASCII":           {with("cc", "zoë@x.test"), accepted},
		"10 tags":             {tags(10), accepted},
		"11 tags":             {tags(11), "too many tags"},
		"long tag":            {with("o:tag", letters(129)), "too long"},
		"large options":       {with("v:a", letters(9000), "h:X-A", letters(9000)), "16 kB"},
		"large HTML":          {with("html", letters(18_000)), accepted},
	})
}

func TestTwilioChecksFields(t *testing.T) {
	with := func(pairs ...string) ask {
		return form(smsSend, append(pairs, "From", "+14155550100", "To", "+14155550123", "Body", "Hi")...)
	}
	media := func(n int) ask { return with(strings.Fields(strings.Repeat("MediaUrl https://x.test/a.png ", n))...) }
	checkFields(t, Twilio, http.StatusBadRequest, map[string]fieldCase{
		"to itself":  {with("To", "(415) 555-0100"), `"code":21266`},
		"10 files":   {media(10), accepted},
		"11 files":   {media(11), `"code":21623`},
		"local file": {with("MediaUrl", "/tmp/a.png"), `"code":21620`},
	})
}
