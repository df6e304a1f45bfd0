//go:build linux

package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/apptest"
	"mailproof/apptest/result"
)

const defaultQuickTime = 2 * time.Minute

// timed reports whether --quick limits the faults.
func (f testFlags) timed() bool { return f.quick && !f.update }

// completeQuick names the faults that a quick test has left out. Its command gets the others, because
// which ones fit differs from test to test.
func (f testFlags) completeQuick(res result.Application, c apptest.Config, binary string) result.Application {
	all := slices.DeleteFunc(faultNames(apptest.FaultsOf(c.File)), func(name string) bool { return slices.Contains(res.Inapplicable, name) })
	var ran, left []string
	for _, name := range all {
		hasResult := slices.ContainsFunc(res.Faults, func(fault result.Fault) bool { return fault.Name == name })
		switch {
		case hasResult:
			ran = append(ran, name)
		case !slices.Contains(res.Unfinished, name) && !slices.Contains(f.skip, name):
			left = append(left, name)
		}
	}
	switch {
	case len(ran) == len(all):
		f.quick = false
		res.Command = f.command(binary, res.File, "")
	case len(ran) > 0 && len(res.Unfinished) == 0:
		res.Command = f.command(binary, res.File, strings.Join(ran, ","))
	}
	if len(left) > 0 {
		res.NotTested = append(res.NotTested, fmt.Sprintf("%d of %d faults (--quick): %s", len(left), len(all), strings.Join(left, ", ")))
	}
	if f.formerQuick {
		res.Notes = append(slices.Clone(res.Notes), partialBaseline)
	}
	return res
}
