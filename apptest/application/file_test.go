//go:build linux

package application

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestFileIsReadWithItsDefaults(t *testing.T) {
	path := write(t, "mailproof.yaml", `
services: [postgres]
processes:
  cron: ./send
  web: {run: ./web, ready: "http://127.0.0.1:$PORT/", kill: no}
workload: ./orders 20
allow: {unavoidable: 3}
`)
	f, err := Load(path)
	require.NoError(t, err)
	require.Equal(t, Program{Run: "./send", Again: time.Second, Kill: true}, f.Processes["cron"])
	require.False(t, f.Processes["web"].Kill)
	require.Equal(t, Allow{Unavoidable: 3}, f.Allow)
	require.Equal(t, filepath.Dir(path), f.Dir)
}

func TestMistakesInTheFileAreNamed(t *testing.T) {
	for text, named := range map[string]string{
		"":                                                "workload is missing",
		"workload: x\nordres: 5":                          "no field ordres; did you mean orders?",
		"workload: x\nworklod: y":                         "line 2: there is no field worklod",
		"workload: x\nservices: [sqlite]":                 "SQLite needs no service",
		"workload: x\nservices: [mongo]":                  `"mongo" is none of`,
		"workload: x\nprocesses: {a: {rum: x}}":           `no field "rum"`,
		"workload: x\nprocesses: {a: {again: 1s}}":        "no command",
		"workload: x\nprocesses: {a b: x}":                `"a b"`,
		"workload: x\nallow: {lost: -1}":                  "neither a number nor any",
		"workload: x\nquiet: 2m":                          "longer than quiet",
		"workload: x\nprocesses: {a: {run: x, ready: y}}": "no http:// URL",
		"workload: x\ncompose: y\nservices: [redis]":      "remove services and processes",
	} {
		_, err := Load(write(t, "mailproof.yaml", text))
		require.ErrorContains(t, err, named, text)
	}
	_, err := Load(filepath.Join(t.TempDir(), "mailproof.yaml"))
	require.ErrorContains(t, err, "mailproof init")
}

func write(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}
