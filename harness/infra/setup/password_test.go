package setup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSudoThatAsksForAPassword(t *testing.T) {
	t.Parallel()
	needed := errors.New("a password is required")
	for name, c := range map[string]struct {
		silently, atTerminal error // what sudo answers
		noTerminal           bool
		refused              string
	}{
		"the right password": {silently: needed},
		"a wrong password":   {silently: needed, atTerminal: errors.New("3 incorrect attempts"), refused: "sudo did not give the rights"},
		"no terminal":        {silently: needed, noTerminal: true, refused: "no terminal"},
		"no sudo":            {silently: fmt.Errorf("sudo: %w", exec.ErrNotFound), refused: "there is no sudo"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			installed := false
			m, _ := fakeMachine(t, func(string) error { installed = true; return nil })
			asRoot := m.exec
			m.isRoot = false
			m.exec = func(_ context.Context, _ io.Writer, argv ...string) error {
				if argv[0] == "sudo" { // it remembers no password
					return c.silently
				}
				return nil
			}
			if !c.noTerminal {
				m.atTerminal = func(ctx context.Context, out io.Writer, argv ...string) error {
					if c.atTerminal != nil || slices.Equal(argv, []string{"sudo", "-v"}) {
						return c.atTerminal
					}
					return asRoot(ctx, out, argv[1:]...)
				}
			}
			before := files(t, m.root)
			var out strings.Builder
			err := m.ensure(t.Context(), Options{Yes: true, Out: &out}, func(context.Context) []Item {
				return []Item{{Name: Postgres, Found: installed}}
			})
			require.Equal(t, before, files(t, m.root))
			require.Equal(t, c.refused == "", installed)
			if c.refused == "" {
				require.NoError(t, err)
				require.Contains(t, out.String(), "password")
				return
			}
			require.ErrorIs(t, err, ErrMissing)
			require.ErrorContains(t, err, c.refused)
			require.ErrorContains(t, err, "apt-get install", "the commands to type instead")
		})
	}
}
