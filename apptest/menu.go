package apptest

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"mailproof/apptest/experiment"
	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/judge"
	"mailproof/apptest/record"
	"mailproof/apptest/trial"
)

// Menu is what a schedule for one application can have.
type Menu struct {
	Faults []faults.Kind
	// Processes that may be killed, and Services.
	Processes, Services []string
	// Customers who can order in one run, 0 with a workload. Emails are those of a run.
	Customers, Emails int
	// Copies is true if a process may run twice.
	Copies bool
	// LeftOut says for each other fault why no schedule has it.
	LeftOut map[string]string
}

func (c Config) menu(l record.Learned) Menu {
	t := facts.ModelOf(l)
	m := Menu{LeftOut: map[string]string{}, Emails: judge.Conclude(l, nil).Expected}
	for n := 1; c.File.Order != "" && n <= c.File.Orders; n++ {
		if t.IsCustomer(c.File.Address(n)) {
			m.Customers++
		}
	}
	for _, name := range slices.Sorted(maps.Keys(c.File.Processes)) {
		p := c.File.Processes[name]
		if m.Copies = m.Copies || faults.IsWorker(p) && !p.Single; faults.IsWorker(p) || p.Kill && c.File.Order != "" {
			m.Processes = append(m.Processes, name)
		}
	}
	m.Services = slices.Concat(c.File.Services, l.Servers)
	for _, f := range Faults() {
		if why := c.undrawn(f, m, l); why != "" {
			m.LeftOut[f.Name] = why
		} else {
			m.Faults = append(m.Faults, f.Kind)
		}
	}
	return m
}

// undrawn says why no schedule can have a fault, "" if one can.
func (c Config) undrawn(f trial.Fault, m Menu, l record.Learned) string {
	once := f.Kind.Once
	switch {
	case once == nil:
		return "only mailproof test has it"
	case f.Lacks(c.File) != "":
		return "the file has no " + f.Lacks(c.File)
	case experiment.Unbreakable(c.Config, f, l) != "":
		return experiment.Unbreakable(c.Config, f, l)
	case c.File.Order == "" && once.Aim == faults.AtService:
		return judge.NoOrder
	case len(m.Services) == 0 && once.Aim == faults.AtService:
		return experiment.NoServices
	case len(m.Processes) > 0, once.Aim == faults.AtSender && c.File.Compose != "":
	case once.Aim == faults.AtSender, once.Aim == faults.AtProcess, f.Name == faults.KilledBeforeStep, f.Name == faults.KilledAfterStep:
		return "no process may be killed"
	}
	return ""
}

// Fits returns an error if the application cannot be run with a schedule.
func (m Menu) Fits(s record.Schedule) error {
	customers := 0
	for _, c := range s.Chains {
		customers += max(1, c.Customers)
	}
	if m.Customers > 0 && customers > m.Customers {
		return fmt.Errorf("it needs %d customers, and the file has %d: raise orders", customers, m.Customers)
	}
	for _, l := range s.Links() {
		k := faults.Of(l.Name)
		switch {
		case m.LeftOut[l.Name] != "":
			return fmt.Errorf("fault %s: %s", l.Name, m.LeftOut[l.Name])
		case k.Once.Aim == faults.AtProcess && !slices.Contains(m.Processes, l.Target):
			return fmt.Errorf("fault %s: target %q is no process that may be killed: %s", l.Name, l.Target, strings.Join(m.Processes, ", "))
		case k.Once.Aim == faults.AtService && !slices.Contains(m.Services, l.Target):
			return fmt.Errorf("fault %s: target %q is none of %s", l.Name, l.Target, strings.Join(m.Services, ", "))
		}
	}
	return nil
}
