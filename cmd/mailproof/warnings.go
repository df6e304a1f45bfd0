//go:build linux

package main

import (
	"fmt"
	"slices"
	"strings"

	"mailproof/harness/runner"
	"mailproof/harness/targets/settings"
	"mailproof/internal/spelling"
	"mailproof/internal/visible"
)

// servicesOf returns the programs of a value of --target.
func servicesOf(target string) []string {
	switch target {
	case pipeline:
		return []string{"bookingd", "notifyd"}
	case monolith:
		return []string{"monolithd"}
	}
	return slices.Concat(servicesOf(pipeline), servicesOf(monolith))
}

// envWarnings name each --env that none of the services reads.
func envWarnings(env, services []string) (warnings []string) {
	for _, assignment := range env {
		name, _, _ := strings.Cut(assignment, "=")
		if !settings.IsRead(name, services...) {
			suggestion := spelling.Suggest(name, slices.Values(settings.Names(services...)))
			warnings = append(warnings, fmt.Sprintf("--env %s: no service of this run reads it%s", name, suggestion))
		}
	}
	return warnings
}

// ignoredEnv names each --env that has no effect on the scenarios, or on further services.
func ignoredEnv(env []string, chosen []runner.Scenario, services ...string) (warnings []string) {
	for _, s := range chosen {
		system := s.Sample().System
		if system.Monolith {
			services = append(services, servicesOf(monolith)...)
		} else {
			services = append(services, servicesOf(pipeline)...)
		}
		if system.NeedsSweeper && slices.Contains(env, "NOTIFYD_SWEEPER=off") {
			warnings = append(warnings, "--env NOTIFYD_SWEEPER is ignored in "+s.Name+", whose faults need the sweeper")
		}
	}
	return append(warnings, envWarnings(env, services)...)
}

func (p *progress) warn(warnings []string) {
	for _, text := range warnings {
		p.line("warning: %s", visible.Text(text))
	}
}
