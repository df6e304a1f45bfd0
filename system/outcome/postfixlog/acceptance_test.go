package postfixlog

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/outcome/postfixlog/logtail"
)

const mayBeOlder = "may be an older email"

// ticketOf returns an email whose key may have been used before.
func ticketOf(key string, created time.Time) email {
	e := emailOf(key, created.Unix(), created.Unix()+1)
	e.isRequest = false
	return e
}

func TestTheDateOfATransactionCanShowThatItIsRecent(t *testing.T) {
	now := time.Now().UTC()
	ticket := ticketOf("ours", now)
	const withoutZone = "2006-01-02 15:04:05"
	for name, c := range map[string]struct {
		age    time.Duration
		layout string
		want   string
	}{
		"syslog":                    {0, time.Stamp, "accepted"},
		"twelve hours behind UTC":   {12 * time.Hour, time.Stamp, "accepted"},
		"fourteen hours ahead":      {-14 * time.Hour, time.Stamp, "accepted"},
		"in any zone within":        {retention - 15*time.Hour, time.Stamp, "accepted"},
		"in some zone beyond":       {retention - 13*time.Hour, time.Stamp, mayBeOlder},
		"last month":                {30 * day, time.Stamp, mayBeOlder},
		"almost a year ago":         {363 * day, time.Stamp, mayBeOlder},
		"with its zone within":      {retention - time.Minute, time.RFC3339Nano, "accepted"},
		"with its zone beyond":      {retention + time.Minute, time.RFC3339Nano, mayBeOlder},
		"journald's zone":           {retention - time.Minute, "2006-01-02T15:04:05-0700", "accepted"},
		"a year, but no zone":       {retention - 13*time.Hour, withoutZone, mayBeOlder},
		"today's date of last year": {365 * day, time.RFC3339, mayBeOlder},
		"no date":                   {0, "", mayBeOlder},
	} {
		w := windowOf(now.Add(-c.age).Format(c.layout)+" mx postfix/", acceptedSession("A1", ticket.reference))
		require.Contains(t, verdict(t, &prover{window: w, sent: sentList{}, retention: retention, isCaughtUp: true}, ticket), c.want, name)
	}
}

func TestTheDateOfAProgramThatPassesAnOldLineOnIsIgnored(t *testing.T) {
	now := time.Now()
	prefix := now.Format(time.RFC3339) + " stdout F " + prefixAt(now.Add(-30*day))
	p := &prover{window: windowOf(prefix, acceptedSession("A1", ours.reference)), sent: sentList{}, retention: retention, isCaughtUp: true}
	require.Contains(t, verdict(t, p, ticketOf("ours", now)), mayBeOlder)
}

func TestAMissingYearFollowsFromTheOrderOfAllLines(t *testing.T) {
	now := time.Now()
	ticket := ticketOf("ours", now)
	p := &prover{window: windowOf(prefixAt(now), acceptedSession("A1", ticket.reference)), sent: sentList{}, retention: retention}
	require.Contains(t, verdict(t, p, ticket), mayBeOlder, "later lines may follow")
	p.isCaughtUp = true
	require.Equal(t, "accepted", verdict(t, p, ticket))
	p.window.with(prefixAt(now.Add(-180*day)), []string{restart}).with(prefixAt(now), []string{restart})
	require.Contains(t, verdict(t, p, ticket), mayBeOlder)
}

func TestTheCalendarCountsNewYearsAndKnowsLeapYears(t *testing.T) {
	now := time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)
	for want, prefixes := range map[string][]string{
		"2026-12-31 23:59:58": {"Dec 31 23:59:58", "Jan  1 00:00:01"},
		"2026-12-31 23:59:59": {"Dec 31 23:59:59", "Jan 01 00:00:01", "Dec 31 23:59:59", "Jan 01 00:00:02"},
		"2026-10-25 02:59:00": {"Oct 25 02:59:00", "Oct 25 02:00:00"},
		"2025-12-31 10:00:00": {"Dec 31 10:00:00", "Jul 01 10:00:00", "Jan 01 10:00:00"},
		"2027-01-02 01:00:00": {"Jan 02 01:00:00"},
		"2026-01-03 01:00:00": {"Jan 03 01:00:00"},
		"2024-02-29 01:00:00": {"Feb 29 01:00:00"},
	} {
		var c calendar
		c.read(prefixes[0])
		first := c.last
		for _, prefix := range prefixes {
			c.read(prefix)
		}
		require.Equal(t, want, c.earliest(first, now).Add(maxZoneOffset).Format(time.DateTime))
	}
}

