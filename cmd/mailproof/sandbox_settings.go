//go:build linux

package main

import (
	"fmt"
	"regexp"
	"strings"
)

var serviceSetting = regexp.MustCompile(`^(?:NOTIFYD|BOOKINGD|MONOLITHD)_(\w+)$`)

// inherit adds the tokens and webhook secrets of environ to the services' settings, and names the settings that stay unused.
func (c sandbox) inherit(environ []string, settings map[string]string) {
	var unused []string
	for _, variable := range environ {
		name, value, _ := strings.Cut(variable, "=")
		switch match := serviceSetting.FindStringSubmatch(name); {
		case match == nil, value == "", settings[name] != "", settings[c.prefix()+match[1]] != "" && !strings.Contains(name, "_TOKEN"):
		case match[1] == "HTTP_TOKEN":
			_, _ = fmt.Fprintf(c.Out, "add -H \"Authorization: Bearer $%s\" to that service's requests\n", name)
			settings[name] = value
		case match[1] == "EMAIL_WEBHOOK_PASSWORD": // the SMTP fake posts its bounces without one
			unused = append(unused, name)
		case match[1] == "SEND_TOKENS", match[1] == "SUPPORT_TOKEN", strings.HasSuffix(name, "_WEBHOOK_KEY"), strings.HasSuffix(name, "_WEBHOOK_PASSWORD"):
			settings[name] = value
		default:
			unused = append(unused, name)
		}
	}
	if len(unused) > 0 {
		_, _ = fmt.Fprintln(c.Out, "warning: up chooses its own settings, and ignores", strings.Join(unused, ", "))
	}
}
