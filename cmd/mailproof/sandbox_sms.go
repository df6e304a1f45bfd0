//go:build linux

package main

import (
	"fmt"
	"maps"
	"net"
	"os"

	"mailproof/fakes/providers"
)

// startSandboxTwilio starts the fake, and adds notifyd's settings for it to env.
func startSandboxTwilio(env map[string]string) (*providers.Server, error) {
	// The URL of the callbacks is a setting, so their port must be known before notifyd starts.
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("port for Twilio's callbacks: %w", err)
	}
	defer func() { _ = l.Close() }()
	twilio, err := providers.Start(providers.Options{Provider: providers.Twilio, Seed: 1})
	if err != nil {
		return nil, fmt.Errorf("fake of Twilio: %w", err)
	}
	maps.Copy(env, map[string]string{
		"NOTIFYD_TWILIO_URL": twilio.URL, "NOTIFYD_TWILIO_ACCOUNT_SID": "ACfake", "NOTIFYD_TWILIO_AUTH_TOKEN": "fake", "NOTIFYD_TWILIO_FROM": "+15005550006",
		"NOTIFYD_WEBHOOK_ADDR": l.Addr().String(), "NOTIFYD_TWILIO_CALLBACK_URL": "http://" + l.Addr().String() + "/webhooks/twilio",
	})
	for _, name := range []string{"NOTIFYD_SMS_COUNTRIES", "NOTIFYD_SMS_DAILY_CAP", "NOTIFYD_SMS_DAILY_CAP_PER_RECIPIENT"} {
		if value, ok := os.LookupEnv(name); ok {
			env[name] = value
		}
	}
	return twilio, nil
}
