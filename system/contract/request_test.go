package contract

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const reset = `"key":"reset-1","to":"anna@example.test","template":"reset"`

func TestARefusedRequestNamesTheCause(t *testing.T) {
	t.Parallel()
	file := func(size int) string {
		return `{"filename":"a.pdf","content":"` + base64.StdEncoding.EncodeToString(make([]byte, size)) + `"}`
	}
	with := func(more string) string { return "{" + reset + "," + more + "}" }
	for body, want := range map[string]string{
		``:                      "must be a JSON object",
		`[]`:                    "must be a JSON object",
		`{` + reset:             "not JSON",
		`{` + reset + `}{}`:     "text after",
		"{\"key\":\"\xff\"}":    "UTF-8",
		`{}`:                    "key must be",
		`{"key":"a/b"}`:         "key must be",
		`{"key":"resend:1"}`:    "send-again",
		`{"key":"a:resend:1"}`:  "send-again",
		`{"key":7}`:             "key must not be a JSON number",
		`{"key":"a"}`:           "to is empty",
		`{"key":"a","to":"b"}`:  "template is empty",
		with(`"sendAfter":""`):  `unknown field "sendAfter"`,
		with(`"to":"b@c.test"`): `"to" appears twice`,
		with(`"channel":"fax"`): "channel must be EMAIL or SMS",
		with(`"urgent":"yes"`):  "urgent must not be a JSON string",
		with(`"data":[1]`):      "data: the fields must be a JSON object",
		with(`"generation":2`):  "needs a booking_id",

		`null`:                                              "must be a JSON object",
		`{"key" "a"}`:                                       "not JSON after 7 bytes",
		with(`"Locale":"de"`):                               `unknown field "Locale"`,
		with(`"\u0074o":"b@c.test"`):                        `"to" appears twice`,
		with(`"data":{},"data":{}`):                         `"data" appears twice`,
		with(`"locale":{"a":1,"a":2}`):                      `locale: field "a" appears twice`,
		with(`"name":true`):                                 "name must not be a JSON bool",
		with(`"generation":1.0`):                            "generation must not be a JSON number 1.0",
		with(`"expires_at":1`):                              "expires_at must be a time",
		with(`"attachments":[{},7]`):                        "attachments: file 2 must not be a JSON number",
		with(`"attachments":[null]`):                        "content is empty",
		with(`"attachments":[{"content":[256]}]`):           "attachments: file 1: content must not be a JSON number 256",
		with(`"attachments":[{"content":"","content":""}]`): `attachments: file 1: field "content" appears twice`,

		with(`"data":{"a":"\u0000"}`):                      "U+0000",
		with(`"name":"a\u0000"`):                           "name holds the character U+0000",
		with(`"reply_to":["a@b.test"]`):                    "reply_to must not be a JSON array",
		with(`"name":"` + strings.Repeat("n", 4097) + `"`): "name has 4097 bytes",
		with(`"locale":"en\n"`):                            "locale holds a control character",
		with(`"send_after":"2030-01-31T09:00:00"`):         "send_after must be a time with its zone",
		with(`"send_after":"9999-01-31T09:00:00Z"`):        "send_after is later",
		with(`"attachments":[{"name":"a"}]`):               `attachments: file 1: unknown field "name"`,
		with(`"attachments":[{"content":"%"}]`):            "attachments: file 1: content: illegal base64",
		with(`"attachments":[{"filename":"a"}]`):           "content is empty",

		with(`"send_after":"2030-01-31T09:00:00Z","expires_at":"2030-01-31T10:00:00+01:00"`):  "later than send_after",
		with(`"attachments":[` + strings.Repeat(file(1)+",", MaxAttachments) + file(1) + `]`): "file 11: too many files, the limit is 10",
		with(`"attachments":[` + file(MaxAttachmentBytes) + "," + file(1) + `]`):              "the limit is 5242880",
	} {
		_, err := DecodeRequest([]byte(body))
		require.ErrorContains(t, err, want, "%.200s", body)
	}
	largest := with(`"data":{"a":"` + strings.Repeat("x", maxFields-10) + `"},"attachments":[` + file(MaxAttachmentBytes) + `]`)
	_, err := DecodeRequest([]byte(largest))
	require.NoError(t, err)
	require.Less(t, len(largest), MaxRequestBytes)
}

// Package json/v2 refuses most of these by default, and every release has accepted them.
func TestALooseRequestMeansTheSameAsAPlainOne(t *testing.T) {
	t.Parallel()
	digest := func(more string) []byte {
		r, err := DecodeRequest([]byte("{" + reset + "," + more + "}"))
		require.NoError(t, err, more)
		sum, _, err := r.Stored()
		require.NoError(t, err, more)
		return sum
	}
	for loose, plain := range map[string]string{
		`"data":{"a":1,"a":{"b":2,"b":3}}`:       `"data":{"a":{"b":3}}`,
		`"data":{"a":"\ud83d"}`:                  `"data":{"a":"\ufffd"}`,
		`"data":{"a":1e400}`:                     `"data":{"a":"1e400"}`,
		`"name":"Ann \ud83d"`:                    `"name":"Ann \ufffd"`,
		`"\u006eame":"Ann"`:                      `"name":"Ann"`,
		`"urgent":null,"generation":null`:        `"urgent":false`,
		`"send_after":"2030-01-31T9:00:00,5Z"`:   `"send_after":"2030-01-31T09:00:00.5Z"`,
		`"attachments":[{"content":"YW\r\nI="}]`: `"attachments":[{"content":"YWI="}]`,
		`"attachments":[{"content":[97,98]}]`:    `"attachments":[{"content":"YWI="}]`,
	} {
		require.Equal(t, digest(plain), digest(loose), loose)
	}
	digest(`"attachments":[` + strings.Repeat(`{"content":"YQ=="},`, MaxAttachments-1) + `{"content":"YQ=="}]`)
}

