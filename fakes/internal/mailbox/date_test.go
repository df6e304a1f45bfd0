package mailbox

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestADateIsReadExactlyOrRefused(t *testing.T) {
	for text, want := range map[string]string{
		"2027-01-05 06:33:27": "2027-01-05 05:33:27", "2027-01-05 06:33:27 CET": "2027-01-05 05:33:27",
		"2027-01-05 06:33:27 UTC": "2027-01-05 06:33:27", "2027-01-05 06:33:27 GMT": "2027-01-05 06:33:27",
		"2027-10-31 02:30 +02:00": "2027-10-31 00:30:00", "2027-01": "2026-12-31 23:00:00",
		"Tue Jan 05 2027 06:33:27 GMT-0500 (Eastern Standard Time)": "2027-01-05 11:33:27",
	} {
		got, err := ParseDate(text, "Europe/Paris")
		require.NoError(t, err, text)
		require.Equal(t, want, got.UTC().Format(time.DateTime), text)
	}
	for _, text := range []string{
		"2027-01-05 06:33:27 EST", "2027-01-05 06:33:27 PST", "2027-01-05 06:33:27 GMT+1", "2027-01-05 06:33:27 +03",
		"2027-03-28 02:30", "2027-10-31 02:30", "2027-0105", "Mon 5 Jan 2027",
	} {
		_, err := ParseDate(text, "Europe/Paris")
		require.Error(t, err, text)
	}
}
