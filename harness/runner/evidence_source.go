package runner

import (
	"maps"
	"regexp"
)

// providerWebhook matches the variables that open the webhook of a provider over SMTP.
var providerWebhook = regexp.MustCompile(`^(NOTIFYD|MONOLITHD)_(SES|SENDGRID|POSTMARK|MAILGUN)_WEBHOOK_(PASSWORD|KEY)$`)

// hasEvidenceSource reports that the system has a log reader or a provider's webhook, whether the scenario or the
// command line has configured the webhook.
func hasEvidenceSource(system System, launcher Launcher) bool {
	env := map[string]string{}
	maps.Copy(env, system.Env)
	if infra, ok := launcher.(*InfraLauncher); ok {
		maps.Copy(env, infra.env)
	}
	for name, value := range env {
		if value != "" && providerWebhook.MatchString(name) {
			return true
		}
	}
	return system.PostfixLog
}
