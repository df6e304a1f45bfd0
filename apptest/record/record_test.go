package record

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestContentIgnoresWhatEachAttemptMakesAnew(t *testing.T) {
	mail := func(boundary, encoding, text, pdf string) Content {
		return OutlineOf(fmt.Appendf(nil, "Message-ID: <%[1]s>\r\nTo: Ann <Ann@x.test>\r\nContent-Type: multipart/mixed; boundary=%[1]s\r\n\r\n"+
			"--%[1]s\r\nContent-Transfer-Encoding: %s\r\n\r\n%s\r\n--%[1]s\r\nContent-Type: application/pdf\r\n\r\n%[4]s\r\n--%[1]s--\r\n", boundary, encoding, text, pdf))
	}
	first := mail("a", "7bit", "Ticket 1", "made at 10:00")
	require.Equal(t, []string{"ann@x.test"}, first.To)
	require.Equal(t, first, mail("b", "base64", "VGlja2V0IDE=", "made at 10:01"))
	second := mail("a", "quoted-printable", "Ticket=202", "")
	require.NotEqual(t, first.Text, second.Text)
	require.Equal(t, first.Shape, second.Shape)
	require.NotEqual(t, ContentOf([]byte("no header")), ContentOf([]byte("nor here")))
}

func TestMistakesInAScheduleAreNamed(t *testing.T) {
	with := func(fault string) string { return `{"chains": [{"faults": [` + fault + `]}]}` }
	for text, want := range map[string]string{
		``:                                      "no schedule in JSON",
		`{}`:                                    "needs chains",
		`{"format": 2, "new": 1}`:               "has format 2",
		`{"variant": "idempotent"}`:             "notification system",
		with(`{"name": "flood"}`):               "is none of reply-lost",
		with(`{"name": "paused"}`):              "needs lasts",
		with(`{"name": "paused", "last": "1"}`): `unknown field "last"`,
		with(`{"name": "paused", "lasts": "1h"}`):  "at most",
		with(`{"name": "reply-lost", "skip": -1}`): "negative",
		strings.Repeat(" ", mostScheduleBytes+1):   "larger than",
	} {
		require.ErrorContains(t, new(Schedule).decode([]byte(text)), want)
	}
}
