package monolith

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestARequestWaitsAnHourForAProcessWithItsTemplate(t *testing.T) {
	t.Parallel()
	withTemplate := resetTemplate(t)
	accepting := startShop(t, map[string]string{"TEMPLATES": withTemplate})
	for _, key := range []string{"waits", "dies"} {
		accepting.request(key, `,"send_after":"2100-01-01T00:00:00Z"`, http.StatusCreated)
	}
	accepting.stop()

	without := resetTemplate(t)
	require.NoError(t, os.Rename(filepath.Join(without, "reset.en.txt"), filepath.Join(without, "other.en.txt")))
	old := startShop(t, map[string]string{"DATABASE_URL": accepting.db, "TEMPLATES": without})
	old.db = accepting.db
	old.exec(`UPDATE notifications SET send_after = now()`)
	old.eventually("both were claimed more often than they have attempts", func() bool {
		return one[bool](old, `SELECT bool_and(token > attempt_limit) FROM notifications`)
	})
	old.exec(`UPDATE notifications SET unrenderable_since = unrenderable_since - interval '1 hour' WHERE dedupe_key = 'request:dies'`)
	old.awaitState("request:dies", "DEAD")

	replaced := startShop(t, map[string]string{"DATABASE_URL": accepting.db, "TEMPLATES": withTemplate, "INSTANCE": "2"})
	old.awaitState("request:waits", "SENT")
	require.Equal(t, 1, replaced.mail.Verdict("request:waits").Copies)
	require.Equal(t, 1, one[int](old, `SELECT attempts FROM notifications WHERE dedupe_key = 'request:waits'`))
}
