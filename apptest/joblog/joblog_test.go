package joblog

import (
	"encoding/base64"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTheDueTimeOfAPayload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(25 * 365 * 24 * time.Hour) // to a Unix time of ten digits
		in := func(d time.Duration) time.Time { return time.Now().Add(d).In(time.FixedZone("", 7200)) }
		soon, later := in(time.Minute), in(time.Hour)
		for payload, want := range map[string]time.Duration{
			`{"eta": "` + soon.Format(time.RFC3339) + `", "expires": "` + later.Format(time.RFC3339) + `"}`: time.Minute,

			"\x03etaS\x00\x00\x00\x19" + soon.Format(time.RFC3339): time.Minute,
			soon.Format("'2006-01-02 15:04:05.000-07'"):            time.Minute,
			soon.UTC().Format(time.DateTime):                       time.Minute,
			fmt.Sprint(soon.Unix(), ".0 ", in(0).Unix()):           time.Minute,
			fmt.Sprint(later.UnixMilli()):                          time.Hour,
			fmt.Sprint(in(90 * 24 * time.Hour).Unix()):             0,
			fmt.Sprint(in(-time.Hour).Unix()):                      0,
			"9999-99-99T99:99:99 \x00\x00\x00\x08\xff":             0,
		} {
			require.Equal(t, want, Parse([]byte(payload), true).Due, payload)
		}
	})
}

func TestOnlyAWholePayloadNamesItsRecipients(t *testing.T) {
	payload := []byte(`{"body": "` + base64.StdEncoding.EncodeToString([]byte(`["Ann@example.com"]`)) + `", "to": "bob@example.com"}`)
	require.Equal(t, []string{"ann@example.com", "bob@example.com"}, Parse(payload, true).Addresses)
	require.Empty(t, Parse(payload, false).Addresses)
}

func TestTheOldestJobsAreDropped(t *testing.T) {
	var l Log
	for i := range maxJobs + 1 {
		l.Add(Entry{Job: Job{Queue: fmt.Sprint(i)}}, false)
	}
	require.Len(t, l.Jobs(), maxJobs)
	require.Equal(t, "1", l.Jobs()[0].Queue)
}
