package faults

import (
	"cmp"
	"strings"

	"mailproof/apptest/application"
)

// Equal maps a process to the one after which its steps are named. Which of several equal processes takes an order is
// chance, so their steps count as those of one. A process that it lacks stands for itself.
type Equal map[string]string

// Name is the one under which a process has its steps.
func (e Equal) Name(process string) string { return cmp.Or(e[process], process) }

// Label is that of a step, under whichever of the equal processes it is given. The name of a service stays as it is.
func (e Equal) Label(label string) string {
	process, name, ofStep := strings.Cut(label, ": ")
	if !ofStep {
		return label
	}
	return Step{Process: e.Name(process), Name: name}.Label()
}

// nameOf takes nil for the order's command.
func (e Equal) nameOf(p *application.Process) string {
	if p == nil {
		return OrderCommand
	}
	return e.Name(p.Name())
}
