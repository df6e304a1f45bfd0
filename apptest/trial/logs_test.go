package trial

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/facts"
	"mailproof/apptest/record"
	"mailproof/fakes/ledger"
)

func TestALogIsFollowedInWholeLines(t *testing.T) {
	log := followedLog{path: filepath.Join(t.TempDir(), "worker.log")}
	log.read(false) // it does not exist yet
	for _, text := range []string{"one\ntw", "one\ntwo\n", "new\nend"} {
		require.NoError(t, os.WriteFile(log.path, []byte(text), 0o600))
		log.read(false)
	}
	log.read(true)
	require.Equal(t, []string{"one\n", "two\n", "new\n", "end"}, facts.Map(log.outputs, func(o record.Output) string { return o.Text }))
}

func TestNewLinesAreKeptIfAnEmailMayHaveComeTwice(t *testing.T) {
	for _, storedTwice := range []bool{false, true} {
		r := &facts.Record{Rows: []ledger.Attempt{{Recipient: "ann@shop.test", Stored: storedTwice}, {Recipient: "ann@shop.test", Stored: true}}}
		noteLogs(new(Plan), []record.Output{{File: "worker.log", Text: "error: closed"}}, r, false)
		require.Equal(t, storedTwice, len(r.Logged) > 0)
	}
}
