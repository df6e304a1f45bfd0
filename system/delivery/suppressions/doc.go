// Package suppressions changes the suppression list in the ways that are not a transition of an email.
//
// What it guarantees:
//
//   - A relay that rejects everybody suppresses nobody: see [Relays].
//   - A repeated report does not bring back a suppression that was lifted: see [Once].
//   - [Export] and then [Import] lose no hash, reason or time.
//
// It must not import the worker or a reader of reports.
package suppressions
