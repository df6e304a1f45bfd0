package faults

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
)

// The faults of this file break the backup provider, or break the primary only in part.

const (
	// throttlesToBlame is how often the primary must throttle an email before the sender takes the email for the cause,
	// and throttlesToGiveUp how often the backup must do so before the sender stops waiting for it.
	throttlesToBlame, throttlesToGiveUp = 5, 7

	throttledDomain = "throttled.test"

	// Attempts begin to hang at the primary for shortStall, and its replies are then lost for as long.
	shortStall = 1500 * time.Millisecond
	// stallBurst gives each sender enough emails for both.
	stallBurst = 14

	// overload is more customers a second than the old connections of a busy primary can serve. One burst would leave
	// at once, because the first failed logins trip the breaker.
	overload        = 20
	overloadSeconds = 7

	rejectedProbeGap = 4 * time.Second
)

var (
	shortProbeIntervals = map[string]string{"failover.probe-interval": "1s", "failover.rejected-probe-interval": rejectedProbeGap.String()}
	shortLoginWait      = map[string]string{"scheduler.failed-login-wait": "2s"}
)

// bookInWaves lets n customers book again and again, with a gap between the beginnings of two waves.
func bookInWaves(s Site, id string, waves, n int, gap time.Duration) func(context.Context) {
	return func(ctx context.Context) {
		var booking sync.WaitGroup
		defer booking.Wait()
		for i := range waves {
			booking.Go(func() { s.Users.Book(ctx, fmt.Sprintf("%s-%d", id, i), n, "customers.test") })
			sleep.For(ctx, gap)
		}
	}
}

// withRulesAt applies rules at a second server for as long as an outage lasts.
func withRulesAt(server MailServer, o Outage, rules ...script.Rule) Outage {
	second := &MailRules{Server: server, Rules: rules}
	inject := o.Inject
	cleanup := o.Cleanup
	o.Inject = func(ctx context.Context) (Witness, error) {
		if err := second.Inject(ctx); err != nil {
			return Witness{}, err
		}
		w, err := inject(ctx)
		return w, errors.Join(err, second.Remove(ctx))
	}
	o.Cleanup = func(ctx context.Context) error { return errors.Join(second.Remove(ctx), cleanup(ctx)) }
	return o
}

// primaryLoginsFail has a witness if the primary went on accepting emails, so that it did not count as stalled.
func primaryLoginsFail(s Site, p Params) Outage {
	refused := script.On(smtp.StageAuth, script.Reply).Code(454).Text("Temporary authentication failure").ID(p.ID + ".auth").Rule()
	slow := script.On(smtp.StageStored, script.Delay).For(busyReply).ID(p.ID + ".reply").Rule()
	see := func() Witness {
		accepted := hitBy(s.Mail, slow)
		if accepted == 0 {
			return Witness{}
		}
		return counted(sessionsHitBy(s.Mail, refused), fmt.Sprintf("logins failed, while old connections took %d emails", accepted))
	}
	o := inPhases(s.Mail, see, phase{p.Lasts, []script.Rule{refused, slow}})
	o.Inject = beside(o.Inject, bookInWaves(s, p.ID, overloadSeconds, overload, time.Second))
	return o
}

func recipientThrottled(s Site, p Params) Outage {
	address := p.ID + "@" + throttledDomain
	rule := rateExceeded().To(address).ID(p.ID).Rule()
	see := func() Witness {
		atPrimary := hitBy(s.Mail, rule)
		atBackup := hitBy(s.Backup, rule)
		if atPrimary <= throttlesToBlame || atBackup < throttlesToGiveUp {
			return Witness{}
		}
		return counted(atPrimary, fmt.Sprintf("attempts of one email were throttled by the primary, and %d by the backup", atBackup))
	}
	o := withRulesAt(s.Backup, inPhases(s.Mail, see, phase{p.Lasts, []script.Rule{rule}}), rule)
	o.Inject = beside(o.Inject, func(ctx context.Context) { s.Users.BookAs(ctx, p.ID, address) })
	return o
}

// bothProvidersStall repairs the primary while attempts still hang there. Only a probe can find that out, and the sender
// hesitates, because the probe may hang too.
func bothProvidersStall(s Site, p Params) Outage {
	stalled := script.On(smtp.StageRcpt, script.Hang).ID(p.ID + ".rcpt").Rule()
	lost := script.On(smtp.StageStored, script.Drop).ID(p.ID + ".reply").Rule()
	see := func() Witness {
		hung := hitBy(s.Mail, stalled)
		if hung == 0 {
			return Witness{}
		}
		return counted(hitBy(s.Mail, lost), fmt.Sprintf("replies were lost, while %d attempts hung and the backup was silent", hung))
	}
	o := inPhases(s.Mail, see, phase{shortStall, []script.Rule{stalled}}, phase{shortStall, []script.Rule{lost}}, phase{lasts: p.Lasts - 2*shortStall})
	o.Inject = beside(o.Inject, bookInWaves(s, p.ID, 2, stallBurst, shortStall))
	reset := script.On(smtp.StageMail, script.Reset).ID(p.ID + ".mail").Rule()
	silent := script.On(smtp.StageConnect, script.Hang).ID(p.ID + ".connect").Rule()
	return withRulesAt(s.Backup, o, reset, silent)
}

func backupRejectsLogin(s Site, p Params) Outage {
	rule := script.On(smtp.StageMail, script.Reply).Code(550).Text("This account is blocked").ID(p.ID).Rule()
	see := func() Witness {
		w := counted(hitBy(s.Backup, rule), "probes were rejected")
		end := evidence.Now()
		w.Pause = evidence.Pause{From: end - int64(p.Lasts), To: end, ProbeGap: rejectedProbeGap}
		return w
	}
	o := inPhases(s.Backup, see, phase{p.Lasts, []script.Rule{rule}})
	o.Target = string(evidence.BackupProvider)
	return o
}
