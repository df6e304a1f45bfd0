// Package cases tests "mailproof test" on sample applications.
package cases

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest"
	"mailproof/apptest/facts"
	"mailproof/apptest/fixture"
	"mailproof/apptest/judge"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
	"mailproof/harness/verify"
)

// "make cases" sets these flags, and installs what the cases need. "make cases CASES=NAME ARGS=-update" saves a case's records.
var (
	binary = flag.String("mailproof", "", "run the cases with this binary, instead of reading their saved records")
	update = flag.Bool("update", false, "save the records of the cases that were run")
)

const savedRecords = "../judge/testdata/records"

// excused matches the counts that are no failure after a step or a service was broken.
const excused = `( (unavoidable|failed)=\d+)*`

type testCase struct {
	file  string // without .yaml; a folder means its mailproof.yaml
	fixed bool   // with FIXED=1
	racy  bool   // the result must hold for five seeds
	timed bool   // its result is another one on a busy machine, so it runs before the others
	// faults has "name: pattern" for each, where the pattern matches all of [counts].
	faults  []string
	verdict verify.Verdict
	says    string // somewhere in the result
	prefix  string // of the name of a case that only runs live, and has no saved record
}

// cases are the applications in testdata/cases, each with its right result.
var cases = []testCase{
	{file: "control", verdict: verify.Pass, faults: []string{
		"reply-lost: pass unavoidable=1", "rejected-once: pass", "killed-child: skipped", "worker-lost: pass", "paused: pass", "stopped: pass",
		"bad-address: pass", "rate-limited: pass", "silent-connection: pass", "overlap: pass",
	}},
	{file: "control", racy: true, verdict: verify.Pass, faults: []string{`killed-at-random: pass( unavoidable=\d)?`}},
	{file: "control/short-within", verdict: verify.Pass, faults: []string{"slow-reply: pass"}},
	{file: "backoff-5min", verdict: verify.Pass, says: "to 5 min on the fake clock", faults: []string{
		"reply-lost: pass unavoidable=1", "rejected-once: pass delayed=20", "killed-before-storing: pass delayed=1",
	}},
	{file: "backoff-5min/within-2m", verdict: verify.Fail, says: "later than within", faults: []string{"rejected-once: fail late=20 delayed=20"}},
	{file: "celery-backoff", verdict: verify.Undecided, says: "a retry is queued for 4, which needs a within of 6 min", faults: []string{
		"rejected-once: undecided late=4", `rejected-after-dot: undecided late=\d`,
	}},
	{file: "celery-backoff/rabbitmq", verdict: verify.Undecided, says: "with a delay of 5 min", faults: []string{"rejected-once: undecided late=4"}},
	{file: "celery-backoff/short", verdict: verify.Pass, faults: []string{"rejected-once: pass"}},
	{file: "celery-backoff/drop", verdict: verify.Fail, says: "not-retried", faults: []string{"rejected-once: fail lost=4"}},
	{file: "timer-in-memory", verdict: verify.Fail, says: "timers in memory ignore that clock", faults: []string{`rejected-after-dot: fail lost=\d`}},
	{file: "timer-in-memory/lease-ends", verdict: verify.Pass, faults: []string{"rejected-once: pass"}},
	{file: "timer-in-memory/twice", verdict: verify.Fail, faults: []string{`rejected-after-dot: fail avoidable=\d delayed=\d`}},
	{file: "pending-queue-length", verdict: verify.Pass, faults: []string{`rejected-once: pass( delayed=\d+)?`}},
	{file: "never-tried", verdict: verify.Fail, says: "refused before they named a recipient", faults: []string{"disconnected: fail lost=3", `refused: fail lost=\d+`}},
	{file: "cancelled-order", verdict: verify.Fail, says: "that expect does not list", faults: []string{"no-fault: fail unexpected=5"}},
	{file: "retry-ignores-cancel", verdict: verify.Fail, says: "despite a cancellation", faults: []string{
		"cancelled-at-once: pass others=2", "cancelled-in-attempt: fail unexpected=2 others=2", "cancelled-in-backoff: fail unexpected=2 others=2",
		"cancelled-in-outage: fail unexpected=2 others=2", "cancelled-after-email: pass others=2",
	}},
	{file: "retry-ignores-cancel", fixed: true, verdict: verify.Pass, says: "was cancelled", faults: []string{
		"cancelled-at-once: pass others=2", "cancelled-in-attempt: pass others=2", "cancelled-in-backoff: pass others=2", "cancelled-in-outage: pass others=2", "cancelled-after-email: pass others=2",
	}},
	{file: "retry-ignores-cancel/same-subject-5min", verdict: verify.Fail, faults: []string{
		`cancelled-in-backoff: fail unexpected=2 delayed=\d others=2`, "cancelled-after-email: pass others=2",
	}},
	{file: "retry-ignores-cancel/same-subject-5min", fixed: true, verdict: verify.Pass, faults: []string{
		`cancelled-in-backoff: pass delayed=\d others=2`, "cancelled-after-email: pass others=2",
	}},
	{file: "claim-undoes-cancel", verdict: verify.Fail, says: "cancelled before worker: UPDATE emails", faults: []string{
		"cancelled-at-step: fail unexpected=1", "cancelled-in-attempt: pass",
	}},
	{file: "claim-undoes-cancel", fixed: true, verdict: verify.Pass, faults: []string{"cancelled-at-step: pass"}},
	{file: "one-queue", verdict: verify.Fail, says: "took longer than allow.p95", faults: []string{"flood: fail late=4"}},
	{file: "one-queue", fixed: true, verdict: verify.Pass, says: "behind the bulk emails; allowed: 3s", faults: []string{"flood: pass"}},
	{file: "one-queue/small", verdict: verify.Invalid, says: "over too soon", faults: []string{"flood: invalid"}},
	{file: "code-in-subject", verdict: verify.Pass, faults: []string{"reply-lost: pass unavoidable=1"}},
	{file: "code-in-subject/advised-expect", verdict: verify.Pass, faults: []string{"reply-lost: pass unavoidable=1"}},
	{file: "code-in-subject/advised-to", verdict: verify.Pass, faults: []string{"reply-lost: pass unavoidable=1"}},
	{file: "same-subject", verdict: verify.Pass, faults: []string{"reply-lost: pass unavoidable=1"}},
	{file: "same-subject/advised", verdict: verify.Pass, faults: []string{"reply-lost: pass unavoidable=1"}},
	{file: "random-recipients/works", verdict: verify.Pass, faults: []string{"reply-lost: pass unavoidable=1"}},
	{file: "recipients-not-cleared", verdict: verify.Fail, says: "went to the wrong customer", faults: []string{
		"reply-lost: fail unexpected=1 unavoidable=1", `refused: fail unexpected=\d+`,
	}},
	{file: "recipients-not-cleared/expect", verdict: verify.Fail, says: "went to the wrong customer", faults: []string{`refused: fail unexpected=\d+`}},
	{file: "recipients-not-cleared", fixed: true, verdict: verify.Pass, faults: []string{"reply-lost: pass unavoidable=1", "refused: pass"}},
	{file: "rollback-after-send", verdict: verify.Fail, says: "the reply came late", faults: []string{"slow-reply: fail avoidable=1", "paused: fail avoidable=1"}},
	{file: "rollback-after-send", fixed: true, verdict: verify.Pass, faults: []string{"slow-reply: pass"}},
	{file: "thread-in-web", verdict: verify.SkippedRun, says: "write order instead of workload", faults: []string{"reply-lost: pass unavoidable=1", "stopped: skipped"}},
	{file: "thread-in-web/order", racy: true, verdict: verify.Fail, says: "SIGTERM", faults: []string{`stopped: fail lost=\d+( failed=\d+)?`}},
	{file: "sync-500", verdict: verify.Fail, says: "Write order instead of workload", faults: []string{"rejected-once: invalid lost=20", "disconnected: fail lost=3"}},
	{file: "sync-500/order", verdict: verify.Pass, says: "3 of 20 orders failed", faults: []string{
		"rejected-once: pass failed=20", "disconnected: pass failed=3", `killed-after-storing: pass failed=\d+`,
	}},
	{file: "sync-500/order-expect", verdict: verify.Fail, says: "arrived although the order had failed", faults: []string{"reply-lost: fail unexpected=1 failed=1", "disconnected: pass failed=3"}},
	{file: "cron-overlap/real-cron", timed: true, verdict: verify.Fail, says: "After a slow reply", faults: []string{`slow-reply: fail avoidable=\d+`}},
	{file: "cron-overlap", racy: true, verdict: verify.Fail, says: "With several copies of the sender", faults: []string{`overlap: fail avoidable=\d+`}},
	{file: "cron-overlap", fixed: true, racy: true, verdict: verify.Pass, faults: []string{"overlap: pass"}},
	{file: "content/token-in-path-leaks", verdict: verify.Fail, says: "leaked-content", faults: []string{
		`rejected-once: fail unexpected=\d+`, `rejected-after-dot: fail unexpected=\d`,
	}},
	{file: "content/token-in-path-leaks", fixed: true, verdict: verify.Pass, faults: []string{"rejected-once: pass", "rejected-after-dot: pass"}},
	{file: "content/link-after-footer", verdict: verify.Pass, faults: []string{"rejected-once: pass"}},
	{file: "content/html-sent-as-text", verdict: verify.Fail, says: "html-as-text", faults: []string{"no-fault: fail unexpected=10"}},
	{file: "content/html-sent-as-text", fixed: true, verdict: verify.Pass, faults: []string{"rejected-once: pass"}},
	{file: "content/bad-address-ends-loop", verdict: verify.Fail, says: "bad-address-blocks", faults: []string{"bad-address: fail lost=3"}},
	{file: "content/bad-address-ends-loop", fixed: true, verdict: verify.Pass, faults: []string{"bad-address: pass"}},
	{file: "content/total-changes", verdict: verify.Fail, says: "of its failed attempt has become", faults: []string{`rejected-after-dot: fail unexpected=\d`}},
	{file: "content/total-changes", fixed: true, verdict: verify.Pass, faults: []string{"rejected-after-dot: pass"}},
	{file: "first-name-cached", verdict: verify.Fail, says: `orders alone, it has "Dear Buyer 18"`, faults: []string{`no-fault: fail unexpected=\d+`}},
	{file: "first-name-cached", fixed: true, verdict: verify.Pass, faults: []string{"reply-lost: pass unavoidable=1"}},
	{file: "shared-to", verdict: verify.Fail, says: "a single order goes to customer18@", faults: []string{`no-fault: fail unexpected=\d+`}},
	{file: "shared-to", fixed: true, verdict: verify.Pass, faults: []string{"reply-lost: pass unavoidable=1"}},
	{file: "well-known-templates", verdict: verify.Pass, faults: []string{"rejected-after-dot: pass"}},
	{file: "content/file-lost", verdict: verify.Fail, says: "missing-attachment", faults: []string{`rejected-after-dot: fail unexpected=\d`}},
	{file: "content/file-twice", verdict: verify.Fail, says: "attachment-repeated", faults: []string{`rejected-after-dot: fail unexpected=\d`}},
	{file: "content/files-pile-up", verdict: verify.Fail, says: "leaked-content", faults: []string{"no-fault: fail unexpected=[89]"}},
	{file: "content/name-lost", verdict: verify.Fail, says: "missing-value", faults: []string{"rejected-once: fail unexpected=10"}},
	{file: "content/link-of-another", verdict: verify.Fail, says: "leaked-content", faults: []string{`rejected-after-dot: fail unexpected=\d`}},
	{file: "content/text-cut", verdict: verify.Fail, says: "empty-text", faults: []string{`rejected-after-dot: fail unexpected=\d`}},
	{file: "content/subject-changes-on-retry", verdict: verify.Fail, says: "email-changed", faults: []string{
		"rejected-once: fail unexpected=10", `rejected-after-dot: fail unexpected=\d+`,
	}},
	{file: "content/subject-changes-on-retry", fixed: true, verdict: verify.Pass, faults: []string{"rejected-once: pass", "rejected-after-dot: pass"}},
	{file: "job-before-commit", verdict: verify.Fail, says: "runs before its order is committed", faults: []string{"step-slow: fail lost=1"}},
	{file: "job-before-commit", fixed: true, verdict: verify.Pass, faults: []string{"step-slow: pass"}},
	{file: "keeps-position", verdict: verify.Fail, says: "late-commit-skipped", faults: []string{"step-slow: fail lost=1"}},
	{file: "keeps-position", fixed: true, verdict: verify.Pass, faults: []string{"step-slow: pass"}},
	{file: "keeps-position/locked", verdict: verify.Pass, says: "that order did not end while the step was held", faults: []string{"step-slow: pass"}},
	{file: "attempts-spent-at-once", timed: true, verdict: verify.Fail, says: "before it named a recipient", faults: []string{
		`rate-limited: fail lost=\d+`, `refused: fail lost=\d+`,
	}},
	{file: "attempts-spent-at-once", fixed: true, verdict: verify.Pass, faults: []string{"rate-limited: pass", "refused: pass"}},
	{file: "record-blocks-retry", verdict: verify.Fail, says: "then INSERT notifications failed for this customer", faults: []string{
		"rejected-once: fail lost=20", "killed-after-step: fail lost=1" + excused, "silent-connection: fail lost=1",
	}},
	{file: "record-blocks-retry", fixed: true, verdict: verify.Pass, faults: []string{"rejected-once: pass", "killed-before-storing: pass"}},
	{file: "example-hides-other-cause", verdict: verify.Fail, says: "1 finding: After the mail server refused connections", faults: []string{
		`rejected-after-dot: fail lost=\d+`, `refused: fail lost=\d+`,
	}},
	{file: "ignores-final-reply", verdict: verify.Fail, says: "after the final dot", faults: []string{`rejected-after-dot: fail lost=\d+`}},
	{file: "one-bad-address", verdict: verify.Fail, says: "bad-address-blocks", faults: []string{`bad-address: fail lost=\d+`}},
	{file: "failed-rows-fill-batch", verdict: verify.Fail, says: "after 25 dead addresses in a row", faults: []string{"bad-address: fail lost=1"}},
	{file: "failed-rows-fill-batch", fixed: true, verdict: verify.Pass, says: "25 dead addresses in a row were tried", faults: []string{"bad-address: pass"}},
	{file: "retry-budget/breaker", verdict: verify.Pass, says: "25 dead addresses in a row were tried", faults: []string{"bad-address: pass"}},
	{file: "retry-budget", verdict: verify.Fail, says: " 4 attempts in at most", faults: []string{"long-outage: fail lost=1"}},
	{file: "retry-budget", fixed: true, verdict: verify.Pass, says: "survives an outage of 4 h", faults: []string{"long-outage: pass"}},
	{file: "retry-budget/no-outage", verdict: verify.Fail, says: "In an outage of 1 h", faults: []string{"long-outage: fail lost=1"}},
	{file: "retry-budget/often", verdict: verify.Fail, says: "In an outage of 1 h", faults: []string{"long-outage: fail lost=1"}},
	{file: "retry-budget/two-hours", verdict: verify.Pass, says: "To make that a failure, set outage", faults: []string{"long-outage: pass"}},
	{file: "retry-budget/reminder", verdict: verify.Fail, says: "drops reminders", faults: []string{"long-outage: fail lost=1"}},
	{file: "retry-budget/sleeps", verdict: verify.SkippedRun, says: "nothing shows that the retries follow", faults: []string{"long-outage: skipped"}},
	{file: "reminder-window-missed", verdict: verify.Fail, says: "gives-up-in-outage", faults: []string{"long-outage: fail lost=1"}},
	{file: "reminder-window-missed", fixed: true, verdict: verify.Pass, says: "survives an outage of 4 h", faults: []string{"long-outage: pass"}},
	{file: "reminder-window-missed/no-outage", verdict: verify.Fail, says: "In an outage of 1 h", faults: []string{"long-outage: fail lost=1"}},
	{file: "two-recipients", verdict: verify.Fail, says: "raise no error", faults: []string{"partly-rejected: fail lost=1"}},
	{file: "two-recipients/resends", verdict: verify.Fail, says: "all-recipients-repeated", faults: []string{"partly-rejected: fail avoidable=2"}},
	{file: "two-recipients/no-rset", verdict: verify.Fail, says: "without RSET", faults: []string{"rejected-once: fail lost=8"}},
	{file: "two-recipients", fixed: true, verdict: verify.Pass, faults: []string{"rejected-once: pass", "partly-rejected: pass"}},
	{file: "no-timeout", verdict: verify.Fail, says: "no-timeout", faults: []string{`silent-connection: fail lost=\d+`}},
	{file: "no-timeout", fixed: true, verdict: verify.Pass, faults: []string{"silent-connection: pass"}},
	{file: "dual-write", verdict: verify.Fail, says: "web is killed between COMMIT", faults: []string{
		"killed-before-step: fail lost=1" + excused, "killed-after-step: fail lost=1" + excused, "step-fails: fail lost=1" + excused, "service-restarted: fail lost=1" + excused,
	}},
	{file: "dual-write", fixed: true, verdict: verify.Pass, says: "relay: DELETE outbox", faults: []string{
		"killed-before-step: pass" + excused, "killed-after-step: pass" + excused, "step-reply-lost: pass" + excused, "step-fails: pass" + excused,
		"step-slow: pass", "service-restarted: pass" + excused, "service-unreachable: pass" + excused,
	}},
	{file: "dual-write/no-expect", verdict: verify.Undecided, says: "Add expect", faults: []string{"killed-before-step: undecided" + excused}},
	{file: "dual-write/no-expect", fixed: true, verdict: verify.Pass, faults: []string{"killed-after-step: pass" + excused}},
	{file: "dual-write/enqueue-first", verdict: verify.Fail, says: "queued before its order is committed", faults: []string{"step-fails: fail unexpected=[12]" + excused}},
	{file: "dual-write/early-lookup", verdict: verify.Fail, says: "of web is slow: the order exists", faults: []string{"step-slow: fail lost=1"}},
	{file: "dual-write/send-in-web", verdict: verify.Undecided, says: "Add expect", faults: []string{"disconnected: undecided failed=3", "bad-address: pass failed=1"}},
	{file: "dual-write/retry-gap", verdict: verify.Pass, faults: []string{"disconnected: pass", "killed-after-step: pass" + excused}},
	{file: "dual-write/ack-first", verdict: verify.Fail, says: "and final dot: the order exists", faults: []string{"killed-after-step: fail lost=1" + excused}},
	{file: "dual-write/workload", verdict: verify.Fail, says: "killed between Redis RPOP and Redis SET", faults: []string{"killed-after-step: fail lost=1" + excused}},
	{file: "dual-write/workload", fixed: true, verdict: verify.Pass, says: "the gap between an order and its email", faults: []string{"killed-after-step: pass" + excused}},
	{file: "reads-placed-before-commit", verdict: verify.Undecided, says: "SELECT accounts", faults: []string{"step-fails: undecided" + excused}},
	{file: "providers", verdict: verify.Fail, says: "twilio: attempts affected", faults: []string{`error-after-storing: fail avoidable=1 unavoidable=2`}},
	{file: "providers", fixed: true, verdict: verify.Pass, faults: []string{
		"reply-lost: pass unavoidable=2", "batch-partly-failed: skipped", "bad-address: pass",
		"killed-after-storing: pass unavoidable=[23]", // one for each channel, and one for the last email, which the saved run has not hit
	}},
	{file: "providers/smtp-and-sms", fixed: true, verdict: verify.Pass, faults: []string{"rejected-once: pass", "refused: pass"}},
	{file: "providers/failover", verdict: verify.Pass, says: "and again over smtp", faults: []string{"reply-lost: pass unavoidable=1"}},
	{file: "providers/batch", verdict: verify.Fail, says: "its batch got status 200", faults: []string{"batch-partly-failed: fail lost=1"}},
	{file: "providers/batch", fixed: true, verdict: verify.Pass, faults: []string{"batch-partly-failed: pass", "bad-address: pass"}},
	{file: "send-before-commit", verdict: verify.Fail, says: "1 email arrived although the order had failed", faults: []string{
		"reply-lost: fail unexpected=1" + excused, "killed-before-step: fail unexpected=1" + excused, "step-fails: fail unexpected=[12]" + excused,
		"service-restarted: fail unexpected=1" + excused, "service-unreachable: fail unexpected=1" + excused,
	}},
	{file: "swallowed-error", verdict: verify.Fail, says: "SELECT tickets of worker fails", faults: []string{"step-fails: fail unexpected=1" + excused}},
	{file: "swallowed-error", fixed: true, verdict: verify.Pass, faults: []string{"step-fails: pass" + excused}},
	{file: "known-finding", verdict: verify.Pass, says: "allow: 6 missing emails", faults: []string{"rejected-once: pass lost=6", "disconnected: pass"}},
	{file: "all-orders-fail", verdict: verify.Pass, says: " orders failed when the mail server did", faults: []string{"rejected-once: pass failed=20"}},
	{file: "pending-hides-loss", verdict: verify.Fail, says: "INSERT jobs: the order exists", faults: []string{"killed-before-step: fail lost=1" + excused}},
	{file: "slow-start", verdict: verify.Fail, says: "between UPDATE jobs and INSERT attempts: the order exists", faults: []string{"killed-before-step: fail lost=1" + excused}},
	{file: "batch-key-shifts", verdict: verify.Fail, says: "repeat it unchanged", faults: []string{`reply-lost: fail lost=\d+`}},
	{file: "unanswered", verdict: verify.Invalid, says: "the fake may be to blame", faults: []string{"rejected-once: invalid lost=3"}},
	{file: "stale-lock", verdict: verify.Fail, says: "sending-stops", faults: []string{"killed-before-storing: fail lost=3 failed=1"}},
	{file: "stale-lock", fixed: true, verdict: verify.Pass, says: "failed while the fault lasted", faults: []string{"killed-before-storing: pass failed=1", "refused: pass failed=7"}},
	{file: "stale-lock/refuses", verdict: verify.Undecided, says: "orders-keep-failing", faults: []string{`killed-before-storing: undecided failed=\d+`}},
	{file: "tokens-in-memory", verdict: verify.Fail, says: "does-not-work", faults: []string{"killed-before-storing: fail unusable=3"}},
	{file: "tokens-in-memory", fixed: true, verdict: verify.Pass, faults: []string{"killed-before-storing: pass"}},
	{file: "tokens-in-memory/open-cannot-fail", verdict: verify.Pass, says: "open also succeeds with a wrong one", faults: []string{"killed-before-storing: pass"}},
	{file: "sign-in", verdict: verify.Undecided, says: "failed-order-is-void: yes", faults: []string{"rejected-once: undecided failed=3"}},
	{file: "sign-in/void", verdict: verify.Pass, faults: []string{"rejected-once: pass failed=3"}},
	{file: "fixed-customers", verdict: verify.Pass, says: "after customer-returns (the application takes only 20 customers", faults: []string{
		"rejected-once: pass failed=19", "customer-returns: pass",
	}},
	{file: "order-hangs", verdict: verify.Fail, says: "mailproof killed the order", faults: []string{"reply-lost: fail failed=1 hung=1"}},
	{file: "order-hangs", fixed: true, verdict: verify.Pass, faults: []string{"reply-lost: pass failed=1"}},
	{file: "link-before-token", verdict: verify.Fail, says: "open failed, before the order was sent again", faults: []string{
		"killed-before-step: fail unusable=1" + excused,
	}},
	{file: "link-before-token", fixed: true, verdict: verify.Pass, faults: []string{"killed-before-step: pass" + excused, "reply-lost: pass" + excused}},
	{file: "cron-lock", verdict: verify.Fail, says: "is killed between INSERT orders and INSERT outbox: the order exists", faults: []string{
		`killed-before-step: fail lost=\d+` + excused,
	}},
	{file: "cron-lock/release", verdict: verify.Fail, says: "after DELETE lock of queue fails", faults: []string{`step-fails: fail lost=\d+` + excused}},
	{file: "cron-lock/one-finding", verdict: verify.Fail, says: "1 finding: After the sender got SIGTERM, sending stopped", faults: []string{`stopped: fail lost=\d+`}},
	{file: "cron-lock", fixed: true, verdict: verify.Pass, says: "queue: DELETE lock", faults: []string{
		"killed-before-step: pass" + excused, "step-fails: pass" + excused, "killed-before-storing: pass",
	}},
	{file: "log-is-no-retry", timed: true, verdict: verify.Fail, says: "gives up after 3 attempts in", faults: []string{"long-outage: fail lost=1"}},
	{file: "log-is-no-retry", fixed: true, verdict: verify.Pass, says: "survives an outage", faults: []string{"long-outage: pass"}},
	{file: "reminder-after-cancel", verdict: verify.Fail, says: "it names the cancelled order", faults: []string{"cancelled-after-email: fail unexpected=2"}},
	{file: "reminder-after-cancel", fixed: true, verdict: verify.Pass, says: "punctuation touches a link", faults: []string{"cancelled-after-email: pass"}},
	{file: "unexplained/recipient-kept", verdict: verify.Fail, says: "All copies of an email came from one sender (worker)", faults: []string{
		"no-fault: fail avoidable=20",
	}},
	{file: "unexplained/recipient-kept", fixed: true, verdict: verify.Pass, faults: []string{"disconnected: pass others=20"}},
	{file: "unexplained/no-claim", verdict: verify.Fail, says: "sent side by side", faults: []string{`no-fault: fail avoidable=\d+`}},
	{file: "unexplained/no-claim", fixed: true, verdict: verify.Pass, faults: []string{"overlap: pass"}},
	{file: "unexplained/deletes-all", verdict: verify.Fail, says: "DELETE outbox changed", faults: []string{`no-fault: fail lost=\d+`}},
	{file: "unexplained/deletes-all", fixed: true, verdict: verify.Pass, faults: []string{"overlap: pass"}},
	{file: "unexplained/lock-kept", verdict: verify.Fail, says: "did not wake up once", faults: []string{`idle-closed: fail lost=\d+`}},
	{file: "unexplained/lock-kept", fixed: true, verdict: verify.Pass, faults: []string{"idle-closed: pass"}},
	{file: "unexplained/content-id-lost", verdict: verify.Fail, says: `"cid:logo"`, faults: []string{"no-fault: fail unexpected=10"}},
	{file: "unexplained/content-id-lost", fixed: true, verdict: verify.Pass, faults: []string{"idle-closed: pass"}},
	{file: "shutdown-cancels-the-send", verdict: verify.Fail, says: "no-graceful-shutdown", faults: []string{"stopped: fail avoidable=2"}},
	{file: "shutdown-cancels-the-send/twice", verdict: verify.Fail, says: "no-graceful-shutdown", faults: []string{`stopped: fail avoidable=\d+`}},
	{file: "shutdown-cancels-the-send", fixed: true, verdict: verify.Pass, says: "after the email was stored", faults: []string{"stopped: pass"}},
	{file: "one-transaction-for-all-recipients", verdict: verify.Fail, says: "the failure of one repeats those before it", faults: []string{
		"rejected-once: fail avoidable=20",
	}},
	{file: "one-transaction-for-all-recipients/batch", verdict: verify.Fail, says: "the failure of one repeats those before it", faults: []string{
		`rejected-once: fail avoidable=\d+`,
	}},
	{file: "one-transaction-for-all-recipients", fixed: true, verdict: verify.Pass, faults: []string{"rejected-once: pass"}},
	{file: "own-write-taken-for-another", verdict: verify.Fail, says: "finds its own first write", faults: []string{"step-reply-lost: fail lost=1" + excused}},
	{file: "own-write-taken-for-another", fixed: true, verdict: verify.Pass, faults: []string{"step-reply-lost: pass" + excused}},
	{file: "job-queues-a-job", verdict: verify.Fail, says: "Queue the email and finish the job in one transaction", faults: []string{
		`killed-after-step: fail avoidable=\d` + excused,
	}},
	{file: "job-queues-a-job", fixed: true, verdict: verify.Pass, faults: []string{"killed-after-step: pass" + excused, "step-fails: pass" + excused}},
	{file: "job-queues-a-job/gate", verdict: verify.Fail, says: "has left a mark or a lock behind", faults: []string{`step-fails: fail lost=\d` + excused}},
	{file: "deferred-address-blocks", verdict: verify.Fail, says: "Postpone only that email", faults: []string{`deferred-address: fail lost=\d+`}},
	{file: "deferred-address-blocks/login", verdict: verify.Fail, says: "it is about the account", faults: []string{`account-rejected: fail lost=\d+`}},
	{file: "deferred-address-blocks", fixed: true, verdict: verify.Pass, faults: []string{
		"deferred-address: pass", "account-rejected: pass", "refused-at-each-stage: pass",
	}},
	{file: "dialogue", verdict: verify.Pass, says: "Handed to an operator", faults: []string{
		`killed-before-storing: pass handed-over=\d`, "refused-at-each-stage: pass handed-over=1", `bad-address: pass handed-over=\d+`, "disconnected: pass",
	}},
	{file: "dialogue/silent", verdict: verify.Fail, says: "job-not-recovered", faults: []string{`killed-before-storing: fail lost=\d`}},
	{file: "dialogue/gives-up", verdict: verify.Fail, says: "handed-over lists it, but", faults: []string{`rejected-after-dot: fail lost=\d`}},
	{file: "dialogue/goodbye-fails", verdict: verify.Fail, says: "An error after the 250", faults: []string{"disconnected: fail avoidable=2"}},
	{file: "dialogue/assumes-sent", verdict: verify.Fail, says: "the connection ended without a reply", faults: []string{"refused-at-each-stage: fail lost=1"}},
	{file: "two-workers-hide-their-steps", verdict: verify.Fail, says: "is killed between UPDATE mails and UPDATE mails #2", faults: []string{
		"killed-before-step: fail lost=1" + excused, "killed-after-step: fail lost=1" + excused,
	}},
	{file: "drain-outlives-its-lock", verdict: verify.Fail, says: "fits one email, but not their sum", faults: []string{`slow-backlog: fail avoidable=\d+`}},
	{file: "drain-outlives-its-lock", fixed: true, verdict: verify.Pass, says: "with a backlog of", faults: []string{"slow-backlog: pass"}},
	{file: "sendmail", verdict: verify.Pass, faults: []string{"reply-lost: pass unavoidable=1"}},
	{file: "starttls-auth", verdict: verify.Pass, faults: []string{"reply-lost: pass unavoidable=1"}},
}

