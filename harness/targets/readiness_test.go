package targets

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReadinessNamesTheServers(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		status    int
		body, why string
	}{
		{503, `{"database":"no route","lane ticket":"ok","publisher":"not connected"}`, "database: no route; publisher: not connected"},
		{503, `{"status":"not ready","reason":"the database does not answer"}`, "reason: the database does not answer"},
		{503, "<html>\n", "not ready: <html>"},
		{503, `{}`, "not ready"},
		{200, `{"database":"ok","publisher":"not connected"}`, "publisher: not connected"},
		{200, `{"database":"ok","publisher":"ok"}`, ""},
		{200, `{"status":"ok"}`, ""},
		{200, `"ok"`, ""},
	} {
		require.Equal(t, c.why, reasons(c.status, []byte(c.body)), c.body)
	}
}

func TestOnlyAChangeOfServersIsAChange(t *testing.T) {
	t.Parallel()
	require.True(t, sameReasons("database: dial 127.0.0.1:1", "database: dial 127.0.0.1:2"))
	require.False(t, sameReasons("database: away", "database: away; publisher: away"))
	require.False(t, sameReasons("", "database: away"))
	require.True(t, sameReasons("", ""))
}
