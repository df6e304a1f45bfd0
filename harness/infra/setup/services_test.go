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

func TestSetupNeverRemovesAPackage(t *testing.T) {
	for name, knowsLists := range map[string]bool{"in the plan": true, "after apt-get update": false} {
		t.Run(name, func(t *testing.T) {
			m, ran := fakeMachine(t, func(string) error { return nil })
			run := m.exec
			m.exec = func(ctx context.Context, out io.Writer, argv ...string) error {
				if knowsLists = knowsLists || argv[1] == "update"; knowsLists && argv[1] == "--simulate" {
					_, _ = io.WriteString(out, "Remv mysql-server-core-8.0 [8.0.39]\nInst mariadb-server-core (1:10.11.8)\n")
				}
				return run(ctx, out, argv...)
			}
			err := m.ensure(t.Context(), Options{Yes: true, Out: io.Discard}, func(context.Context) []Item { return []Item{{Name: MariaDB}} })
			require.ErrorContains(t, err, "mysql-server-core-8.0")
			require.NotContains(t, strings.Join(*ran, "\n"), " -y ")
		})
	}
	t.Run("if the simulation shows nothing", func(t *testing.T) {
		m, ran := fakeMachine(t, func(string) error { return nil })
		require.NoError(t, m.apply(t.Context(), Plan{Packages: []string{"mariadb-server-core"}}, io.Discard))
		require.Regexp(t, ` -y .*--no-remove`, strings.Join(*ran, "\n"))
	})
}
