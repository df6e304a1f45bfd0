package main

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"mailproof/harness/evidence"
	"mailproof/reports"
)

// Combined has the variants of whole-flood in all runs.
func (p page) Combined() (sum reports.Summary) {
	for _, r := range p.Runs() {
		for _, sc := range r.Scenarios {
			if sc.Name == "whole-flood" {
				sum.Scenarios = append(sum.Scenarios, sc)
			}
		}
	}
	return sum
}

// usedSetting is a value that differs from the default, and the scenarios that ran with it.
type usedSetting struct {
	evidence.Setting
	Scenarios string
}

// Settings are those that the runs have recorded, sorted by name.
func (p page) Settings() (all []usedSetting) {
	users := map[evidence.Setting][]string{}
	for _, r := range p.Runs() {
		for _, sc := range r.Scenarios {
			for _, setting := range sc.Settings {
				users[setting] = appendNew(users[setting], sc.Name)
			}
		}
	}
	byName := func(a, b evidence.Setting) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Value, b.Value))
	}
	for _, setting := range slices.SortedFunc(maps.Keys(users), byName) {
		used := usedSetting{setting, strings.Join(users[setting], ", ")}
		used.Value = strings.ReplaceAll(used.Value, ",", ", ") // so that a long list wraps
		all = append(all, used)
	}
	return all
}
