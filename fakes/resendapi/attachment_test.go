package resendapi

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/decode"
)

func TestAttachmentsAreKeptInEachForm(t *testing.T) {
	c := start(t, Options{})
	c.ok(c.do("POST", "/emails", strings.Replace(mailTo("a@x.test"), `"subject"`, `"attachments":[
		{"filename":"März \"1\".png","content":"AQL/","content_id":"logo"},{"filename":"b","content":[1,2,255]},
		{"filename":"c","content":{"type":"Buffer","data":[1,2,255]}},{"filename":"d","path":"https://x.test/d"}],"subject"`, 1)))
	raw, ok := c.srv.Mail(c.last().ID)
	require.True(t, ok)
	m, data := decode.Email(raw), []byte{1, 2, 255}
	require.Empty(t, m.Problems)
	require.Len(t, m.Attachments, 4)
	require.Equal(t, []decode.Attachment{
		{Name: `März "1".png`, Type: "image/png", ID: "logo", Data: data},
		{Name: "b", Type: "application/octet-stream", Data: data},
		{Name: "c", Type: "application/octet-stream", Data: data},
	}, m.Attachments[:3])
	require.Contains(t, m.Attachments[3].Text(), "https://x.test/d")
}

func TestAnAttachmentMustHoldAFile(t *testing.T) {
	const noURL, noBytes, nothing = "HTTP or HTTPS URL", "list of bytes", "must have either"
	for fields, refusal := range map[string]string{
		`"path":"/srv/shop/ticket.pdf"`:         noURL,
		`"path":"C:\\shop\\ticket.pdf"`:         noURL,
		`"path":"file://shop/ticket.pdf"`:       noURL,
		`"path":"https:///"`:                    noURL,
		`"path":"ticket.pdf","content":""`:      noURL,
		`"content":{}`:                          noBytes,
		`"content":{"0":37,"1":80}`:             noBytes,
		`"content":true`:                        noBytes,
		`"content":7`:                           noBytes,
		`"content":["a"]`:                       noBytes,
		`"content":[1,256]`:                     noBytes,
		`"content":[]`:                          nothing,
		`"content":{"type":"Buffer","data":[]}`: nothing,
		`"content":"AQL/","filename":true`:      "attachments.filename",
		`"content":"AQL/","filename":false`:     "",
		`"content":"AQL/","filename":null`:      "",
		`"content": "AQL/","path":"ticket.pdf"`: "",
		`"content":[],"path":"http://x.test/a"`: "",
		`"path":"HTTPS://x.test/50% off.pdf"`:   "",
	} {
		t.Run(fields, func(t *testing.T) {
			c := start(t, Options{})
			r := c.do("POST", "/emails", mailWith(`"attachments":[{"content":"AQL/"},{`+fields+`}]`))
			if refusal != "" {
				require.Equal(t, 422, r.status)
				require.Contains(t, r.body, refusal)
				return
			}
			c.ok(r)
			raw, _ := c.srv.Mail(c.last().ID)
			require.Len(t, decode.Email(raw).Attachments, 2)
		})
	}
}
