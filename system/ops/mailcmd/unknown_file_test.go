package mailcmd

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"
)

func TestEachFormOfAFileNamesTheSameEmails(t *testing.T) {
	keys := []namedMail{{Key: "ticket:1"}, {Key: "ticket:2"}}
	entries := []namedMail{{"ticket:1", 3}, {"ticket:2", 1}}
	const first, second = `{"dedupe_key": "ticket:1", "lane": "ticket", "token": 3}`, "{\n\"dedupe_key\": \"ticket:2\",\n\"token\": 1\n}"
	fromPowerShell, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String("ticket:1\r\nticket:2\r\n")
	require.NoError(t, err)
	for text, want := range map[string][]namedMail{
		"ticket:1\nticket:2": keys,
		"\ufeff# missing\r\n\r\n ticket:1\u00a0\rticket:2\t\nticket:1\n": keys,
		fromPowerShell:                    keys,
		"\"ticket:1\"\n\"ticket:2\"\n":    keys,
		`["ticket:1", "ticket:2"]`:        keys,
		"[" + first + "," + second + "]":  entries,
		first + "\n" + second:             entries,
		"[" + first + "][" + second + "]": entries,
		"":                                nil,
		"[]\n":                            nil,
	} {
		got, err := readMails(strings.NewReader(text), "")
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
	}
}

func TestAFileIsReadInTheNamedEncoding(t *testing.T) {
	got, err := readMails(strings.NewReader("# f\xfcr Anna\nticket:1"), "windows-1252")
	require.NoError(t, err)
	require.Equal(t, []namedMail{{Key: "ticket:1"}}, got)
}

func TestABrokenFileNamesNoEmail(t *testing.T) {
	for want, text := range map[string]string{
		"not valid JSON":     `{"dedupe_key": "ticket:1"} {"dedupe_key": "tick`,
		"entry 2":            `[{"dedupe_key": "ticket:1"}, {"key": "ticket:2"}]`,
		"entry 1":            `{"dedupe_key": "ticket:1", "token": "two"}`,
		"line 1: not UTF-8":  "PK\x03\x04\x00",
		"line 2: not UTF-8":  "ticket:1\n# f\xfcr Anna",
		"larger than 64 MiB": strings.Repeat("x", maxFileMiB<<20+1),
	} {
		got, err := readMails(strings.NewReader(text), "")
		require.ErrorContains(t, err, want)
		require.Empty(t, got)
	}
}
