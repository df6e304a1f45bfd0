// Package wiring builds and checks what notifyd and monolithd share: their settings and schema, the sender with its accounts,
// the provider's log, the reconciler, the gauges, the table of background tasks, and the alert for a panic.
// Package migrations, below it, has the tables that both have beside the emails.
//
// It guarantees that both programs refuse the same values of a shared setting. The error names the variable, and
// quotes no URL, because a URL may hold a password.
//
// It must not import either program or its configuration.
//
// Terms (docs/glossary.md): lease, policy, provider, provider report, reconciler.
package wiring
