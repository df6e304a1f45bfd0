package usage

import (
	"errors"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/internal/testwait"
)

func TestAJobNeedsTheCPUOnlyWhileOneOfItsProcessesComputes(t *testing.T) {
	cmd := exec.Command("sh", "-c", "read line; timeout 600 sh -c 'while :; do :; done' & read line; kill $!; wait")
	input, err := cmd.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	defer func() { require.NoError(t, errors.Join(input.Close(), cmd.Wait())) }()
	inARow := 0
	stays := func(want bool) bool {
		inARow++
		if new(Meter).Read().NeedsCPU(cmd.Process.Pid) != want {
			inARow = 0
		}
		return inARow >= 5
	}
	testwait.Until(t, func() bool { return stays(false) }, "the shell waits")
	_, err = input.Write([]byte("\n"))
	require.NoError(t, err)
	inARow = 0
	testwait.Until(t, func() bool { return stays(true) }, "its grandchild computes")
}
