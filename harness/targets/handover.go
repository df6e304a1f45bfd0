package targets

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"mailproof/harness/evidence"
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

// Remind asks notifyd or monolithd over HTTP for the reminder of a booking, and writes the answer into o.
func (d Desk) Remind(ctx context.Context, o *evidence.Op, n Notification) {
	o.Email = d.p.notification(n)
	o.Terms.Reminds = d.p.Key(n.Booking, 1)
	d.p.call(ctx, o, http.MethodPost, d.p.nextOf(d.Service, (*program).addr), "/notifications", n.request())
}
