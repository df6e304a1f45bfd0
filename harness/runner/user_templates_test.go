package runner

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/summary"
	"mailproof/reports"
)

func TestOnlyTheUsersFolderSaysWhichTemplatesAreTheirs(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(folder, "refund.en.txt"), nil, 0o600))
	env := []string{"NOTIFYD_TEMPLATES=" + folder}
	launcher := newLauncher(InfraConfig{Env: env})
	require.NoError(t, launcher.takeTemplates())
	require.Equal(t, []string{"refund"}, userTemplates(System{}, launcher).Names)
	require.Empty(t, userTemplates(System{Monolith: true}, launcher).Names)
	require.NotContains(t, launcher.envOf(FastSystem()), "NOTIFYD_TEMPLATES", "it would hide the harness's templates")

	notification := func(fields string) (Schedule, error) {
		return ParseSchedule("s.json", []byte(`{"variant":"at-most-once","notifications":[{"key":"k","to":"a@customers.test",`+fields+`}]}`))
	}
	s, err := notification(`"template":"refund","locale":"de","data":{"total":19.90,"shop":{"late":true}}`)
	require.NoError(t, err)
	require.Empty(t, s.Warnings())
	saved, err := json.Marshal(s)
	require.NoError(t, err)
	require.Contains(t, string(saved), `"template":"refund","locale":"de","data":{"shop":{"late":true},"total":19.90}`)
	require.NoError(t, CheckTemplates(env, s))
	require.ErrorContains(t, CheckTemplates(nil, s), "--env NOTIFYD_TEMPLATES=FOLDER")
	require.ErrorContains(t, CheckTemplates([]string{"MONOLITHD_TEMPLATES=" + folder + "/none"}, Schedule{}), "--env MONOLITHD_TEMPLATES")
	s.Notifications[0].SMS = true
	require.ErrorContains(t, CheckTemplates(env, s), "your folder has no template refund (SMS); it has refund")
	_, err = notification(`"data":{"total":1}`)
	require.ErrorContains(t, err, "need a template")
}

func TestTheResultSaysThatTheUsersWordingWasNotCompared(t *testing.T) {
	t.Parallel()
	sum := summary.Run{Scenarios: []summary.Scenario{{}, {}}}
	require.Empty(t, reports.UserTemplatesNote(sum))
	sum.Scenarios[0].UserTemplates = []string{"refund"}
	sum.Scenarios[1].UserTemplates = []string{"offer", "refund"}
	note := reports.UserTemplatesNote(sum)
	require.Equal(t, "The wording of your templates was not compared: offer, refund.", note[0])
	require.Contains(t, note[1], "the requested attachments")
	require.Subset(t, reports.Conclusion(sum), note)
}
