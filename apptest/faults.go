package apptest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"mailproof/apptest/application"
	"mailproof/apptest/faults"
	"mailproof/apptest/trial"
)

// IsQuick reports whether a quick test has the fault wherever it can happen.
func IsQuick(fault string) bool { return faults.Of(fault).Quick }

// byPriority puts faults into the order in which they run.
func byPriority(all []trial.Fault) []trial.Fault {
	return slices.SortedStableFunc(slices.Values(all), func(a, b trial.Fault) int {
		return cmp.Compare(a.Traits().Priority, b.Traits().Priority)
	})
}

// Faults lists all of them, in the order in which they are reported.
func Faults() (all []trial.Fault) {
	for _, k := range faults.All() {
		all = append(all, trial.FaultOf(k))
	}
	return all
}

func choose(only []string) ([]trial.Fault, error) {
	all := Faults()
	if len(only) == 0 {
		return all, nil
	}
	var known []string
	for _, f := range all {
		known = append(known, f.Name)
	}
	for _, name := range only {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("fault %q is none of %s", name, strings.Join(known, ", "))
		}
	}
	return slices.DeleteFunc(all, func(f trial.Fault) bool { return !slices.Contains(only, f.Name) }), nil
}

// FaultsOf lists those of [Faults] for which a file has the fields.
func FaultsOf(file application.File) []trial.Fault {
	return slices.DeleteFunc(Faults(), func(f trial.Fault) bool { return f.Lacks(file) != "" })
}

// CheckFields returns an error if one of the named faults needs a field that the file does not have.
func CheckFields(file application.File, names []string) error {
	for _, f := range Faults() {
		if field := f.Lacks(file); field != "" && slices.Contains(names, f.Name) {
			return fmt.Errorf("fault %s needs the field %s in the file", f.Name, field)
		}
	}
	return nil
}

// offered leaves out the faults whose field the file does not have. It is an error to ask for one by name.
func offered(chosen []trial.Fault, file application.File, only []string) ([]trial.Fault, error) {
	return slices.DeleteFunc(chosen, func(f trial.Fault) bool { return f.Lacks(file) != "" }), CheckFields(file, only)
}

// Undeclared completes "Not tested: …" for what only the file can say about repeated orders.
func Undeclared(f application.File) (untested []string) {
	how := "set"
	if f.Order == "" {
		how = "use order, and set"
	}
	if f.Idempotent == nil {
		untested = append(untested, "repeated orders ("+how+" idempotent)")
	}
	if f.Returning == nil {
		untested = append(untested, "returning customers ("+how+" returning)")
	}
	return untested
}
