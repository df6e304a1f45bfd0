package config

import (
	"fmt"
	"strconv"

	"mailproof/system/delivery"
	"mailproof/system/envconfig"
)

// Deprecated: NOTIFYD_SMTP_STARTTLS=true is NOTIFYD_SMTP_TLS=starttls.
const oldStartTLS = Prefix + "SMTP_STARTTLS"

// Deprecated: the names of the policies are those of [delivery.Policy].
var oldPolicies = map[string]delivery.Policy{
	"resend": delivery.AtLeastOnce, "hold": delivery.AtMostOnce, "same-key": delivery.Idempotent,
}

// earlier is what an environment that was written for an earlier release relies on.
type earlier struct {
	notes         []string // one for each old name that is in use
	noWebhookAddr bool
}

// WebhooksAtHTTPAddr reports whether the provider's webhooks are also accepted at
// [Config.HTTPAddr]. That is so while no address of their own is set.
func (c Config) WebhooksAtHTTPAddr() bool { return c.earlier.noWebhookAddr }

// translate returns a copy of the environment that has only today's names and values.
func translate(vars map[string]string) (today map[string]string, e earlier, conflicts []error) {
	today = envconfig.Copy(vars)
	e.noWebhookAddr = today[Prefix+"WEBHOOK_ADDR"] == ""
	e.policy(today, Prefix+"TICKET_POLICY")
	e.policy(today, Prefix+"MARKETING_POLICY")
	if err := e.startTLS(today); err != nil {
		conflicts = append(conflicts, err)
	}
	return today, e, conflicts
}

func (e *earlier) policy(vars map[string]string, name string) {
	policy, ok := oldPolicies[vars[name]]
	if !ok {
		return
	}
	if policy == delivery.AtLeastOnce && vars[Prefix+"TRANSPORT"] == "resend" {
		policy = delivery.Idempotent // every attempt over Resend has the same key
	}
	e.notes = append(e.notes, fmt.Sprintf("%s=%s is deprecated: write %[1]s=%[3]s", name, vars[name], policy))
	vars[name] = string(policy)
}

func (e *earlier) startTLS(vars map[string]string) error {
	const name = Prefix + "SMTP_TLS"
	old, mode := vars[oldStartTLS], vars[name]
	delete(vars, oldStartTLS)
	if old == "" {
		return nil
	}
	on, err := strconv.ParseBool(old)
	switch {
	case err != nil:
		return fmt.Errorf("%s: is %q, must be true or false; or replace it with %s", oldStartTLS, old, name)
	case mode != "" && on != (mode == "starttls"):
		return fmt.Errorf("%s: is %s, but %s is %s: remove %[1]s, which is the older name", oldStartTLS, old, name, mode)
	case on:
		vars[name] = "starttls"
	case mode == "":
		vars[name] = "off"
	}
	e.notes = append(e.notes, fmt.Sprintf("%s is deprecated: write %s=%s", oldStartTLS, name, vars[name]))
	return nil
}
