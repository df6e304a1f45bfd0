package targets

import (
	"regexp"
	"strings"
)

// panicEntry matches what Go's runtime prints when a process dies, up to the end of the first goroutine's stack. It
// also matches any other line that mentions a panic, such as the JSON line of a recovered one.
var panicEntry = regexp.MustCompile(`(?m)^(?:panic|fatal error): .*(?:\n(?:[^{\n].*)?)*?\ngoroutine .*(?:\n.*\n\t.*)*|^fatal error: .*|^.*panic.*`)

// panicsIn returns the first entries of a log that report a panic, and the number of all.
func panicsIn(log string) (first []string, count int) {
	if !strings.Contains(log, "panic") && !strings.Contains(log, "fatal error: ") {
		return nil, 0 // the expression takes seconds for the log of a campaign
	}
	all := panicEntry.FindAllString(log, -1)
	return all[:min(len(all), maxQuoted)], len(all)
}
