package cli

import (
	"encoding/json"
	"io"
	"net/smtp"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/ledger"
)

func save(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
	return name
}

func requireMistake(t *testing.T, cause string, args ...string) {
	t.Helper()
	var v Verdict
	require.ErrorAs(t, execute(t.Context(), io.Discard, args...), &v, args)
	require.Equal(t, exitMistake, v.Code, args)
	require.Contains(t, v.Text, cause, args)
}

func TestAWrongFileIsAMistakeWithItsCause(t *testing.T) {
	keys, rows := save(t, "k1\n"), "testdata/ledger-3ee7648.jsonl"
	rules := save(t, "[\n"+`{"action": {"stage": "stored", "kind": "drop"}},`+"\n"+`{"action": {"stage": "stored", "kind": "dorp"}}]`)
	requireMistake(t, "line 3: rule 2", "fake", "smtp", "--rules", rules)
	requireMistake(t, "line 3: rule 2", "fake", "resend", "--rate-limit", "2", "--rules", rules)
	requireMistake(t, "folder", "fake", "smtp", "--rules", t.TempDir())
	requireMistake(t, "line 2", "compare", "--keys", save(t, "\nkey\nk1"), "--ledger", rows)
	requireMistake(t, "--by", "compare", "--keys", keys, "--ledger", rows, "--by", "name")
	requireMistake(t, "format=jsonl", "compare", "--keys", keys, "--ledger", save(t, `{"rows": [{"id": 1, "stored": true}], "next": 1}`))
	requireMistake(t, "row 2: the file ends", "compare", "--keys", keys, "--ledger", save(t, `{"id":1,"stored":true}`+"\n"+`{"id":2,"sto`))
}

func TestAHugeFileIsRefusedUnread(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("needs sparse files and /dev/zero")
	}
	keys, huge := save(t, "k1\n"), save(t, "")
	require.NoError(t, os.Truncate(huge, 4<<30))
	requireMistake(t, "limit of 16 MiB", "fake", "smtp", "--rules", huge)
	requireMistake(t, "limit of 16 MiB", "fake", "resend", "--rules", "/dev/zero")
	requireMistake(t, "limit of 128 MiB", "compare", "--keys", huge, "--ledger", keys)
	requireMistake(t, "not a text file", "compare", "--keys", "/dev/zero", "--ledger", keys)
	requireMistake(t, "limit of 2048 MiB", "compare", "--keys", keys, "--ledger", huge)
	requireMistake(t, "not JSON", "compare", "--keys", keys, "--ledger", "/dev/zero")
}

// Each ledger was written by the SMTP fake of its release.
// The first reply to k1 was lost, and k3 was refused.
func TestLedgersOfEveryReleaseGiveTheSameReport(t *testing.T) {
	run := func(rows string, args ...string) string {
		var out strings.Builder
		err := execute(t.Context(), &out, append(args, "--keys", save(t, "k1\nk2\nk3\nk4\n"), "--ledger", rows)...)
		require.Equal(t, Verdict{1, args[0] + ": not every email arrived exactly once"}, err)
		return out.String()
	}
	for _, rows := range []string{"testdata/ledger-c153e2a.jsonl", "testdata/ledger-3ee7648.jsonl"} {
		require.Contains(t, run(rows, "compare"), "1 once, 2 lost, 1 duplicated (0 avoidable), 0 unexpected\n")
		require.Contains(t, run(rows, "compare", "--limit", "1"), "and 1 more lost")
		var report struct{ Lost, Duplicated []struct{ Replies []string } }
		require.NoError(t, json.Unmarshal([]byte(run(rows, "compare", "--json", "--by", "key")), &report))
		require.Len(t, report.Lost, 2)
		require.Equal(t, []string{"nothing", "250"}, report.Duplicated[0].Replies)
	}
}

func TestTheLedgerFileGetsEveryRowOnce(t *testing.T) {
	file := save(t, "")
	s := serve(t, "", "smtp", "--smtp", "127.0.0.1:0", "--http", "127.0.0.1:0", "--ledger", file)
	for _, k := range []string{"k1", "k1", "k2"} {
		_ = smtp.SendMail(s.addr, nil, "a@x.test", []string{"b@x.test"}, []byte("X-Dedupe-Key: "+k+"\r\n\r\nhi\r\n"))
	}
	s.stop()
	want, err := readFile("", s.ledger, maxLedger, ledger.Decode)
	require.NoError(t, err)
	got, err := readFile("", file, maxLedger, ledger.Decode)
	require.NoError(t, err)
	require.Len(t, got, 3)
	require.Equal(t, want, got)
}