func TestCases(t *testing.T) {
	byTimed := map[bool][]testCase{}
	for _, c := range selectedCases(t) {
		byTimed[c.timed] = append(byTimed[c.timed], c)
	}
	t.Run("timed", func(t *testing.T) { checkCases(t, byTimed[true]) })
	checkCases(t, byTimed[false])
}

// checkCases starts a parallel subtest for each case and seed.
func checkCases(t *testing.T, all []testCase) {
	for _, c := range all {
		want, only := map[string]string{}, []string(nil)
		for _, line := range c.faults {
			fault, pattern, _ := strings.Cut(line, ": ")
			want[fault], only = pattern, append(only, strings.Replace(fault, facts.NoFault, "reply-lost", 1))
		}
		for seed := *firstSeed; seed == *firstSeed || c.racy && seed < *firstSeed+5; seed++ {
			name := c.prefix + strings.ReplaceAll(c.file, "/", ".") + map[bool]string{true: ".fixed"}[c.fixed]
			if c.racy {
				name += fmt.Sprintf(".%s.%d", only[0], seed)
			}
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				path := filepath.Join(savedRecords, name+".json.gz")
				var s fixture.Saved
				if *binary == "" {
					s = fixture.ReadCase(t, path)
				} else {
					s = runCase(t, c.file, c.fixed, seed, only)
				}
				if *update && c.prefix == "" {
					saveCase(t, path, s)
				}
				res := judge.Conclude(s.Learned, s.Records)
				require.Len(t, res.Faults, len(want), "%+v", res)
				for _, f := range res.Faults {
					require.Regexp(t, "^"+want[f.Name]+"$", fixture.Counts(f), "%s: %s", f.Name, f.Said())
				}
				require.Equal(t, c.verdict, res.Verdict)
				require.Contains(t, fmt.Sprint(res), c.says)
			})
		}
	}
}

