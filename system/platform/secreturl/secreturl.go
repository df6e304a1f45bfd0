// Package secreturl keeps the password of a URL out of tables, errors and logs.
//
// A password that is not percent-encoded moves the borders of a URL: a parser takes a part of it for the port, the
// path or the query, and errors quote those. So [Check] refuses such a URL before a library reads it, and [Mask]
// trusts no parser.
package secreturl

import (
	"errors"
	"regexp"
	"strings"
)

const (
	host  = `(?:[\pL\w.%-]*|\[[\w:.%-]+\])(?::\d*)?`
	hosts = host + `(?:,` + host + `)*`
)

var (
	// plain matches a URL whose parts can be read in only one way.
	plain = regexp.MustCompile(`^([a-z]+://)(?:([^:/?#@]*)(:[^/?#]*)?(@))?(` + hosts + `(?:/[\w./~%+-]*)?)(\?[^@]*)?$`)
	// endsInHosts matches the part between :// and the path.
	endsInHosts = regexp.MustCompile(`(^|@)` + hosts + `(\?.*)?$`)
	// parameter matches one of a query, in which an @ is usual: ?user=shop@project.iam.
	parameter = regexp.MustCompile(`[?&][a-z_]{4,}=[^&]*`)

	errNoURL   = errors.New("is no URL such as SCHEME://USER:PASSWORD@HOST:PORT/PATH; percent-encode special characters in the password")
	errStrayAt = errors.New("has an @ after its host: percent-encode special characters in the password, and write any other @ as %40")
)

// Check returns an error, which quotes nothing, if text is no URL or if its password may be read as another part.
func Check(text string) error {
	scheme, rest, isURL := strings.Cut(text, "://")
	if !isURL {
		return errNoURL
	}
	authority, tail, _ := strings.Cut(rest, "/")
	tail = parameter.ReplaceAllString(tail, "")
	// Postgres alone lets a password have ? and #.
	if end := strings.IndexAny(authority, "?#"); end >= 0 && !strings.HasPrefix(scheme, "postgres") {
		tail = authority[end:] + tail
		authority = authority[:end]
	}
	if at := strings.LastIndexByte(tail, '@'); at >= 0 && strings.Contains(authority+tail[:at], ":") {
		return errStrayAt
	}
	if !endsInHosts.MatchString(authority) {
		return errNoURL
	}
	return nil
}

// Mask hides the password and the query of a URL, and a user without a password, which is a token. ok is false,
// and nothing is shown, if the text is not plainly a URL.
func Mask(text string) (masked string, ok bool) {
	match := plain.FindStringSubmatch(text)
	if match == nil {
		return "", false
	}
	masked = match[1]
	switch {
	case match[3] != "":
		masked += match[2] + ":***@"
	case match[4] != "":
		masked += "***@"
	}
	masked += match[5]
	if match[6] != "" {
		masked += "?***"
	}
	return masked, true
}
