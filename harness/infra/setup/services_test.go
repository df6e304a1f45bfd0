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
	faketime := Item{Name: LibFaketime, Optional: true, Fix: installAdvice(LibFaketime)}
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

func TestPackagesAreListedWhetherInstalledOrNot(t *testing.T) {
	var out strings.Builder
	require.NoError(t, EnsureServices(t.Context(), Options{ListPackages: true, Out: &out}, []string{"kafka", "redis"}))
	require.Equal(t, "default-jre-headless libfaketime maven redis-server\n", out.String())
}

func TestSetupNeverRemovesAPackage(t *testing.T) {
	for name, knowsLists := range map[string]bool{"in the plan": true, "after apt-get update": false} {
		t.Run(name, func(t *testing.T) {
			m, ran := fakeMachine(t, func(string) error { return nil })
			run := m.exec
			m.exec = func(ctx context.Context, out io.Writer, argv ...string) error {
				if knowsLists = knowsLists || argv[1] == "update"; knowsLists && argv[1] == "--simulate" {
					_, _ = io.WriteString(out, "Remv redis-stack-server [7.4]\nInst redis-server (5:7.0.15)\n")
				}
				return run(ctx, out, argv...)
			}
			err := m.ensure(t.Context(), Options{Yes: true, Out: io.Discard}, func(context.Context) []Item { return []Item{{Name: Redis}} })
			require.ErrorContains(t, err, "redis-stack-server")
			require.NotContains(t, strings.Join(*ran, "\n"), " -y ")
		})
	}
	t.Run("if the simulation shows nothing", func(t *testing.T) {
		m, ran := fakeMachine(t, func(string) error { return nil })
		require.NoError(t, m.apply(t.Context(), Plan{Packages: []string{"mariadb-server-core"}}, io.Discard))
		require.Regexp(t, ` -y .*--no-remove`, strings.Join(*ran, "\n"))
	})
}