func saveCase(t *testing.T, path string, s fixture.Saved) {
	t.Helper()
	var data bytes.Buffer
	w := gzip.NewWriter(&data)
	require.NoError(t, json.NewEncoder(w).Encode(s))
	require.NoError(t, w.Close())
	require.NoError(t, os.WriteFile(path, data.Bytes(), 0o644))
}

func caseFile(file string) string {
	dir, name, _ := strings.Cut(file, "/")
	return filepath.Join("testdata", "cases", dir, cmp.Or(name, "mailproof")+".yaml")
}

// runCase requires that the records lead to the exit code of the command.
func runCase(t *testing.T, file string, fixed bool, seed int, only []string) (s fixture.Saved) {
	t.Helper()
	out := t.TempDir()
	cmd := exec.CommandContext(t.Context(), *binary, "test", caseFile(file), "--out", out,
		"--seed", fmt.Sprint(seed), "--only", strings.Join(only, ","), "--jobs", fmt.Sprint(len(only)))
	cmd.Args[0], cmd.Env = "mailproof", append(os.Environ(), "MAILPROOF_SNAPSHOTS=off", "FIXED="+map[bool]string{true: "1"}[fixed])
	said, _ := cmd.CombinedOutput() // the exit code is compared below
	t.Logf("%s", said)
	dir := filepath.Join(out, "latest")
	res, err := apptest.Check(dir)
	require.NoError(t, err)
	require.Equal(t, res.Verdict.ExitCode(), cmd.ProcessState.ExitCode())
	s.Learned, err = record.ReadLearned(dir)
	require.NoError(t, err)
	for _, f := range res.Faults {
		if f.Name != facts.NoFault && f.Name != facts.SingleOrder {
			r, err := record.ReadRecord(dir, f.Name)
			require.NoError(t, err)
			s.Records = append(s.Records, r)
		}
	}
	runs := slices.Concat(s.Records, s.Learned.Runs, s.Learned.OthersAlone)
	for _, r := range s.Records {
		runs = append(runs, r.Continued...)
	}
	if s.Learned.Alone != nil {
		runs = append(runs, *s.Learned.Alone)
	}
	for _, r := range runs { // without the names of this machine
		for i := range r.Rows {
			r.Rows[i].Client = ""
		}
		for _, c := range r.Connections {
			for i, line := range c.Lines {
				if verb, _, _ := strings.Cut(line.Text, " "); strings.EqualFold(verb, "EHLO") {
					c.Lines[i].Text = verb
				}
			}
		}
		for i, p := range r.Repeats {
			r.Repeats[i].Failed = map[bool]string{true: "failed"}[p.Failed != ""]
		}
		for i, o := range r.Orders {
			r.Orders[i].Failed = map[bool]string{true: "failed"}[o.Failed != ""]
		}
	}
	for i, r := range s.Records {
		s.Records[i].WorkloadFailed = map[bool]string{true: "failed"}[r.WorkloadFailed != ""]
	}
	return s
}

