package verify_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

// limitStory is a run under one threshold. A story with a finding fails on a quiet machine, and any other passes.
type limitStory struct {
	check, name, finding string
	tell                 func(w *world)
}

func viaBackup(a *evidence.Attempt) { a.Backup = true }

func (w *world) set(name, value string) *world {
	w.final.Settings = append(w.final.Settings, evidence.Setting{Name: "NOTIFYD_" + name, Value: value})
	return w
}

// harmed adds a fault of the mail server that has lasted for so long, and ends now.
func (w *world) harmed(harm evidence.Harm, lasted time.Duration) {
	w.fault("a-fault", "smtp server", lasted).Harm = harm
}

// waitsFor lets a ticket wait, while the primary accepts another one each second if it is busy.
func waitsFor(seconds int, busy bool, how ...func(*evidence.Attempt)) func(*world) {
	return func(w *world) {
		m := w.mail("b1").confirmed()
		for i := range seconds {
			w.pass(time.Second)
			if busy {
				w.mail(fmt.Sprint("other-", i)).delivered()
			}
		}
		m.claimed(worker).try(how...).sent()
	}
}

func withBackupAfter(value string, tell func(*world)) func(*world) {
	return func(w *world) { tell(w.set("BACKUP_AFTER", value)) }
}

func hangsFor(d time.Duration) func(*world) {
	return func(w *world) {
		w.mail("b1").confirmed().claimed(worker).after(d).spared(0).claimed(worker).try(viaBackup).sent()
	}
}

func deferredFor(d time.Duration) func(*world) {
	return func(w *world) {
		w.mail("b1").confirmed().claimed(worker).try(refuse("451 4.3.0 later")).spared(0).after(d).claimed(worker).try(viaBackup).sent()
	}
}

func atBackupAfter(effect evidence.Effect, pause time.Duration) func(*world) {
	return func(w *world) {
		w.pass(time.Second).harmed(evidence.Breaking(effect, evidence.MailServer), time.Second)
		waitsFor(0, false, viaBackup)(w.pass(pause))
	}
}

func behindFault(bound time.Duration, seconds int) func(*world) {
	return func(w *world) {
		w.pass(time.Second).harmed(evidence.Breaking(evidence.Rejects, evidence.MailServer).DelayingAtMost(bound), time.Second)
		waiting := []*mail{w.mail("b1").confirmed(), w.mail("b2").confirmed(), w.mail("b3").confirmed()}
		w.pass(time.Duration(seconds) * time.Second)
		for _, m := range waiting {
			m.claimed(worker).try().sent()
		}
	}
}

func sentEvery(gap time.Duration) func(*world) {
	return func(w *world) {
		w.set("PROVIDER_RATE", "10")
		for i := range 30 {
			w.pass(gap).mail(simName(i)).delivered()
		}
	}
}

func byRule(a *evidence.Attempt) { a.Fault = "rcpt:451" }

// besideRefusals lets three tickets wait for 6 s in a fault that has refused an email to their domain.
func besideRefusals(blocked string) func(*world) {
	return func(w *world) {
		refusedFirst := w.pass(time.Second).mail("b0").confirmed().claimed(worker).try(refuse("451 4.3.0 later"), byRule).spared(0)
		waiting := []*mail{w.mail("b1").confirmed(), w.mail("b2").confirmed(), w.mail("b3").confirmed()}
		harm := evidence.Breaking(evidence.Rejects, evidence.MailServer).DelayingAtMost(5 * time.Second).Blocking(blocked)
		w.pass(6*time.Second).harmed(harm, 7500*time.Millisecond)
		for _, m := range append(waiting, refusedFirst) {
			m.claimed(worker).try().sent()
		}
	}
}

func behindFaultOfBackup(w *world) {
	w.pass(time.Second).harmed(evidence.Breaking(evidence.Stalled, evidence.BackupProvider), time.Second)
	waitsFor(8, false, viaBackup)(w)
}

// inPause sends an email after each gap, in a pause of 6 s in which a probe is due every 2 s.
func inPause(gap time.Duration, server evidence.Server) func(*world) {
	return func(w *world) {
		const lasts = 6 * time.Second
		for i := range int(lasts / gap) {
			w.pass(gap).mail(simName(i)).delivered()
		}
		f := w.fault("a-fault", "smtp server", lasts)
		f.Harm = evidence.Breaking(evidence.Rejects, server)
		f.Pause = evidence.Pause{From: f.Start, To: f.End, ProbeGap: 2 * time.Second}
	}
}

func afterOutageOf(server evidence.Server, tell func(*world)) func(*world) {
	return func(w *world) {
		w.pass(time.Second).harmed(evidence.Breaking(evidence.Down, server), time.Second)
		tell(w)
	}
}

// marketingAfter lets a marketing email wait for so long after the tickets that use up the quota of a day of 4 s.
func marketingAfter(tickets int, pause time.Duration) func(*world) {
	return func(w *world) {
		w.set("PROVIDER_DAILY_QUOTA", "5")
		w.final.Settings = append(w.final.Settings, evidence.Setting{Name: "FAILPOINTS", Value: "kafka.batch=set:5;budget.day=set:4s"})
		waiting := w.campaign("spring", evidence.OpOK, "r1")[0].arrives()
		for i := range tickets {
			w.mail(simName(i)).delivered()
		}
		waiting.after(pause).claimed(worker).try().sent()
	}
}

