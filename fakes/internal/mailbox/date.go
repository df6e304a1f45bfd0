package mailbox

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

var (
	dayLayouts = []string{
		"2006-1-2", "2006/1/2", "2006.1.2", "1/2/2006", "1/2/06", "20060102", "Jan 2 2006", "January 2 2006",
		"2 Jan 2006", "2 January 2006", "Mon 2 Jan 2006", "Mon Jan 2 2006",
		"20060102150405", "200601021504", "2-Jan-2006", "2-Jan-06", "2.1.2006",
	}
	// Nothing may follow these, or 2027-0105 would be a year with an offset.
	periodLayouts = []string{"2006-01", "2006/01", "2006"}
	timeLayouts   = []string{"", "T15:04:05", " 15:04:05", "T15:04", " 15:04", " 3:04:05 PM", " 3:04 PM", " 3:04PM"}
	zoneLayouts   = []string{"", "Z07:00", "Z0700", " Z07:00", " Z0700", " GMT-0700", " MST"}
	// JavaScript writes the name of the zone after its offset.
	zoneName = regexp.MustCompile(`( GMT[+-]\d{4}) .*`)
)

// ParseDate reads a date with or without a time, or Unix time in seconds or milliseconds.
func ParseDate(text, zone string) (time.Time, error) {
	location := time.Local
	if zone != "" {
		var err error
		if location, err = time.LoadLocation(zone); err != nil {
			return time.Time{}, fmt.Errorf("tz=%q is no time zone such as Europe/Paris", zone)
		}
	}
	given := text
	text = zoneName.ReplaceAllString(strings.ToUpper(normalize(text)), "$1")
	switch n, err := strconv.ParseInt(text, 10, 64); {
	case err == nil && len(text) == 10:
		return time.Unix(n, 0), nil
	case err == nil && len(text) == 13:
		return time.UnixMilli(n), nil
	}
	for _, layout := range periodLayouts {
		if t, err := time.ParseInLocation(layout, text, location); err == nil {
			return t, nil
		}
	}
	for _, day := range dayLayouts {
		for _, clock := range timeLayouts {
			for _, offset := range zoneLayouts {
				t, err := time.ParseInLocation(day+clock+offset, text, location)
				switch {
				case err != nil:
				case offset == " MST" && !hasKnownZone(t, location):
					return time.Time{}, fmt.Errorf("%q names a time zone that is not the search's own; give an offset such as +01:00", given)
				case offset == "" && clock != "" && !occursOnce(t, day+clock, text):
					return time.Time{}, fmt.Errorf("%q is skipped or repeated when the clocks change in %s; give an offset such as +01:00", given, location)
				case strings.HasPrefix(day, "Mon") && !strings.EqualFold(text[:3], t.Format("Mon")):
					return time.Time{}, fmt.Errorf("%q is a %s", given, t.Weekday())
				default:
					return t, nil
				}
			}
		}
	}
	return time.Time{}, fmt.Errorf("%q is no date such as 2025-04-30 or 2025-04-30T15:04:05Z", given)
}

// hasKnownZone is false for a name whose offset package time has made up.
func hasKnownZone(t time.Time, own *time.Location) bool {
	name, _ := t.Zone()
	return t.Location() == own || name == "UTC" || name == "GMT"
}

// occursOnce reports whether the clocks of t's zone show the text at t and at no other time.
func occursOnce(t time.Time, layout, text string) bool {
	wall, _ := time.Parse(layout, text) // it was parsed before
	shows := func(other time.Time) bool { return other.Format(time.DateTime) == wall.Format(time.DateTime) }
	clockChanges := []time.Duration{-time.Hour, -30 * time.Minute, 30 * time.Minute, time.Hour}
	return shows(t) && !slices.ContainsFunc(clockChanges, func(d time.Duration) bool { return shows(t.Add(d)) })
}