func TestDamagedRecordsAreRefused(t *testing.T) {
	dir := t.TempDir()
	_, err := apptest.Check(dir)
	require.ErrorIs(t, err, os.ErrNotExist)
	for text, want := range map[string]string{
		`{"format": 1, "runs": [{`: "unexpected EOF", `{"format": 2}`: "has format 2", `{"format": 1}`: "no fault-free run",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, record.LearnedFile), []byte(text), 0o600))
		_, err = apptest.Check(dir)
		require.ErrorContains(t, err, want)
	}
}

// containerCase returns the result of the shop in containers. Like the other cases, it is run only with -mailproof.
func containerCase(t *testing.T, name string, fixed bool, only ...string) result.Application {
	t.Helper()
	path := filepath.Join(savedRecords, name+".json.gz")
	var s fixture.Saved
	if *binary == "" {
		s = fixture.ReadCase(t, path)
	} else {
		fixture.NeedImages(t, "python:3.15", "postgres:17-alpine", "redis:8-alpine")
		s = runCase(t, "dual-write/containers", fixed, *firstSeed, only)
	}
	if *update {
		saveCase(t, path, s)
	}
	require.Equal(t, []string{"db", "queue"}, s.Learned.Servers)
	return judge.Conclude(s.Learned, s.Records)
}

func TestTheGapBetweenTwoContainersIsFound(t *testing.T) {
	res := containerCase(t, "containers", false, "killed-before-step")
	require.Equal(t, verify.Fail, res.Verdict)
	require.Contains(t, fmt.Sprint(res), "web-1 is killed between COMMIT")
}

func TestAnOutboxOutlastsTheContainersOfItsServers(t *testing.T) {
	res := containerCase(t, "containers-fixed", true, "service-restarted", "service-unreachable", "service-paused")
	require.Equal(t, verify.Pass, res.Verdict)
	require.Regexp(t, `db( +(ok|twice)){3}\nqueue( +(ok|twice)){3}`, res.CrashTables()[0].String())
}
