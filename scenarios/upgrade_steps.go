package scenarios

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/infra"
	"mailproof/harness/overdue"
	"mailproof/harness/runner"
	"mailproof/harness/targets"
)

const (
	faultMigrated          = "migrated-under-load"
	faultKilledAndReplaced = "killed-and-replaced"
	faultAllReplaced       = "all-stopped-and-replaced"
	faultOldDeadLetter     = "old-dead-letter-replayed"

	// pendingFor is how long the scheduled campaign waits: beyond the time that an email needs to use
	// up its attempts, and beyond the replacement of the mail services.
	pendingFor = 30 * time.Second
	// sentAfterStep is how many emails each mail service delivers before the next step.
	sentAfterStep = 15
	// heldAtKill is how many emails the last old mail service leaves SENDING, at least.
	heldAtKill = 3
)

type upgrading struct{ *runner.Env }

func upgradeSteps(env *runner.Env) []faults.Outage {
	u := upgrading{env}
	if env.Variant.Release == targets.LastRelease() {
		return u.rolling()
	}
	return []faults.Outage{u.thenBothSend(u.allReplaced()), u.replayed()}
}

// rolling alternates between the services, so that each of today's works with an old one. The rollback
// comes last, so that the old programs meet what today's have stored.
func (u upgrading) rolling() []faults.Outage {
	upgrade := u.Parts.Services.Upgrade
	rollBack := u.Parts.Services.RollBack
	return []faults.Outage{
		u.thenBothSend(u.migrated()),
		u.replaced(upgrade, faults.Ended("notifyd-replaced", stoppableProcess(u.Env, "notifyd-1"))),
		u.replaced(upgrade, faults.Ended("bookingd-replaced", stoppableProcess(u.Env, "bookingd-1"))),
		u.replaced(upgrade, u.killedWhileSending("notifyd-2")),
		u.replaced(upgrade, faults.Ended("last-bookingd-replaced", stoppableProcess(u.Env, "bookingd-2"))),
		u.replayed(),
		u.replaced(rollBack, faults.Ended("notifyd-rolled-back", stoppableProcess(u.Env, "notifyd-2"))),
		u.replaced(rollBack, faults.Ended("bookingd-rolled-back", stoppableProcess(u.Env, "bookingd-2"))),
	}
}

func (u upgrading) thenBothSend(o faults.Outage) faults.Outage {
	o.Restore = u.bothSend
	return o
}

// bothSend waits until each mail service, old or new, has delivered further emails.
func (u upgrading) bothSend(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, stepBound)
	defer cancel()
	wait := overdue.Begin(overdue.NextSend)
	since := evidence.Now()
	err := infra.Until(ctx, runner.PollEvery, func() (bool, error) {
		stored := map[string]int{}
		for _, a := range u.Mail.Ledger() {
			if process, _, _ := strings.Cut(a.Client, "."); a.Stored && a.From > since {
				stored[process]++
			}
		}
		if min(stored["notifyd-1"], stored["notifyd-2"]) < sentAfterStep {
			return false, fmt.Errorf("each notifyd must deliver %d emails after the step, and they delivered %v", sentAfterStep, stored)
		}
		return true, nil
	})
	return fmt.Sprintf("; then each notifyd delivered %d emails or more", sentAfterStep), wait.Ended(ctx, err)
}

// migrated migrates the tables as soon as the old release has emails in every state at one moment.
func (u upgrading) migrated() faults.Outage {
	var counts string
	return faults.Outage{
		Title: faultMigrated, Target: "tables of both services",
		Prepare: func(ctx context.Context) (err error) {
			counts, err = u.awaitEveryState(ctx)
			return err
		},
		Inject: func(ctx context.Context) (faults.Witness, error) {
			text := fmt.Sprintf("today's programs migrated the tables while release %s ran, with these emails: %s", u.Variant.Release, counts)
			return faults.Witness{Text: text, Count: 1}, u.Parts.Services.Migrate(ctx)
		},
	}
}

// awaitEveryState returns the number of emails in each state, as soon as no state is without one.
func (u upgrading) awaitEveryState(ctx context.Context) (counts string, err error) {
	_, pending := u.campaign("scheduled", time.Now().Add(pendingFor)).HandOver(ctx, time.Time{})
	_, expired := u.campaign("expired", time.Time{}).HandOver(ctx, time.Now())
	if err := errors.Join(pending, expired); err != nil {
		return "", err
	}
	err = u.awaitStates(ctx, func(states map[string]string) (err error) {
		counts, err = countEveryState(states)
		return err
	})
	return counts, err
}

func (u upgrading) campaign(name string, sendAfter time.Time) *runner.Marketing {
	m := runner.NewMarketing(u.Env, name, name, 10)
	m.SendAfter = sendAfter
	return m
}

// countEveryState returns the number of emails in each state, or an error if a state has none.
func countEveryState(states map[string]string) (string, error) {
	counts := map[string]int{}
	for state := range maps.Values(states) {
		counts[strings.ToUpper(state)]++
	}
	var all []string
	for _, state := range []string{"PENDING", "SENDING", "SENT", "FAILED", "UNKNOWN", "DEAD", "CANCELLED", "EXPIRED"} {
		if counts[state] == 0 {
			return "", fmt.Errorf("no email is %s", state)
		}
		all = append(all, fmt.Sprint(counts[state], " ", state))
	}
	return strings.Join(all, ", "), nil
}

