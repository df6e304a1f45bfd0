package campaign

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAddressListTakesTheExportsOfReadersWhoLeft(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		list string
		bad  []int
	}{
		"plain":             {list: "Anna <a@x.test>\r\n\r\nb@x.test"},
		"Mailchimp":         {list: "Email Address,First Name,UNSUB_TIME\na@x.test,#N/A,2026-01-02\nb@x.test,B,2026-01-03\n"},
		"two names":         {list: "name;Name;email\nA;;a@x.test\n;;b@x.test\n"},
		"SendGrid":          {list: `[{"created":1,"email":"a@x.test"},{"created":2,"email":"b@x.test"}]`},
		"our own list":      {list: `{"address":"a@x.test","hash":"0","reason":"bounced"}` + "\n" + `{"to":"b@x.test"}`},
		"a whole audience":  {list: "email,Status\na@x.test,unsubscribed\nc@x.test,Subscribed\nb@x.test,cleaned\n", bad: []int{3}},
		"an invalid middle": {list: "a@x.test\nc@@x.test\nb@x.test\n", bad: []int{2}},
	} {
		var got []string
		var report Report
		require.NoError(t, AddressList{Lines: strings.NewReader(c.list)}.Read(t.Context(), &report, func(a string) error {
			got = append(got, a)
			return nil
		}), name)
		assert.Equal(t, []string{"a@x.test", "b@x.test"}, got, name)
		var bad []int
		for _, line := range report.BadLines {
			bad = append(bad, line.Line)
		}
		assert.Equal(t, c.bad, bad, name)
	}
}
