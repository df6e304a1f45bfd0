//go:build failpoint

package failpoint

import "cmp"

// Deprecated: the keys are crash points of an earlier release, the values their names today.
var oldNames = map[string]string{
	"letters.after-ring":    "letters.after-publish",
	"reconciler.after-ring": "reconciler.after-publish",
	"replay.after-ring":     "replay.after-publish",
	"send-again.after-ring": "send-again.after-publish",
	"sweeper.after-ring":    "sweeper.after-publish",
	"worker.after-park":     "worker.after-dead-letter",
}

func todaysName(name string) string { return cmp.Or(oldNames[name], name) }
