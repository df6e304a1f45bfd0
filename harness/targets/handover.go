package targets

import (
	"slices"
	"strings"
)

// Setting returns a variable of the process, by its name without the prefix.
func (p *program) Setting(name string) string {
	for _, assignment := range p.command.Env {
		if value, ok := strings.CutPrefix(assignment, p.variable(name)+"="); ok {
			return value
		}
	}
	return ""
}

// Set changes a variable of this process alone, from its next start on.
func (p *program) Set(name, value string) {
	prefix := p.variable(name) + "="
	others := slices.DeleteFunc(slices.Clone(p.command.Env), func(assignment string) bool { return strings.HasPrefix(assignment, prefix) })
	p.command.Env = append(others, prefix+value)
}

func (p *program) variable(name string) string {
	service, _, _ := strings.Cut(p.name, "-")
	return strings.ToUpper(service) + "_" + name
}
