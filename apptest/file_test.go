package apptest

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
)

func TestFaultsOfAFieldRunOnlyIfTheFileHasIt(t *testing.T) {
	names := func(file application.File) (all []string) {
		chosen, err := offered(Faults(), file, nil)
		require.NoError(t, err)
		for _, f := range chosen {
			all = append(all, f.Name)
		}
		return all
	}
	file := application.File{Order: "x"}
	require.NotContains(t, names(file), "flood")
	require.NotContains(t, names(file), "cancelled-in-outage")
	require.Contains(t, names(application.File{Order: "x", Flood: "x"}), "flood")
	require.Contains(t, names(application.File{Order: "x", Cancel: "x"}), "cancelled-in-outage")

	only := []string{"flood"}
	chosen, err := choose(only)
	require.NoError(t, err)
	_, err = offered(chosen, file, only)
	require.ErrorContains(t, err, "needs the field flood")
}

func TestTheFileSaysWhatASecondOrderMeans(t *testing.T) {
	for text, want := range map[string]struct {
		faults   []string
		untested int
		mistake  string
	}{
		"order: x":                  {untested: 2},
		"order: x\nidempotent: Yes": {faults: []string{"order-repeated", "order-concurrent"}, untested: 1},
		"order: x\nidempotent: no\nreturning: true":  {faults: []string{"customer-returns"}},
		"workload: x\nidempotent: no\nreturning: no": {},
		"order: x\nidempotent: maybe":                {mistake: "yes or no"},
		"workload: x\nidempotent: yes":               {mistake: "line 2: idempotent needs order"},
		"order: x\norders: 1\nreturning: yes":        {mistake: "line 3: returning needs"},
	} {
		path := filepath.Join(t.TempDir(), "mailproof.yaml")
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		file, err := application.Load(path)
		if want.mistake != "" {
			require.ErrorContains(t, err, want.mistake)
			continue
		}
		require.NoError(t, err)
		var names []string
		for _, f := range FaultsOf(file) {
			if f.Kind.Field != "" {
				names = append(names, f.Name)
			}
		}
		require.Equal(t, want.faults, names, text)
		require.Len(t, Undeclared(file), want.untested, text)
	}
}
