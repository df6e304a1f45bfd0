//go:build linux

package main

import (
	"fmt"
	"maps"
	"os"

	"mailproof/fakes/providers"
)

// startSandboxTwilio starts the fake, and adds notifyd's settings for it to env.
func startSandboxTwilio(env map[string]string) (*providers.Server, error) {
	twilio, err := providers.Start(providers.Options{Provider: providers.Twilio, Seed: 1})
	if err != nil {
		return nil, fmt.Errorf("fake of Twilio: %w", err)
	}
	maps.Copy(env, map[string]string{
		"NOTIFYD_TWILIO_URL": twilio.URL, "NOTIFYD_TWILIO_ACCOUNT_SID": "ACfake", "NOTIFYD_TWILIO_AUTH_TOKEN": "fake", "NOTIFYD_TWILIO_FROM": "+15005550006",
		"NOTIFYD_TWILIO_CALLBACK_URL": "http://" + env["NOTIFYD_WEBHOOK_ADDR"] + "/webhooks/twilio",
	})
	for _, name := range []string{"NOTIFYD_SMS_COUNTRIES", "NOTIFYD_SMS_DAILY_CAP", "NOTIFYD_SMS_DAILY_CAP_PER_RECIPIENT"} {
		if value, ok := os.LookupEnv(name); ok {
			env[name] = value
		}
	}
	return twilio, nil
}
