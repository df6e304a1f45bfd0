//go:build linux

package main

import (
	"mailproof/apptest"
	"mailproof/apptest/baseline"
	"mailproof/apptest/facts"
)

const partialBaseline = "--quick keeps to the faults that it had in earlier releases: " + baseline.Name + " may have been written with only those, " +
	`so further faults could fail on old defects. Run "mailproof test --update-baseline" once to change that.`

// mayBePartial reports whether the quick test of an earlier release may have written a baseline.
func mayBePartial(file baseline.File) bool {
	for _, entry := range file.Findings {
		for _, fault := range entry.Faults {
			if !apptest.WasQuick(fault) && fault != facts.NoFault && fault != facts.SingleOrder {
				return false
			}
		}
	}
	return !file.Complete
}
