package failover

import (
	"regexp"
	"strings"
)

// The limits of RFC 1035 2.3.4, in bytes.
const (
	maxLabel = 63
	maxName  = 253
)

// keptPrefix is how much of its start a shortened name keeps, which names the program.
const keptPrefix = 20

var notInHostName = regexp.MustCompile(`[^A-Za-z0-9.-]`)

// ehloName makes a valid host name (RFC 1123) of a connection's name, which includes the instance's. What is too long
// loses its middle, because its end tells pods and connections apart.
func ehloName(connection string) string {
	var labels []string
	for label := range strings.SplitSeq(shorten(notInHostName.ReplaceAllString(connection, "-"), maxName), ".") {
		label = strings.Trim(label, "-")
		if label != "" {
			labels = append(labels, shorten(label, maxLabel))
		}
	}
	return strings.Join(labels, ".")
}

func shorten(text string, length int) string {
	if len(text) <= length {
		return text
	}
	return text[:keptPrefix] + text[len(text)-length+keptPrefix:]
}
