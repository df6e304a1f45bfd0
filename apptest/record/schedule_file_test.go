package record_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"

	"mailproof/apptest/record"
)

func TestAScheduleAsEditorsSaveIt(t *testing.T) {
	const text = `{"format": 1, "seed": 7, "chains": [{"faults": [{"name": "reply-lost"}]}]}`
	for name, saved := range map[string]encoding.Encoding{
		"UTF-8":             unicode.UTF8,
		"UTF-8 with a mark": unicode.UTF8BOM,
		"UTF-16":            unicode.UTF16(unicode.LittleEndian, unicode.UseBOM),
	} {
		body, err := saved.NewEncoder().Bytes([]byte(text))
		require.NoError(t, err)
		path := filepath.Join(t.TempDir(), "schedule.json")
		require.NoError(t, os.WriteFile(path, body, 0o600))

		schedule, err := record.LoadSchedule(path)
		require.NoError(t, err, name)
		require.EqualValues(t, 7, schedule.Seed, name)
		require.Len(t, schedule.Links(), 1, name)
	}
}