func TestATransactionAfterARecentArrivalIsRecent(t *testing.T) {
	now := time.Now()
	ticket := ticketOf("ours", now)
	own := acceptedSession("A1", ticket.reference)
	claimed := func(ago time.Duration) sentList { return sentList{ticketOf("earlier", now.Add(-ago)).queuedAs("E1")} }
	for name, c := range map[string]struct {
		window *window
		sent   sentList
		want   string
	}{
		"it follows":                 {windowOf("", earlier, own), claimed(retention - time.Minute), "accepted"},
		"it precedes":                {windowOf("", own, earlier), claimed(time.Minute), mayBeOlder},
		"it follows an old arrival":  {windowOf("", earlier, own), claimed(retention + time.Minute), mayBeOlder},
		"it follows a filter's copy": {windowOf("", acceptedSession("C1", referenceOf("earlier")), own), claimed(time.Minute), mayBeOlder},
		"the older file comes last":  {windowOf(prefixAt(now), earlier).with(prefixAt(now.Add(-30*day)), own), claimed(time.Minute), mayBeOlder},
		"last year's file is last":   {windowOf("Jan 02 13:09:07 mx ", earlier).with("Dec 02 13:09:07 mx ", own), claimed(time.Minute), mayBeOlder},
	} {
		require.Contains(t, verdict(t, &prover{window: c.window, sent: c.sent, retention: retention}, ticket), c.want, name)
	}
}

func TestATransactionThatWasAppendedAfterTheCreationIsRecent(t *testing.T) {
	now := time.Now()
	for name, c := range map[string]struct {
		created, appendedAfter time.Time
		want                   string
	}{
		"it was appended later":        {now.Add(-time.Minute), now.Add(-time.Second), "accepted"},
		"it was read before":           {now.Add(time.Minute), now.Add(time.Minute), mayBeOlder},
		"the reader was paused":        {now.Add(-time.Minute), now.Add(-time.Hour), mayBeOlder},
		"the file had it at the start": {now.Add(-time.Minute), time.Time{}, mayBeOlder},
		"it came within the same poll": {now.Add(-time.Millisecond), now.Add(-100 * time.Millisecond), "accepted"},
		"it was read long before that": {now.Add(30 * day), now, mayBeOlder},
	} {
		// The database's clock is a day behind.
		ticket := ticketOf("ours", c.created.Add(-day))
		ticket.created = c.created.Add(-day)
		ticket.clock = clocks{database: now.Add(-day), before: now, after: now}
		w := newWindow(windowSize)
		for _, text := range acceptedSession("A1", ticket.reference) {
			w.add(logtail.Line{Text: text, AppendedAfter: c.appendedAfter})
		}
		require.Contains(t, verdict(t, &prover{window: w, sent: sentList{}, retention: retention}, ticket), c.want, name)
	}
}

func TestAnAcceptanceLongBeforeTheClaimIsOfAnOlderEmail(t *testing.T) {
	p := &prover{window: windowOf(usualPrefix, acceptedSession("A1", ours.reference)), sent: sentList{}, retention: retention, isCaughtUp: true}
	require.Contains(t, verdict(t, p, ticketOf("ours", time.Now().Add(2*maxClockSkew))), mayBeOlder)
}

func TestALateCopyOfAnOlderEmailIsNoAcceptance(t *testing.T) {
	now := time.Now()
	ticket := ticketOf("ours", now)
	removed := []string{"qmgr[3]: A1: removed"}
	again := acceptedSession("B1", ticket.reference)
	for name, c := range map[string]struct {
		lines [][]string
		want  string
	}{
		"a filter hands it back": {[][]string{again, removed}, mayBeOlder},
		"it is requeued":         {[][]string{removed, {messageID("B1", ticket.reference), qmgr("B1")}}, mayBeOlder},
		"it had left the queue":  {[][]string{removed, again}, "accepted"},
	} {
		w := windowOf(prefixAt(now.Add(-retention-day)), acceptedSession("A1", ticket.reference)).with(prefixAt(now), c.lines...)
		require.Contains(t, verdict(t, &prover{window: w, sent: sentList{}, retention: retention, isCaughtUp: true}, ticket), c.want, name)
	}
}