// awaitStates reads the state of each email until missing returns nil.
func (u upgrading) awaitStates(ctx context.Context, missing func(states map[string]string) error) error {
	ctx, cancel := context.WithTimeout(ctx, stepBound)
	defer cancel()
	return infra.Until(ctx, recoveryPoll, func() (bool, error) {
		states, err := u.Parts.Tables.States(ctx)
		if err == nil {
			err = missing(states)
		}
		return err == nil, err
	})
}

// replaced lets an outage that restarts its target start another release's program. The kernel is the witness.
func (u upgrading) replaced(switchRelease func(process string) error, o faults.Outage) faults.Outage {
	restart, p := o.Inject, u.Process(o.Target)
	o.Inject = func(ctx context.Context) (faults.Witness, error) {
		before, err := executable(p)
		if err = errors.Join(err, switchRelease(o.Target)); err != nil {
			return faults.Witness{}, err
		}
		w, err := restart(ctx)
		if err != nil {
			return w, err
		}
		after, err := executable(p)
		// A program that has not changed since the release has the same bytes, so the files are compared by path.
		if err == nil && after.path == before.path {
			err = fmt.Errorf("%s runs the same program file as before", o.Target)
		}
		w.Text += fmt.Sprintf("; the SHA-256 of its program was %.8s and is %.8s", before.sha256, after.sha256)
		return w, err
	}
	return u.thenBothSend(o)
}

type programFile struct{ path, sha256 string }

func executable(p targets.Process) (programFile, error) {
	path, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", p.PID()))
	if err != nil {
		return programFile{}, fmt.Errorf("the program of %s: %w", p.Name(), err)
	}
	sha256, err := runner.Fingerprint(path)
	return programFile{path, sha256}, err
}

// killedWhileSending kills a mail service that waits for the 250 of some emails, and starts it again.
func (u upgrading) killedWhileSending(process string) faults.Outage {
	var keys []string
	p := u.Process(process)
	return faults.Outage{
		Title: faultKilledAndReplaced, Target: process, Processes: []string{process}, Cleanup: p.Restart,
		Inject: func(ctx context.Context) (_ faults.Witness, err error) {
			if keys, err = u.killWhileHeld(ctx, p); err != nil {
				return faults.Witness{}, err
			}
			text := fmt.Sprintf("%s got SIGKILL and left at least %d emails SENDING, which the mail server had stored", process, len(keys))
			return faults.Witness{Text: text, Count: len(keys), Keys: keys}, p.Restart(ctx)
		},
	}
}

func (u upgrading) killWhileHeld(ctx context.Context, p targets.Process) (keys []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, stepBound)
	defer cancel()
	rule, err := u.Mail.AddRule(script.Rule{
		Match:  script.Match{Client: p.Name() + ".*", Recipient: "guest*"},
		Action: script.Action{Kind: script.HoldUntilReleased, Stage: smtp.StageStored, For: runner.Duration(stepBound)}, Count: heldAtKill,
	})
	if err != nil {
		return nil, err
	}
	defer u.Mail.RemoveRule(rule)
	wait := overdue.Begin(overdue.NextSend)
	for len(keys) < heldAtKill {
		hold, err := u.Mail.AwaitHold(ctx, func(h script.Hold) bool { return h.Rule == rule && !slices.Contains(keys, h.Key) })
		if err != nil {
			return nil, wait.Ended(ctx, fmt.Errorf("%d of %d sessions of %s were held: %w", len(keys), heldAtKill, p.Name(), err))
		}
		defer u.Mail.Release(hold.ID)
		keys = append(keys, hold.Key)
	}
	if err := p.Kill(ctx); err != nil {
		return nil, err
	}
	states, err := u.Parts.Tables.States(ctx)
	keys = slices.DeleteFunc(keys, func(key string) bool { return states[key] != "sending" })
	if err == nil && len(keys) == 0 {
		err = fmt.Errorf("%s had given its held emails up before it was killed", p.Name())
	}
	return keys, err
}

// replayed asks today's mail service to replay the email that died under the old one.
func (u upgrading) replayed() faults.Outage {
	return faults.Outage{
		Title: faultOldDeadLetter, Target: "dead-letter queue",
		Inject: func(ctx context.Context) (faults.Witness, error) {
			b := u.Plan.DuringFaults[0]
			o := evidence.Op{Name: "replay", Booking: b.ID, Key: u.Target.Key(b.ID, 1), Recipient: b.Recipient}
			replayed := 0
			err := u.Customer().Operate(ctx, o, func(ctx context.Context, o *evidence.Op) {
				report, err := u.Parts.Admin.ReplayOne(ctx, "notifyd-1", o.Key, runner.ReplayAttempts)
				o.Outcome, replayed = runner.OutcomeOf(err), replayed+report.Replayed
			})
			text := fmt.Sprintf("%d email that died under release %s was replayed", replayed, u.Variant.Release)
			return faults.Witness{Text: text, Count: replayed, Keys: []string{o.Key}}, err
		},
	}
}

// stepBound limits each wait of a step. After it, the step has no witness and the run is invalid.
const stepBound = time.Minute
