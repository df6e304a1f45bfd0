package schema

import "fmt"

// field describes one field of mailproof.yaml. preset is its default, in YAML.
type field struct{ path, form, preset, text string }

// fields are in the order of the manual.
var fields = []field{
	{"order", "command", "", "Makes the application email one customer, given `$N`, `$EMAIL` and `$PHONE`. Exit status 0 promises the emails. Orders run in sequence, but during a fault a hanging one does not block the next."},
	{"orders", "number", "20", "How many times `order` runs, from 1 to 1,000. If unset, a fault gets further customers as it needs them, up to 1,000 in a run."},
	{"workload", "command", "", "Triggers all emails at once. Replaces `order` when the application chooses its own recipients."},
	{"domain", "text", "mail.example.com", "The domain of `$EMAIL`. Must end with `example.com`, `example.net`, `example.org`, `.example`, `.test` or `.invalid`. Needs `order`."},
	{"env", "map", "", "Environment variables for every command, process and container, as a map or a list of `NAME=value`."},
	{"services", "list", "", "Servers that start afresh for each run: `postgres` (or `postgresql`), `mysql` (`mariadb`), `redis` (`valkey`), `rabbitmq`, `kafka`."},
	{"prepare", "command", "", "Runs before the processes start, typically to migrate the database. With `compose`, it runs after the containers have started."},
	{"prepare-each-run", "boolean or `never`", "false", "`yes` runs `prepare` for every fault, instead of restoring a snapshot of its result. `never` insists on the snapshot."},
	{"copy-folder", "boolean", "false", "Gives each run a real copy of the folder, in `$TMPDIR`. Slower than the default overlay, in which only root can rename an existing folder."},
	{"share", "list", "", "Files, folders and Unix sockets of your machine that the application really changes and reaches. All others are isolated. Each must exist, and may be relative to this file, or use `~` and your shell's variables."},
	{"processes", "map", "", "Up to 50 processes, started in this order. Each is a command, or a map with `run`. Names consist of letters, digits, `-` and `_`."},
	{"processes.NAME.run", "command", "", "Starts the process, which must stay in the foreground."},
	{"processes.NAME.again", "duration", "1s", "The delay before a restart, whenever the process exits. For a cron job, this is its interval."},
	{"processes.NAME.ready", "URL", "", "An `http://` URL that responds once the process can work. Orders wait for it."},
	{"processes.NAME.kill", "boolean", "true", "Whether faults may kill or pause the process. If the sender is exempt, kills are not tested."},
	{"processes.NAME.single", "boolean", "false", "Keeps faults from starting a second copy, for example of a scheduler. Implied by `ready` and by `kill: no`."},
	{"start-timeout", "duration", "60s", "How long a process may take to respond at `ready`, at most `1h`. Until a started sender makes its first attempt, it also replaces a shorter default of `within`."},
	{"compose", "text", "", "Docker Compose files, separated by `:`. Replaces `services` and `processes`."},
	{"smtp-ports", "list", "[25, 465, 587, 1025]", "Up to 20 ports of localhost that also lead to the mail server; 465 uses implicit TLS. `[]` leaves all free. Not with `compose` or `--network host`."},
	{"expect", "command", "", "Prints the emails that must arrive, one per line: the recipient, then optionally a space, tab or `|` and the subject. Its output is saved in `expect.log`."},
	{"handed-over", "command", "", "Prints the emails that the application has handed to an operator, one line for each, in the format of `expect`. Such an email is no loss if its address was rejected for good, or if its outcome could not be known."},
	{"failed-order-is-void", "boolean", "false", "Says that what a failed `order` has stored, such as a sign-in token, is owed no email. `expect` overrides it."},
	{"pending", "command", "", "Prints how many emails are still queued, to tell late from missing. It never shortens the wait. Its count at the end of the fault-free runs is subtracted."},
	{"same-email", "text", "", "A header that distinguishes one recipient's emails and stays the same across retries. Without it, subject and text do. Not for Resend's API."},
	{"within", "duration", "60s", "How long to wait for missing emails after the fault ends. If you set it, later arrivals count as late. `--within` overrides it."},
	{"outage", "duration", "", "How long an outage of the mail server all emails must survive, from `1m` to `24h`. If unset, they must survive `1h`, and a loss in an outage of `4h` is a note."},
	{"quiet", "duration", "5s", "A run ends once all emails have arrived and nothing has happened for this long. Must be below `within`; defaults to half of a `within` of `5s` or less."},
	{"open", "command", "", "Uses an email as its customer would, given `$LINK`, `$CODE` and `$MAIL_FILE`. Exit status 0 means that it worked, so it must fail for a wrong link or code."},
	{"idempotent", "boolean", "", "Whether running `order` twice with the same `$N` is one order. `yes` enables `order-repeated` and `order-concurrent`, and retries failed orders."},
	{"returning", "boolean", "", "Whether the same `$EMAIL` with a new `$N` gets all emails again. `yes` enables `customer-returns`, lets the customer of a broken step order again, and needs at least 2 `orders`."},
	{"cancel", "command", "", "Cancels one customer's order, given the variables of `order`. Exit status 0 acknowledges it. Enables the `cancelled-*` faults."},
	{"grace", "duration", "5s", "How long after a cancellation an attempt may still begin, at most `10m`. Needs `cancel`."},
	{"flood", "command", "", "Starts the application's bulk emails, and enables the `flood` fault. Needs at least 2 `orders`."},
	{"allow", "map", "", "What each run may have and still pass."},
	{"allow.lost", "number or `any`", "0", "Missing emails."},
	{"allow.unexpected", "number or `any`", "0", "Emails that their recipient should not get."},
	{"allow.avoidable", "number or `any`", "0", "Duplicates that the application could have prevented."},
	{"allow.queued-twice", "number or `any`", "0", "Duplicates of an email that was queued twice, because a step before the send was repeated."},
	{"allow.unavoidable", "number or `any`", "any", "Duplicates after the loss of a reply, of the sender or of its record of the send, or after the sender was paused or kept waiting beyond its lease."},
	{"allow.failed-orders", "number or `any`", "any", "Orders that fail because the mail server does."},
	{"allow.p95", "duration", "5s", "The p95 from an order to its last email behind bulk emails, at most `10m`. Needs `flood`."},
}

func find(path string) (field, error) {
	for _, f := range fields {
		if f.path == path && f.text != "" {
			return f, nil
		}
	}
	return field{}, fmt.Errorf("the field %s has no description in apptest/schema/fields.go", path)
}