func limitStories() []limitStory {
	const takesOver, reason, bounded, stated = "backup-takes-over", "backup-has-a-reason", "delay-is-bounded", "stated-rate-is-kept"
	const paused, quota = "pause-is-kept", "stated-quota-is-kept"
	return []limitStory{
		{takesOver, "leaves a stalled primary in time", "", waitsFor(6, false, viaBackup)},
		{takesOver, "stays at a stalled primary", "accepted nothing for 5s", waitsFor(8, false, viaBackup)},
		{takesOver, "waits at a busy primary", "", waitsFor(20, true)},
		{takesOver, "leaves a busy primary in time", "", withBackupAfter("8s", waitsFor(9, true, viaBackup))},
		{takesOver, "stays past BACKUP_AFTER", "waited 8s for its turn", withBackupAfter("8s", waitsFor(11, true, viaBackup))},
		{takesOver, "its attempt is aborted in time", "", hangsFor(11 * time.Second)},
		{takesOver, "its attempt hangs on", "had to end", hangsFor(16 * time.Second)},
		{takesOver, "goes on after a deferral", "", deferredFor(time.Second)},
		{takesOver, "stays after a deferral", "had deferred it", deferredFor(3 * time.Second)},
		{reason, "has had its turn", "", withBackupAfter("8s", waitsFor(8, true, viaBackup))},
		{reason, "leaves before its turn", "although the primary worked", withBackupAfter("8s", waitsFor(7, true, viaBackup))},
		{reason, "comes before the next probe", "", atBackupAfter(evidence.Down, 5*time.Second)},
		{reason, "avoids a primary that is back", "although the primary worked", atBackupAfter(evidence.Down, 7*time.Second)},
		{reason, "avoids a primary that has rejected", "", atBackupAfter(evidence.Rejects, 30*time.Second)},
		{reason, "avoids a primary that was only slow", "although the primary worked", atBackupAfter(evidence.Slow, 0)},
		{bounded, "waits within the bound", "", behindFault(5*time.Second, 4)},
		{bounded, "waits beyond the bound", "may delay it by 5s", behindFault(5*time.Second, 6)},
		{bounded, "waits behind a fault without a bound", "", behindFault(0, 6)},
		{bounded, "waits for a domain that is blocked", "", besideRefusals("customers.test")},
		{bounded, "waits while another domain is blocked", "may delay it by 5s", besideRefusals("silent.test")},
		{bounded, "sends nothing after a refusal", "may delay it by 5s", besideRefusals("")},
		{takesOver, "stays while the backup fails too", "", behindFaultOfBackup},
		{paused, "only probes", "", inPause(2*time.Second, evidence.MailServer)},
		{paused, "goes on sending", "at most 4 probes were due", inPause(500*time.Millisecond, evidence.MailServer)},
		{paused, "probes too late", "no probe came for 4s", inPause(5*time.Second, evidence.MailServer)},
		{paused, "sends only to another provider", "no probe came for 4s", inPause(500*time.Millisecond, evidence.BackupProvider)},
		{paused, "its provider was down too", "", afterOutageOf(evidence.MailServer, inPause(5*time.Second, evidence.MailServer))},
		{paused, "its backup has to take over", "", afterOutageOf(evidence.MailServer, inPause(5*time.Second, evidence.BackupProvider))},
		{paused, "its messages wait in Kafka", "", afterOutageOf(evidence.Kafka, inPause(5*time.Second, evidence.MailServer))},
		{paused, "another channel was down", "no probe came", afterOutageOf(evidence.SMSProvider, inPause(5*time.Second, evidence.MailServer))},
		{quota, "marketing stays below it", "", marketingAfter(4, time.Second)},
		{quota, "marketing exceeds it", "after 5 emails within 4s", marketingAfter(5, time.Second)},
		{quota, "marketing waits for the next day", "", marketingAfter(5, 5*time.Second)},
		{quota, "marketing waits beyond the next day", "did not go on within 3s", marketingAfter(5, 8*time.Second)},
		{quota, "marketing waits for another reason", "", marketingAfter(1, 8*time.Second)},
		{stated, "keeps to the rate", "", sentEvery(100 * time.Millisecond)},
		{stated, "exceeds the rate", "ahead of the stated 10", sentEvery(40 * time.Millisecond)},
	}
}

func (s limitStory) build(w *world) {
	w.meta.Invariants = []string{s.check}
	s.tell(w)
}

func goldensOfLimits() (all []golden) {
	for _, s := range limitStories() {
		if s.finding != "" {
			all = append(all, golden{invariant: s.check, name: s.name, mode: resend, text: s.finding, build: s.build})
		}
	}
	return all
}

func TestOnlyAQuietMachineFailsAMissedThreshold(t *testing.T) {
	t.Parallel()
	for _, s := range limitStories() {
		for name, machine := range machines {
			w := newWorld(resend[0], resend[1])
			s.build(w)
			res := w.pass(time.Minute).on(machine.Machine).rest().evaluate()
			want := verify.Pass
			if s.finding != "" {
				want = machine.want
			}
			require.Equal(t, want, verdictOf(res, s.check), "%s, %s: %s", s.name, name, explain(res))
		}
	}
}
