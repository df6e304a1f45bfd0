package apptest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/faults"
	"mailproof/apptest/fixture"
	"mailproof/apptest/record"
)

func TestTheMenuHasOnlyWhatTheFileAllows(t *testing.T) {
	learned := fixture.ReadCase(t, "judge/testdata/records/dual-write.json.gz").Learned
	file, err := application.Load("cases/testdata/cases/dual-write")
	require.NoError(t, err)
	one := func(name, target string) record.Schedule {
		return record.Schedule{Chains: []faults.Chain{{Faults: []faults.Link{{Name: name, Target: target}}}}}
	}
	web := file.Processes["web"]
	web.Kill = false
	file.Processes["web"] = web
	m := Config{File: file}.menu(learned)
	require.False(t, m.Copies, "each worker is single")
	require.NoError(t, m.Fits(one("killed-at-random", "worker")))
	require.ErrorContains(t, m.Fits(one("killed-at-random", "web")), "no process that may be killed")
	require.ErrorContains(t, m.Fits(one(faults.ServiceRestarted, "kafka")), "none of postgres, redis")
	require.ErrorContains(t, m.Fits(one("cancelled-at-once", "")), "has no cancel")
	require.ErrorContains(t, m.Fits(record.Schedule{Chains: []faults.Chain{{Customers: 13}}}), "raise orders")
}
