//go:build linux

package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/apptest"
	"mailproof/reports"
)

const defaultQuickTime = 2 * time.Minute

// timed reports whether --quick limits the faults.
func (f testFlags) timed() bool { return f.quick && !f.update }

// completeQuick names the faults that a quick test has left out. Its command gets the others, because
// which ones fit differs from test to test.
func (f testFlags) completeQuick(result reports.Application, c apptest.Config, binary string) reports.Application {
	all := slices.DeleteFunc(faultNames(apptest.FaultsOf(c.File)), func(name string) bool { return slices.Contains(result.Inapplicable, name) })
	var ran, left []string
	for _, name := range all {
		hasResult := slices.ContainsFunc(result.Faults, func(fault reports.ApplicationFault) bool { return fault.Name == name })
		switch {
		case hasResult:
			ran = append(ran, name)
		case !slices.Contains(result.Unfinished, name) && !slices.Contains(f.skip, name):
			left = append(left, name)
		}
	}
	switch {
	case len(ran) == len(all):
		f.quick = false
		result.Command = f.command(binary, result.File, "")
	case len(ran) > 0 && len(result.Unfinished) == 0:
		result.Command = f.command(binary, result.File, strings.Join(ran, ","))
	}
	if len(left) > 0 {
		result.NotTested = append(result.NotTested, fmt.Sprintf("%d of %d faults (--quick): %s", len(left), len(all), strings.Join(left, ", ")))
	}
	if f.formerQuick {
		result.Notes = append(slices.Clone(result.Notes), partialBaseline)
	}
	return result
}
