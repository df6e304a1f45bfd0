package runner

import (
	"errors"
	"fmt"
	"strings"

	"mailproof/harness/evidence"
	"mailproof/harness/targets"
)

// The variables of --env that name the user's folder of templates.
const (
	notifydTemplates   = "NOTIFYD_TEMPLATES"
	monolithdTemplates = "MONOLITHD_TEMPLATES"
)

// takeTemplates reads the folders of --env. The services get a copy that also has the harness's templates.
func (l *InfraLauncher) takeTemplates() error {
	l.templates = map[string]targets.UserTemplates{}
	for _, variable := range []string{notifydTemplates, monolithdTemplates} {
		templates, err := targets.ReadUserTemplates(l.env[variable])
		if err != nil {
			return fmt.Errorf("--env %s: %w", variable, err)
		}
		l.templates[variable] = templates
		delete(l.env, variable)
	}
	return nil
}

// userTemplates returns those that the user gave for a system.
func userTemplates(system System, launcher Launcher) targets.UserTemplates {
	infra, ok := launcher.(*InfraLauncher)
	switch {
	case !ok:
		return targets.UserTemplates{}
	case system.Monolith:
		return infra.templates[monolithdTemplates]
	}
	return infra.templates[notifydTemplates]
}

// fallbackLocale returns the one that --env gives to a system.
func (l *InfraLauncher) fallbackLocale(system System) string {
	if system.Monolith {
		return l.env["MONOLITHD_FALLBACK_LOCALE"]
	}
	return l.env["NOTIFYD_FALLBACK_LOCALE"]
}

// CheckTemplates refuses a folder of --env that cannot be read, or that lacks the template of a notification.
func CheckTemplates(env []string, s Schedule) error {
	l := newLauncher(InfraConfig{Env: env})
	if err := l.takeTemplates(); err != nil {
		return err
	}
	variable := notifydTemplates
	if s.Monolith {
		variable = monolithdTemplates
	}
	for i, n := range s.Notifications {
		name := n.Template
		if n.SMS {
			name = evidence.SMSTemplate(name)
		}
		known := l.templates[variable]
		switch {
		case n.Template == "" || known.Has(name):
		case len(known.Names) == 0:
			return fmt.Errorf("notification %d: the template %s is in no folder of yours; name its folder with --env %s=FOLDER", i+1, name, variable)
		default:
			return fmt.Errorf("notification %d: your folder has no template %s; it has %s", i+1, name, strings.Join(known.Names, ", "))
		}
	}
	return nil
}

// messageProblem returns why the fields for a template of the user do not fit together.
func (n Notification) messageProblem() error {
	hasContent := n.Locale != "" || n.Data != nil || n.Attachments != nil
	switch {
	case n.Template == "" && hasContent:
		return errors.New("locale, data and attachments need a template")
	case len(n.Attachments) > 0 && n.SMS:
		return errors.New("an SMS has no attachments")
	}
	return nil
}
