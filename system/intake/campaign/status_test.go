package campaign

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyReadersWhoHaveLeftAreImported(t *testing.T) {
	t.Parallel()
	taken := func(list string, anyStatus bool) (n int, report Report) {
		require.NoError(t, AddressList{Lines: strings.NewReader(list), AnyStatus: anyStatus}.Read(t.Context(), &report, func(string) error { n++; return nil }))
		return n, report
	}
	for list, refusal := range map[string]string{
		"email,Status\na@x.test,active":                   "is subscribed",
		"E-Mail;Status\na@x.test;Angemeldet":              "is subscribed",
		"email,Email Status\na@x.test,pending":            `is "pending", which is not known`,
		"email,name,Status\na@x.test,A":                   `"Status" is ""`,
		"email,UNSUB_TIME\na@x.test,":                     `"UNSUB_TIME" is ""`,
		`{"email":"a@x.test","unsubscribed_at":null}`:     `is "null"`,
		"email,Status\na@x.test,Désabonné":                "",
		"email,status\na@x.test,5.1.1":                    "",
		"email,Status,Opt-out\na@x.test,Gold member,TRUE": "",
	} {
		n, report := taken(list, false)
		require.Equal(t, refusal == "", n == 1, list)
		require.Contains(t, fmt.Sprint(report.BadLines), refusal, list)
		n, _ = taken(list, true)
		require.Equal(t, 1, n, list)
	}
}
