package scenarios

import (
	"strings"

	"mailproof/harness/evidence"
	"mailproof/internal/settings"
)

// addSettings notes how the processes were really configured, whoever chose that: the scenario, the
// harness or the command line.
func (env *Env) addSettings(final *evidence.Final) {
	target, ok := env.Target.(interface{ Environment(process string) []string })
	if !ok {
		return
	}
	variables := map[string]string{}
	for _, p := range env.Target.Processes() {
		for _, assignment := range target.Environment(p.Name()) {
			name, value, _ := strings.Cut(assignment, "=")
			if env.System.Monolith || !strings.HasPrefix(name, "MONOLITHD_") {
				variables[name] = value
			}
		}
	}
	final.Settings = settings.Changed(variables)
	final.MaxHeld = settings.MaxHeld(variables, env.System.Monolith)
}
