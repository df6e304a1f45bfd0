package apptest

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/record"
)

func TestTheFileSaysWhatASecondOrderMeans(t *testing.T) {
	for text, want := range map[string]struct {
		faults   []string
		untested int
		mistake  string
	}{
		"order: x":                  {untested: 2},
		"order: x\nidempotent: Yes": {faults: []string{orderRepeated, orderConcurrent}, untested: 1},
		"order: x\nidempotent: no\nreturning: true":  {faults: []string{customerReturns}},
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
			if occasions[f.Name] != nil {
				names = append(names, f.Name)
			}
		}
		require.Equal(t, want.faults, names, text)
		require.Len(t, Undeclared(file), want.untested, text)
	}
}

func TestAReturningCustomerTakesANumberThatNobodyElseUses(t *testing.T) {
	require.Equal(t, []record.Repeat{
		{Order: record.Order{Email: "a"}, When: record.AfterSuccess, InPlaceOf: "b"},
		{Order: record.Order{Email: "c"}, When: record.AfterEmail, InPlaceOf: "d"},
	}, planRepeats(customerReturns, []string{"a", "b", "c", "d", "e"}))
}
