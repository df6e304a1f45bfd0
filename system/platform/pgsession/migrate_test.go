package pgsession_test

import (
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/platform/migrate"
)

func TestMigrationsLookForAHostThatWrites(t *testing.T) {
	t.Parallel()
	u, err := url.Parse(servers.EmptyDatabase(t))
	require.NoError(t, err)
	u.Host += ",localhost:" + u.Port() // two names of the one server
	u.RawQuery += "&default_transaction_read_only=on"
	err = migrate.UpURL(t.Context(), u.String(), migrate.Schema{Name: "test"})
	require.ErrorContains(t, err, "read only connection")
	require.ErrorContains(t, err, "localhost", "it has gone on to the second host")
}
