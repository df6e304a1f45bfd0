package benchmarks

import (
	"fmt"
	"slices"
	"strings"
)

// Rows lists the rows that Config.Rows can name.
func Rows() []string { return slices.Concat(requestRows(), peerRows) }

// KnowsRows returns an error that names the first unknown row.
func KnowsRows(rows []string) error {
	for _, name := range rows {
		if !slices.Contains(Rows(), name) {
			return fmt.Errorf("unknown row %q, choose from %s", name, strings.Join(Rows(), ", "))
		}
	}
	return nil
}

// chosenRows returns those of a section's rows that the run names, or all of them if it names none.
func (c Config) chosenRows(section []string) []string {
	named := slices.DeleteFunc(slices.Clone(section), func(row string) bool { return !slices.Contains(c.Rows, row) })
	if len(named) == 0 {
		return section
	}
	return named
}
