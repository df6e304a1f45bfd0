package faults

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"mailproof/fakes/ledger"
	"mailproof/fakes/providers"
	"mailproof/fakes/resendapi"
	"mailproof/fakes/script"
	"mailproof/harness/evidence"
)

// The faults of this file change what the senders know about an account: its pauses, its quota and its rate.

const (
	accountPause  = 7 * time.Second
	pauseProbeGap = 2 * time.Second
	// pauseKnownAfter is when a report has reached every sender. Each reads the shared state once a second.
	pauseKnownAfter = 2 * time.Second
	// pausedBurst is several times the probes of a pause.
	pausedBurst = 20
	// failuresToPause is how many SMS must fail in a row for a pause.
	failuresToPause = 5

	shortDay = 4 * time.Second
	// renewedQuota is about twice what the customers and the marketing of a schedule send in a shortDay.
	renewedQuota = 150
	// marketingShare leaves a fifth of it to tickets, as the services do by default.
	marketingShare = renewedQuota * 4 / 5

	fullThrottle = 5 * time.Second
	// throttleBreak is over twice the longest wait before a higher rate is tried, under shortLearning.
	throttleBreak = 7 * time.Second
)

var (
	shortAccountPause = map[string]string{"budget.account-pause": accountPause.String(), "budget.account-probe-gap": pauseProbeGap.String()}
	shortSMSPause     = map[string]string{"budget.sms-probe-gap": pauseProbeGap.String(), "budget.active-for": "1s"}
	lowDay            = map[string]string{"budget.day": shortDay.String()}
	quotaOfShortDay   = map[string]string{"NOTIFYD_PROVIDER_DAILY_QUOTA": strconv.Itoa(renewedQuota)}
	// shortLearning lowers the bounds of the rate controller, so that a fullThrottle and the break after it exceed them.
	shortLearning = map[string]string{
		"budget.max-probe-gap": "1s", "budget.longest-window": "3s", "budget.max-patience": "3s", "budget.useless-for": "2s",
		"budget.fastest": "18", "budget.incident-gap": "2s",
	}
)

// waitInPause lets messages wait in a pause that has just begun, and returns the time in which it must be kept.
func waitInPause(ctx context.Context, book func()) (evidence.Pause, error) {
	began := evidence.Now()
	pause := evidence.Pause{From: began + int64(pauseKnownAfter), To: began + int64(accountPause-time.Second), ProbeGap: pauseProbeGap}
	if err := For(pauseKnownAfter)(ctx); err != nil {
		return evidence.Pause{}, err
	}
	book()
	return pause, For(time.Duration(pause.To - evidence.Now()))(ctx)
}

// accountFailsLate fails one email of a customer of its own. The report asks for that email again.
func accountFailsLate(s Site, p Params) Outage {
	address := p.ID + "@unpaid.test"
	rule := lifecycle(resendapi.Fail, lateBy/2).Error("reached_daily_quota").To(address).Times(1).ID(p.ID).Rule()
	rules := &MailRules{Server: s.Mail, Rules: []script.Rule{rule}, target: "mail API"}
	return Outage{Target: rules.target, Cleanup: rules.Remove, Inject: func(ctx context.Context) (Witness, error) {
		began := evidence.Now()
		if err := rules.Inject(ctx); err != nil {
			return Witness{}, err
		}
		booked := s.Users.BookAs(ctx, p.ID, address)
		reported := func() bool { return s.Webhooks.hasAccepted("email.failed", booked.Key) }
		within(ctx, p.Wait, reported)
		isReported := reported()
		if booked.Key != "" {
			s.Record(requestForCopy(booked, isReported))
		}
		if !isReported {
			return Witness{}, ctx.Err()
		}
		pause, err := waitInPause(ctx, func() { s.Users.Book(ctx, p.ID+"-paused", pausedBurst, "customers.test") })
		w := Witness{Text: "the report of a failed email was accepted", Count: 1, Pause: pause}
		return w, errors.Join(err, For(p.Lasts-time.Duration(evidence.Now()-began))(ctx))
	}}
}

