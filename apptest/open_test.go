package apptest

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/harness/infra/setup"
)

func TestLongNightlyOpenFindsATokenThatExpiresBeforeTheRetry(t *testing.T) {
	long(t)
	_, err := exec.LookPath("python3")
	if _, ok := setup.Faketime(); !ok || err != nil {
		t.Skip("needs python3 and libfaketime")
	}
	for defect, want := range map[string][]string{"expired": {"arrives-expired"}, "none": nil} {
		t.Run(defect, func(t *testing.T) {
			t.Parallel()
			file, err := application.Load("testdata/signup")
			require.NoError(t, err)
			file.Env, file.WithinWritten = map[string]string{"DEFECT": defect, "RETRY": "1200"}, false
			c := config(t, file, "rejected-once")
			result, err := Run(t.Context(), c)
			require.NoError(t, err)
			requireChecked(t, c.Dir, result)
			var found []string
			for _, f := range result.Distinct() {
				found = append(found, f.ID)
			}
			require.Equal(t, want, found)
			require.Equal(t, 12, result.Faults[0].Arrived, "the emails that open causes are not promised")
		})
	}
}