func TestDigest(t *testing.T) {
	t.Parallel()
	digest := func(more string) string {
		r, err := DecodeRequest([]byte("{" + more + reset + "}"))
		require.NoError(t, err, more)
		sum, _, err := r.Stored()
		require.NoError(t, err)
		return hex.EncodeToString(sum)
	}
	require.Equal(t, "0d4c0eba8d052dd351c90b1c6acea0d4b35f2cfcffe5398403735c7a191c30a4", digest(`"data":{"code":1.50},`), "stored digests must stay valid")
	for more, ofC6dccd07 := range map[string]string{
		`"name":"","reply_to":null,`: "9548c4977e30579ed7b84473659b1898ade7037637f5a553e045302c78841901",
		`"attachments":[{"filename":"a.png","content_type":"image/png","content":"YQ==","content_id":""},{"filename":"b","content":"Yg=="}],`:                       "61637a099d5add786996c0b42d53394df10284c80b53bf7e8269e104d9110645",
		`"channel":"sms","locale":"de","urgent":true,"send_after":"2030-01-31T09:00:00Z","expires_at":"2030-02-01T09:00:00+01:00","booking_id":"b","generation":2,`: "d1e27c322733d51338cf64168d632352bc4f0464126629023a3e893df589a346",
	} {
		require.Equal(t, ofC6dccd07, digest(more), more)
	}
	seen := map[string]string{}
	for _, same := range [][]string{
		{``, `"channel":"email","urgent":false,"data":{},"attachments":[],"locale":"",`, `"data":null,"send_after":null,"attachments":null,`},
		{`"data":{"a":"é","b":[1]},`, `"data": {"b": [1], "a": "\u00e9"},`},
		{`"data":{"a":"é","b":[1.0]},`},
		{`"send_after":"2030-01-31T09:00:00Z",`, `"send_after":"2030-01-31T10:00:00.000+01:00",`},
		{`"expires_at":"2030-01-31T09:00:00Z",`},
		{`"booking_id":"b",`, `"booking_id":"b","generation":1,`},
		{`"booking_id":"b","generation":2,`},
		{`"urgent":true,`},
		{`"channel":"SMS",`},
		{`"locale":"de",`},
		{`"name":"a@b.test",`},
		{`"reply_to":"a@b.test",`},
		{`"attachments":[{"filename":"a","content":"YQ==","content_id":"a"}],`},
		{`"attachments":[{"filename":"a","content":"YQ=="}],`},
		{`"attachments":[{"filename":"a","content":"Yg=="}],`},
	} {
		first := digest(same[0])
		require.NotContains(t, seen, first, same[0])
		seen[first] = same[0]
		for _, other := range same[1:] {
			require.Equal(t, first, digest(other), other)
		}
	}
}

// A release that knows only tickets reads each payload as EventData.
func TestARequestCannotBeReadAsATicket(t *testing.T) {
	t.Parallel()
	_, stored, err := Request{Template: "reset"}.Stored()
	require.NoError(t, err)
	payload, err := json.Marshal(stored)
	require.NoError(t, err)
	require.Error(t, json.Unmarshal(payload, new(EventData)))
}

func TestOnlyAnEventOfAReleasedFormMayHaveTheKeyOfARequest(t *testing.T) {
	t.Parallel()
	e := Event{EventID: "e", EventType: BookingCancelled, Version: 1, BookingID: "b", Generation: 1, DedupeKey: RequestKey("reset-1")}
	require.NoError(t, e.Validate())
	e.Channels = []Channel{SMS}
	require.ErrorContains(t, e.Validate(), "kept for requests")
}

func TestDecodeRequestEvent(t *testing.T) {
	t.Parallel()
	for body, want := range map[string]string{
		`{"event_type":"NotificationRequested","version":1,"later":1,"notification":{` + reset + `}}`: "",
		`{"event_type":"NotificationCancelled","version":1,"notification":{"key":"reset-1","x":1}}`:   "",
		`{"event_type":"NotificationRequested","version":1,"notification":{"x":1,` + reset + `}}`:     `unknown field "x"`,
		`{"event_type":"NotificationRequested","version":2,"notification":{` + reset + `}}`:           "version 2",
		`{"event_type":"NotificationCancelled","version":1,"notification":{}}`:                        "key must be",
		`{"event_type":"NotificationCancelled","version":1}`:                                          "notification is missing",
	} {
		require.True(t, IsRequestEvent([]byte(body)))
		e, err := DecodeRequestEvent([]byte(body))
		if want == "" {
			require.NoError(t, err)
			require.Equal(t, "reset-1", e.Notification.Key)
			continue
		}
		require.ErrorIs(t, err, ErrUndecodable)
		require.ErrorContains(t, err, want)
	}
	require.False(t, IsRequestEvent([]byte(`{"event_type":"BookingConfirmed","data":{"name":"NotificationRequested"}}`)))
}
