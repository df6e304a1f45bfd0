package joblog

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// maxDue is beyond the farthest step of the fake clock. A later time is an expiry, such as that of statistics.
	maxDue = 6 * 24 * time.Hour
	// maxAddresses is the size of a batch beyond which a job is not tied to its recipients.
	maxAddresses   = 256
	maxAddressSize = 254 // RFC 5321, 4.5.3.1.3
	isoTime        = `(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d:\d\d(?:\.\d+)?)(Z|[+-]\d\d(?::\d\d)?)?`
)

var (
	// IsForRetries reports whether the name of a queue says that its jobs are run later.
	IsForRetries = regexp.MustCompile(`(?i)retr[yi]|delay|later|schedul|defer|backoff|wait`).MatchString
	// isDeadEnd reports whether it says that they are never run.
	isDeadEnd = regexp.MustCompile(`(?i)dead(l[^i]|[^l]|$)|dl[qx]|fail|error|archiv|discard|poison|park|finished|completed`).MatchString

	address = regexp.MustCompile(`[\w.+-]+@[\w.-]+\w`)
	// encodedBody is how Celery wraps the arguments on Redis.
	encodedBody = regexp.MustCompile(`"body": ?"([A-Za-z0-9+/=]+)"`)
	// eta is Celery's due time, in JSON or as a header of AMQP. It precedes the job's expiry.
	eta      = regexp.MustCompile(`(?s)eta(?:": ?"|S\x00\x00\x00.)` + isoTime)
	textTime = regexp.MustCompile(isoTime)
	unixTime = regexp.MustCompile(`\b\d{10}(?:\d{3})?(?:\.\d+)?\b`)
	// postgresEpoch is the beginning of the microseconds of a binary timestamp.
	postgresEpoch = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
)

// Parse returns a job with the due time and the addresses of its payload. whole is false if that was cut off.
func Parse(payload []byte, whole bool) (e Entry) {
	now := time.Now()
	for _, at := range timesIn(payload) {
		if due := at.Sub(now); due > e.Due && due < maxDue {
			e.Due, e.DueAt = due, at
		}
	}
	if m := encodedBody.FindSubmatch(payload); m != nil {
		body, _ := base64.StdEncoding.DecodeString(string(m[1])) // what is not Base64 has no address
		payload = slices.Concat(body, []byte(" "), payload)
	}
	for _, found := range address.FindAll(payload, -1) {
		e.Addresses = append(e.Addresses, strings.ToLower(string(found[:min(len(found), maxAddressSize)])))
	}
	slices.Sort(e.Addresses)
	if e.Addresses = slices.Compact(e.Addresses); !whole || len(e.Addresses) > maxAddresses {
		e.Addresses = nil
	}
	return e
}

func timesIn(payload []byte) (times []time.Time) {
	if m := eta.FindSubmatch(payload); m != nil {
		return []time.Time{parseISO(m)}
	}
	for _, m := range textTime.FindAllSubmatch(payload, -1) {
		times = append(times, parseISO(m))
	}
	for _, digits := range unixTime.FindAll(payload, -1) {
		milliseconds, _ := strconv.ParseFloat(string(digits), 64) // the pattern has only numbers
		if milliseconds < 1e10 {
			milliseconds *= 1000
		}
		times = append(times, time.UnixMilli(int64(milliseconds)))
	}
	for _, value := range bytes.Split(payload, []byte("\x00\x00\x00\x08"))[1:] { // Postgres's length of a value
		if len(value) >= 8 {
			times = append(times, postgresEpoch.Add(time.Duration(binary.BigEndian.Uint64(value))*time.Microsecond))
		}
	}
	return times
}

// parseISO reads a match of isoTime. A time without a zone is in UTC, and an invalid one is zero.
func parseISO(m [][]byte) time.Time {
	zone := string(m[3])
	switch len(zone) {
	case 0:
		zone = "Z"
	case len("+01"):
		zone += ":00"
	}
	at, _ := time.Parse(time.RFC3339Nano, string(m[1])+"T"+string(m[2])+zone)
	return at
}
