package resendapi

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
	_ "time/tzdata" // "3pm ET" must work on a machine without time zones
)

// parseSchedule returns when an email is due, on the movable clock.
func (s *Server) parseSchedule(text string) (time.Duration, *APIError) {
	at, err := parseTime(text, s.wall())
	if err != nil {
		return 0, must(422, "validation_error").saying("Invalid `scheduled_at` field: %s.", err).ofFake()
	}
	due := at.Sub(s.started)
	switch now := s.engine.Now(); {
	case due > now+maxSchedule:
		return 0, must(422, "validation_error").saying("Invalid `scheduled_at` field: it is more than 30 days in the future.")
	case due <= now:
		return 0, must(422, "validation_error").saying("Invalid `scheduled_at` field: it is in the past.")
	}
	return due, nil
}

// parseTime reads the forms of time that Resend's manual shows. A time without a zone is in UTC.
func parseTime(text string, now time.Time) (time.Time, error) {
	phrase := strings.ToLower(strings.TrimSpace(text))
	if at, ok := parseISO(phrase); ok {
		return at, nil
	}
	if delay, ok := parseDelay(phrase); ok {
		return now.Add(delay), nil
	}
	if at, ok := parseDayAndTime(phrase, now); ok {
		return at, nil
	}
	const forms = `"2030-08-05T11:52:01Z", "in 3 days", "tomorrow at 9am" or "Friday at 3pm ET"`
	return time.Time{}, fmt.Errorf("%.100q is not a time such as %s", text, forms)
}

var (
	// isoLayouts need no fraction of a second, which [time.Parse] always allows.
	isoLayouts = []string{"2006-01-02T15:04:05", "2006-01-02T15:04", "2006-01-02T15", time.DateOnly, "20060102T150405", "20060102T1504"}
	isoOffsets = []string{"Z07:00", "Z0700", "Z07", ""}
)

// parseISO reads a calendar date of ISO 8601. A space may stand for the T, as in the API's own responses.
func parseISO(text string) (time.Time, bool) {
	const maxLength = 64 // each error of time.Parse has a copy of the text
	if len(text) > maxLength {
		return time.Time{}, false
	}
	text = strings.Replace(strings.ToUpper(text), " ", "T", 1)
	for _, layout := range isoLayouts {
		for _, offset := range isoOffsets {
			if at, err := time.Parse(layout+offset, text); err == nil {
				return at, true
			}
		}
	}
	return time.Time{}, false
}

var (
	inPattern = regexp.MustCompile(`^in (\d{1,8}|an?|one) (s|sec|second|min|minute|h|hr|hour|day|week)s?$`)
	unit      = map[string]time.Duration{
		"s": time.Second, "sec": time.Second, "second": time.Second, "min": time.Minute, "minute": time.Minute,
		"h": time.Hour, "hr": time.Hour, "hour": time.Hour, "day": 24 * time.Hour, "week": 7 * 24 * time.Hour,
	}
)

// parseDelay reads "in 3 days". A delay far beyond maxSchedule is shortened, so that it cannot overflow.
func parseDelay(phrase string) (time.Duration, bool) {
	match := inPattern.FindStringSubmatch(phrase)
	if match == nil {
		return 0, false
	}
	count, err := strconv.Atoi(match[1])
	if err != nil {
		count = 1 // "in an hour"
	}
	length := unit[match[2]]
	return min(time.Duration(count), 2*maxSchedule/length) * length, true
}

// dayPattern has the groups day, time of day and zone.
var dayPattern = regexp.MustCompile(`^(?:on )?([a-z]+)(?: at)? (noon|[\d:]{1,5}(?: ?[ap]m)?)(?: ([a-z]+))?$`)

// parseDayAndTime reads "tomorrow at 9am" and "friday at 3pm et". The day is that of the zone, and a weekday is
// the next one on which that time is still to come.
func parseDayAndTime(phrase string, now time.Time) (time.Time, bool) {
	match := dayPattern.FindStringSubmatch(phrase)
	if match == nil {
		return time.Time{}, false
	}
	clock, ok := parseTimeOfDay(match[2])
	if !ok {
		return time.Time{}, false
	}
	zone, ok := parseZone(match[3])
	if !ok {
		return time.Time{}, false
	}
	year, month, today := now.In(zone).Date()
	for ahead := 0; ahead <= 7; ahead++ {
		at := time.Date(year, month, today+ahead, clock.Hour(), clock.Minute(), 0, 0, zone)
		weekday := strings.ToLower(at.Weekday().String())
		var found bool
		switch match[1] {
		case "today":
			found = ahead == 0
		case "tomorrow":
			found = ahead == 1
		case weekday, weekday[:3]:
			found = at.After(now)
		}
		if found {
			return at, true
		}
	}
	return time.Time{}, false
}

func parseTimeOfDay(text string) (time.Time, bool) {
	if text == "noon" {
		text = "12pm"
	}
	for _, layout := range []string{"3pm", "3 pm", "3:04pm", "3:04 pm", "15:04"} {
		if clock, err := time.Parse(layout, text); err == nil {
			return clock, true
		}
	}
	return time.Time{}, false
}

var (
	// zoneHours are the zones with a fixed offset from UTC.
	zoneHours = map[string]int{
		"": 0, "utc": 0, "gmt": 0, "est": -5, "edt": -4, "cst": -6, "cdt": -5, "mst": -7, "mdt": -6, "pst": -8, "pdt": -7,
	}
	// zoneLocations are the zones that follow daylight saving time.
	zoneLocations = map[string]string{
		"et": "America/New_York", "ct": "America/Chicago", "mt": "America/Denver", "pt": "America/Los_Angeles",
	}
)

func parseZone(name string) (*time.Location, bool) {
	if location, ok := zoneLocations[name]; ok {
		zone, err := time.LoadLocation(location)
		return zone, err == nil
	}
	hours, ok := zoneHours[name]
	return time.FixedZone(name, hours*60*60), ok
}
