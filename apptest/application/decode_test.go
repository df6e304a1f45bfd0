//go:build linux

package application

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/stretchr/testify/require"
)

func TestFileIsReadAsPeopleSaveIt(t *testing.T) {
	const plain = "services: [postgres, mysql]\nenv:\n  A: \"007\"\nprocesses:\n  b: {run: x, again: 5s, kill: false}\norder: ./é\nwithin: 90s\n"
	utf16LE := "\xff\xfe"
	for _, unit := range utf16.Encode([]rune(plain)) {
		utf16LE += string([]byte{byte(unit), byte(unit >> 8)})
	}
	load := func(text string) File {
		f, err := Load(write(t, "mailproof.yaml", text))
		require.NoError(t, err, text)
		f.Dir, f.lines = "", nil
		return f
	}
	want := load(plain)
	require.Equal(t, 90*time.Second, want.Within)
	require.True(t, want.WithinWritten && want.Processes["b"].Single)
	require.False(t, load("order: x\nwithin:\n").WithinWritten)
	for _, text := range []string{utf16LE, "\ufeff" + plain, "---\n" + plain + "---\n"} {
		require.Equal(t, want, load(text), text)
	}
	for _, change := range [][2]string{
		{"\n", "\r\n"},
		{"\n", "\r"},
		{"\n", " \t\n\t\n\t# note\n"},
		{"90s", "90"},
		{"90s", "90 s"},
		{"90s", "1.5 minutes"},
		{"90s", "1m 30s"},
		{"5s", "5"},
		{"false", "No"},
		{"false", `"off"`},
		{`"007"`, "007"},
		{`A: "007"`, "- A=007"},
		{"[postgres, mysql]", "PostgreSQL, mariadb"},
		{"processes:\n  b: {run: x,", "x-common: &c {run: x, again: 1s}\nprocesses:\n  b: {<<: *c,"},
	} {
		text := strings.ReplaceAll(plain, change[0], change[1])
		require.Equal(t, want, load(text), text)
	}
}

func TestMistakeHasItsLineAndCause(t *testing.T) {
	bomb := "x-0: &a0 {A: b}\n"
	for i := 1; i < 30; i++ {
		bomb += fmt.Sprintf("x-%d: &a%[1]d {<<: [*a%d, *a%[2]d, *a%[2]d]}\n", i, i-1)
	}
	for text, want := range map[string]string{
		"processes:\n  a: x\n\tb: y\n":                      "line 4: a tab",
		"processes:\n  a: x\n b: y\n":                       "line 4: this line is not indented",
		"prepare: curl -H Accept: text/plain\n":             `line 2: a value that has ": "`,
		"prepare: \"$HOME/bin/x\" migrate\nwithin: 5\n":     "line 2: text follows the closing quote",
		"prepare: \"grep \\d\"\n":                           "line 2: a backslash",
		"\nprepare: \"x\nwithin: 5\n":                       "line 3: a quote is not closed",
		"processes:\n  a: {run: x, ready: http://${PORT}/}": "line 3: a { or [ is not closed, or a value inside it needs quotes",
		"prepare:x\nwithin: 5\n":                            "line 2: write a colon and a space",
		"prepare: [a, b]\n":                                 "line 2: prepare takes one value",
		"prepare: “x”\n":                                    "line 2: prepare is \"“x”\", but must be in plain quotes",
		"prepare: caf\xe9\n":                                "line 2: this is not text in UTF-8",
		"processes:\n\u00a0\u00a0a: x\n":                    "line 3: this line has a space that is no plain one",
		"env:\n  A:\u00a0b\n  C: d\n":                       "line 3: this line has a space that is no plain one",
		"env:\n  A:\u00a0b\n":                               "line 3: this line has a space that is no plain one",
		"env: {A: a\u00a0b}\nopen: curl\u00a0-f\n":          "line 3: this line has a space that is no plain one",
		"processes: [a]\n":                                  "line 2: processes takes lines",
		"within: soon\n":                                    "line 2: within is \"soon\", but must be a time",
		"within: 999999999999 days\n":                       "line 2: within is",
		"orders: 1001\n":                                    "line 2: orders is 1001",
		"smtp-ports: [70000]\n":                             "line 2: smtp-ports takes",
		"order: y\n":                                        "line 2: order is already in line 1",
		"workload: y\n":                                     "line 2: order and workload",
		"---\nwithin: 5\n":                                  "line 3: a second document",
		"env:\n  A: b\n  KEY: 'abc$def1'\n":                 "line 4: env: KEY: $def1 is not set. For a dollar sign itself, write $$",
		"env: {A: $MYSQL_URL}\n":                            "line 2: env: A: $MYSQL_URL is not set: add mysql to services",
		bomb + "env: *a29\n":                                "more than 5000 values",
		"env: &self {<<: *self}\n":                          "more than 5000 values",
		strings.Repeat("#\n", MostFileBytes):                "limit of 256 KiB",
	} {
		_, err := Load(write(t, "mailproof.yaml", "order: x\n"+text))
		require.ErrorContains(t, err, want, clip(text))
	}
}

func TestFileThatMayNeverEndIsRefused(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	require.NoError(t, syscall.Mkfifo(pipe, 0o600))
	for _, path := range []string{pipe, "/dev/zero"} {
		_, err := Load(path)
		require.ErrorContains(t, err, "no regular file")
	}
	huge := write(t, "mailproof.yaml", "")
	require.NoError(t, os.Truncate(huge, 4<<30))
	_, err := Load(huge)
	require.ErrorContains(t, err, "limit")
}

func TestDollarSignsInValues(t *testing.T) {
	for text, want := range map[string]string{
		"abc$$def1": "abc$def1", "$$$PORT": "$80", "${PORT}0": "800", "$2y$10$$x 5$": "$2y$10$x 5$",
		"${NOT_SET_HERE:-a b}": "a b", "${PORT:-1}": "80",
	} {
		got, err := expand(text, texts{"PORT": "80"})
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}
