package trial

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
)

func TestASkipNamesWhatInTheFileMayHaveSentTheEmail(t *testing.T) {
	const why = "the email was not sent by one of the processes, but by the workload or by another program"
	file := func(run string) application.File {
		return application.File{Order: "x", Processes: map[string]application.Program{"worker": {Run: run}}}
	}
	require.Contains(t, whySkipped(why, file("./worker &\n")), "process worker ends with &")
	require.Contains(t, whySkipped(why, file(`./worker \&`)), "but by order or")
}
