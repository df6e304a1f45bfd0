package packaging

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnMacOSATargetNamesTheCommandThatDoesItsJob(t *testing.T) {
	for target, want := range map[string]string{
		"chaos":   "Dockerfile .\ndocker run --rm -it -v \"$PWD:/work\" mailproof chaos --search-groups --seed 7\n",
		"gate":    " mailproof gate --seed 7\n",
		"demo":    "--cap-add SYS_ADMIN",
		"test":    "-trixie make test SEED='7'\n",
		"bench":   "-trixie make bench SEED='7'\n",
		"deps":    "docker build",
		"postfix": "no command does its job",
	} {
		dryRun := exec.CommandContext(t.Context(), "make", "-C", "..", "-n", target, "SEED=7")
		dryRun.Env = append(os.Environ(), "GOOS=darwin", "MAKEFLAGS=")
		out, _ := dryRun.CombinedOutput() // they fail on purpose
		require.Contains(t, string(out), want, target)
		require.NotContains(t, string(out), "mailproof setup", target)
		require.NotContains(t, string(out), "go build", target)
	}
}
