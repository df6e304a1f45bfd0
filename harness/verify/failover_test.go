package verify_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

func TestTheChecksSpanBothProviders(t *testing.T) {
	t.Parallel()
	const worker = "notifyd-1.w1"
	atBackup := func(a *evidence.Attempt) { a.Backup = true }
	lostReply := func(a *evidence.Attempt) {
		a.ReplyWritten, a.Reply, a.Stage, a.Fault = false, "", "stored", "stored:drop"
	}
	copyAtEach := func(m *mail) { m.claimed(worker).try(lostReply).unclear().claimed(worker).try(atBackup).sent() }
	needlessCopy := func(m *mail) { m.claimed(worker).try().unclear().claimed(worker).try(atBackup).sent() }
	postponed := func(unresolved bool, afterFault time.Duration) func(*mail) {
		return func(m *mail) {
			if unresolved {
				m.claimed(worker).try(lostReply).unclear()
			}
			m.w.fault("mail-server-down", "smtp server", time.Millisecond)
			m.after(afterFault).claimed(worker).spared(0).after(time.Second).claimed(worker).try().sent()
		}
	}
	retriedAtOnce := func(reply string) func(*mail) {
		return func(m *mail) {
			m.claimed(worker).try(refuse(reply)).settled("FAILED", map[string]string{"unsettled": "0"}).claimed(worker).try(atBackup).sent()
		}
	}
	for name, c := range map[string]struct {
		policy, check string
		backup        bool
		story         func(*mail)
		want          verify.Verdict
	}{
		"a copy at each under idempotent":    {"idempotent", "duplicates-explained", true, copyAtEach, verify.Fail},
		"a copy at each under at-most-once":  {"at-most-once", "duplicates-explained", true, copyAtEach, verify.Fail},
		"a copy at each after a lost reply":  {"at-least-once", "duplicates-explained", true, copyAtEach, verify.Pass},
		"a copy at each without a cause":     {"at-least-once", "duplicates-explained", true, needlessCopy, verify.Fail},
		"waits for its provider":             {"idempotent", "failures-have-a-cause", true, postponed(true, time.Second), verify.Pass},
		"waits long after the fault":         {"idempotent", "failures-have-a-cause", true, postponed(true, time.Minute), verify.Fail},
		"waits without a backup":             {"idempotent", "failures-have-a-cause", false, postponed(true, time.Second), verify.Fail},
		"waits with nothing unresolved":      {"idempotent", "failures-have-a-cause", true, postponed(false, time.Second), verify.Fail},
		"waits although it may duplicate":    {"at-least-once", "failures-have-a-cause", true, postponed(true, time.Second), verify.Fail},
		"no delay after a provider's error":  {"at-least-once", "retry-discipline", true, retriedAtOnce("451 4.3.0 queue error"), verify.Pass},
		"no delay after a recipient's error": {"at-least-once", "retry-discipline", true, retriedAtOnce("450 4.2.2 mailbox full"), verify.Pass},
		"no delay without a backup":          {"at-least-once", "retry-discipline", false, retriedAtOnce("451 4.3.0 queue error"), verify.Fail},
	} {
		server := "plain"
		if c.policy == "idempotent" {
			server = "deduplicating"
		}
		w := newWorld(c.policy, server)
		w.meta.Invariants, w.meta.Params[evidence.ParamBackup] = []string{c.check}, strconv.FormatBool(c.backup)
		c.story(w.mail("b1").confirmed())
		res := w.rest().evaluate()
		require.Equal(t, c.want, res.Verdict, "%s: %s", name, explain(res))
	}
}

func TestARefusalThatIsNotedLateBelongsToItsOwnClaim(t *testing.T) {
	t.Parallel()
	notedLate := func(a *evidence.Attempt) { a.To += int64(20 * time.Millisecond) }
	w := newWorld("at-least-once", "plain")
	w.meta.Invariants = []string{"failures-have-a-cause"}
	m := w.mail("b1").confirmed().claimed(worker).try(refuseAfterDot("451 4.3.0 later"), notedLate).spared(0)
	m.claimed(worker).after(20 * time.Millisecond).try(viaBackup).sent()
	requirePass(t, w.rest().evaluate())
}
