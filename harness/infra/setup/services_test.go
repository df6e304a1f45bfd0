package setup

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyWhatIsOptionalMayStayMissing(t *testing.T) {
	noRights := &machine{debian: true, exec: func(context.Context, io.Writer, ...string) error { return io.EOF }}
	faketime := Item{Name: LibFaketime, Optional: true, Fix: aptFix("libfaketime")}
	finds := func(items ...Item) func(context.Context) []Item { return func(context.Context) []Item { return items } }
	var out strings.Builder
	require.NoError(t, noRights.ensure(t.Context(), Options{Out: &out}, finds(faketime)))
	require.Contains(t, out.String(), "libfaketime")
	err := noRights.ensure(t.Context(), Options{Out: io.Discard}, finds(faketime, Item{Name: MariaDB}))
	require.ErrorIs(t, err, ErrMissing)
	require.ErrorContains(t, err, "libfaketime mariadb-server-core mariadb-client-core")
}

func TestApplicationNeedsOnlyItsOwnServices(t *testing.T) {
	var names []string
	for _, i := range checkServices(t.Context(), []string{"mysql", "postgres"}) {
		names = append(names, i.Name)
	}
	require.ElementsMatch(t, []string{Postgres, MariaDB, LibFaketime}, names)
}