// requestForCopy is the operation by which the checks expect a failed email once more.
func requestForCopy(booked evidence.Op, isReported bool) evidence.Record {
	op := evidence.Op{
		Name: evidence.OpNotify, Key: booked.Key + ":resend:1", Recipient: booked.Recipient, Email: booked.Email,
		Terms: evidence.Terms{Way: evidence.ByCommand}, Intended: booked.Return, Call: booked.Return, Return: evidence.Now(), Outcome: evidence.OpUnknown,
	}
	if isReported {
		op.Outcome = evidence.OpOK
	}
	return evidence.Record{T: op.Return, Kind: evidence.KindOp, Op: &op}
}

// smsSenderFails also fails the probes, so the pause lasts as long as the fault.
func smsSenderFails(s Site, p Params) Outage {
	rule := lifecycle(providers.Fail, lateBy/2).Error("30002").ID(p.ID).Rule()
	rules := &MailRules{Server: s.Mail, Rules: []script.Rule{rule}}
	reported := func() (n int) {
		for _, c := range s.Mail.(*providers.Server).Callbacks() {
			if c.Status == "failed" && c.Code/100 == 2 {
				n++
			}
		}
		return n
	}
	return Outage{Cleanup: rules.Remove, Inject: func(ctx context.Context) (Witness, error) {
		before := reported()
		if err := rules.Inject(ctx); err != nil {
			return Witness{}, err
		}
		s.Users.BookByPhone(ctx, p.ID, 2*failuresToPause)
		mustPause := func() bool { return reported()-before > failuresToPause }
		within(ctx, p.Wait, mustPause)
		if !mustPause() {
			return Witness{}, errors.Join(ctx.Err(), rules.Remove(ctx))
		}
		pause, err := waitInPause(ctx, func() { s.Users.BookByPhone(ctx, p.ID+"-paused", pausedBurst) })
		w := counted(reported()-before, "reports of failed SMS were accepted")
		w.Pause = pause
		return w, errors.Join(err, rules.Remove(ctx))
	}}
}

// quotaRenews has a witness if a day had more emails than marketing may use.
func quotaRenews(s Site, p Params) Outage {
	return Outage{Target: "customers", Inject: func(ctx context.Context) (Witness, error) {
		from := evidence.Now()
		s.Users.Book(ctx, p.ID, renewedQuota, "customers.test")
		err := For(p.Lasts - time.Duration(evidence.Now()-from))(ctx)
		stored := storedSince(s.Mail, 0)
		slices.SortFunc(stored, func(a, b ledger.Attempt) int { return cmp.Compare(a.DotAt, b.DotAt) })
		beyond := 0
		for i := marketingShare; i < len(stored); i++ {
			if stored[i].DotAt-stored[i-marketingShare].DotAt < int64(shortDay) {
				beyond++
			}
		}
		return counted(beyond, fmt.Sprintf("emails were accepted beyond the %d that marketing may use in a day", marketingShare)), err
	}}
}

// throttlesAtRandom first makes the sender learn a rate limit, which it drops in the break. It then throttles whatever
// the rate is, so that no lower limit helps.
func throttlesAtRandom(s Site, p Params) Outage {
	some := rateExceeded().Chance(0.4).ID(p.ID + ".some").Rule()
	all := rateExceeded().ID(p.ID + ".all").Rule()
	see := func() Witness {
		return counted(hitBy(s.Mail, all), fmt.Sprintf("attempts were throttled in a row, and later %d among accepted ones", hitBy(s.Mail, some)))
	}
	return inPhases(s.Mail, see, phase{fullThrottle, []script.Rule{all}}, phase{lasts: throttleBreak}, phase{p.Lasts - fullThrottle - throttleBreak, []script.Rule{some}})
}
