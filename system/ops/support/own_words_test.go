package support

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The errors of these files can become a reply. Add to words.txt what a new one needs.
func TestTheWordingOfOwnErrorsIsShownWhole(t *testing.T) {
	t.Parallel()
	format := regexp.MustCompile(`(?:errors\.New\(|fmt\.Errorf\(|Reason = )("(?:[^"\\]|\\.)*")`)
	valueOrExample := regexp.MustCompile(`[%\d]|shop\.test|://|xn--`)
	var missing []string
	for _, pattern := range []string{
		"provider/address.go", "provider/message.go", "provider/api.go", "provider/conn.go", "provider/sender.go", "render/render.go", "provider/resend.go", "provider/session.go",
		"render/sms.go", "provider/smtp.go", "provider/twilio.go", "render/compose.go", "render/mailbox.go", "provider/connect.go",
		"dispatch/worker/*.go", "dispatch/scheduler/*.go",
	} {
		files, err := filepath.Glob("../../" + pattern)
		require.NoError(t, err)
		require.NotEmpty(t, files, pattern)
		for _, file := range slices.DeleteFunc(files, func(f string) bool { return strings.HasSuffix(f, "_test.go") }) {
			source, err := os.ReadFile(file)
			require.NoError(t, err)
			for _, found := range format.FindAllStringSubmatch(string(source), -1) {
				text, err := strconv.Unquote(found[1])
				require.NoError(t, err)
				for word := range strings.FieldsSeq(text) {
					if !valueOrExample.MatchString(word) && redact(word, nil) != word {
						missing = append(missing, bare(word))
					}
				}
			}
		}
	}
	require.Empty(t, strings.Join(slices.Compact(slices.Sorted(slices.Values(missing))), " "))
}

func TestThePageShowsEachAttemptAndExplainsOnlyWhatItHides(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	const malformed, footnote = "malformed email address: it is not of the form name@domain", "hides whatever"
	s.add("ticket:b1", "anna", "")
	s.attempt("ticket:b1", "FAILED", "transient at rcpt: 451 4.3.0: try again later")
	s.exec(`UPDATE notifications SET next_attempt_at = now()`)
	s.attempt("ticket:b1", "DEAD", "permanent at render: "+malformed)
	page := s.open("ticket:b1").text()
	require.Regexp(t, "no server was asked.*Attempt 1 failed.*names the recipient.*451 4.3.0: try again later.*[Aa]ttempt 2.*"+malformed, page)
	require.NotContains(t, page, footnote)

	s.add("ticket:b2", "bob@example.test", "")
	s.attempt("ticket:b2", "DEAD", "permanent at dot: 554 refused 482913")
	require.Contains(t, s.open("ticket:b2").text(), footnote)
}
