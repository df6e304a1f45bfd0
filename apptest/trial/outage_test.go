package trial

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/faults"
)

func TestOutageThatCannotBePreparedIsOnlyCleanedUp(t *testing.T) {
	for want, prepareErr := range map[string]error{"prepare step cleanup": nil, "prepare cleanup": errors.New("rule refused")} {
		var calls []string
		called := func(name string, err error) error {
			calls = append(calls, name)
			return err
		}
		outage := faults.Outage{
			Prepare: func(context.Context) error { return called("prepare", prepareErr) },
			Cleanup: func(context.Context) error { return called("cleanup", nil) },
		}
		require.Equal(t, prepareErr, during(t.Context(), outage, func() error { return called("step", nil) }))
		require.Equal(t, want, strings.Join(calls, " "))
	}
}
