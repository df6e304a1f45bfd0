package trial

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/record"
)

func TestAWorkerThatIsQuickerThanItsOrdersStillHasAQueue(t *testing.T) {
	file := application.File{Processes: map[string]application.Program{"web": {Ready: "http://127.0.0.1/"}, "worker": {}}}
	for sender, want := range map[string]bool{"worker": true, "web": false, "": false} {
		l := record.Learned{Runs: []record.Record{{Connections: []facts.Connection{{Process: sender}}}}}
		require.Equal(t, want, workerSends(file, l), sender)
	}
}
