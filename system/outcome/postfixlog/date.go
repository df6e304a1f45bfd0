package postfixlog

import (
	"regexp"
	"strings"
	"time"
)

const (
	day = 24 * time.Hour
	// maxZoneOffset is how far a local time may be ahead of UTC.
	maxZoneOffset = 14 * time.Hour
	// maxDisorder is how far the dates may go back within one year, as when two daemons log in different zones.
	maxDisorder = 26 * time.Hour
	// anyYear stands for a missing year. It has a 29 February.
	anyYear = 2000
)

type dateKind uint8

const (
	noDate dateKind = iota
	withYear
	withoutYear // syslog's, which has no zone either
)

// date is what the prefix of a line says about its time.
type date struct {
	// unix is the earliest time that a date with a year can mean. Other dates are read as UTC in anyYear.
	unix int64
	// newYears counts how often the log had passed a New Year at this line.
	newYears int32
	kind     dateKind
}

var anyDate = regexp.MustCompile(`(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d:\d\d)(?:[.,]\d+)?(Z|[+-]\d\d:?\d\d)?|[A-Z][a-z]{2} +\d\d? \d\d:\d\d:\d\d`)

// parseDate takes the last date of a prefix. The earlier ones are those of programs that passed the line on later.
func parseDate(prefix string) date {
	matches := anyDate.FindAllStringSubmatch(prefix, -1)
	if matches == nil {
		return date{}
	}
	match := matches[len(matches)-1]
	if match[1] == "" {
		at, err := time.Parse(time.Stamp, match[0])
		if err != nil {
			return date{}
		}
		return date{unix: at.AddDate(anyYear, 0, 0).Unix(), kind: withoutYear}
	}
	zone := strings.ReplaceAll(match[3], ":", "")
	if zone == "" {
		zone = "+1400"
	}
	at, err := time.Parse(time.DateTime+"Z0700", match[1]+" "+match[2]+zone)
	if err != nil {
		return date{}
	}
	return date{unix: at.Unix(), kind: withYear}
}

// since ignores the years of dates that have none.
func (d date) since(earlier date) time.Duration {
	return time.Duration(d.unix-earlier.unix) * time.Second
}

// contradictsOrder reports that a line is dated before a line that precedes it, as when the files are passed newest first.
func (d date) contradictsOrder(preceding date) bool {
	if d.kind == noDate || d.kind != preceding.kind {
		return false
	}
	mayBeOfLastYear := d.kind == withoutYear && d.since(preceding) > 180*day
	return d.since(preceding) < 0 || mayBeOfLastYear
}

// calendar infers missing years from the order of the lines.
type calendar struct {
	prefix string // of the last line
	last   date   // of the last line
	// latest is the last date without a year.
	latest date
}

// read dates the next line.
func (c *calendar) read(prefix string) {
	if prefix == c.prefix {
		return
	}
	c.prefix = strings.Clone(prefix)
	c.last = parseDate(prefix)
	if c.last.kind != withoutYear {
		return
	}
	c.last.newYears = c.latest.newYears
	if c.latest.kind == withoutYear {
		switch step := c.last.since(c.latest); {
		case step < -maxDisorder:
			c.last.newYears++
		case step > 366*day-maxDisorder:
			c.last.newYears--
		}
	}
	c.latest = c.last
}

// earliest returns the earliest time that a date can mean, or the zero time. A missing year is inferred from the
// log's last line, which must be less than a year old.
func (c *calendar) earliest(d date, now time.Time) time.Time {
	switch d.kind {
	case noDate:
		return time.Time{}
	case withYear:
		return time.Unix(d.unix, 0)
	}
	year := now.Year() + 1
	for c.latest.earliestIn(year).After(now.Add(maxClockSkew)) {
		year--
	}
	return d.earliestIn(year - int(c.latest.newYears-d.newYears))
}

// earliestIn gives a date its year, or the last leap year up to that year if the date is 29 February.
func (d date) earliestIn(year int) time.Time {
	local := time.Unix(d.unix, 0).UTC()
	for local.AddDate(year-anyYear, 0, 0).Day() != local.Day() {
		year--
	}
	return local.AddDate(year-anyYear, 0, 0).Add(-maxZoneOffset)
}
