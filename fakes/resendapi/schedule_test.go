package resendapi

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestFormsOfTime(t *testing.T) {
	// It is Friday in UTC, and still Thursday in New York, where daylight saving time begins on Sunday.
	now := time.Date(2027, time.March, 12, 2, 0, 0, 0, time.UTC)
	for text, want := range map[string]string{
		"2027-03-13T20:03:07.858Z":      "03-13 20:03:07.858",
		"2027-03-13T20:03+00:00":        "03-13 20:03:00",
		"2027-03-13T20:03:07+0530":      "03-13 14:33:07",
		"2027-03-13 20:03:07.000000+01": "03-13 19:03:07",
		"2027-03-13T20:03:07":           "03-13 20:03:07",
		"20270313T200307Z":              "03-13 20:03:07",
		"2027-03-13":                    "03-13 00:00:00",
		"in 1 min":                      "03-12 02:01:00",
		"In an hour":                    "03-12 03:00:00",
		"in 86400 seconds":              "03-13 02:00:00",
		"today at noon":                 "03-12 12:00:00",
		"tomorrow at 9am":               "03-13 09:00:00",
		"tomorrow at 12 AM":             "03-13 00:00:00",
		"tomorrow at 9am PST":           "03-12 17:00:00",
		"Friday at 3pm ET":              "03-12 20:00:00",
		"Monday at 3:30 pm ET":          "03-15 19:30:00",
		"Friday at 1am":                 "03-19 01:00:00",
		"on Fri 17:45 UTC":              "03-12 17:45:00",
	} {
		at, err := parseTime(text, now)
		require.NoError(t, err)
		require.Equal(t, "2027-"+want, at.UTC().Format("2006-01-02 15:04:05.999"), text)
	}
	for _, text := range []string{"tomorrow at 13pm", "tomorrow at 9", "someday at 9am", "Friday at 3pm IST", "2027-02-30"} {
		_, err := parseTime(text, now)
		require.Error(t, err, text)
	}
}

func TestEachEmailOfABatchHasItsOwnSchedule(t *testing.T) {
	c := start(t, Options{})
	c.ok(c.do("POST", "/emails/batch", "["+mailWith(`"scheduled_at":"in 1 day"`)+","+mailWith(`"scheduled_at":"in 3 days"`)+"]"))
	c.srv.Advance(48 * time.Hour)
	var newestFirst page[Email]
	c.get("/emails", &newestFirst)
	require.Equal(t, "scheduled", newestFirst.Data[0].LastEvent)
	require.Equal(t, "delivered", newestFirst.Data[1].LastEvent)
}
