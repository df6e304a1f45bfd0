package faults

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"mailproof/fakes/ledger"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
)

// The faults of the files thresholds*.go outlast a timer or fill a capacity of the sending side. Each has a length of its own,
// [Kind.Lasts], and a witness only if the mail server saw the threshold crossed.

// The names of these faults.
const (
	PrimaryStalls        = "primary-stalls"
	PrimaryBusy          = "primary-busy"
	PrimaryThrottles     = "primary-throttles"
	ConnectionsScarce    = "connections-scarce"
	RateReached          = "rate-reached"
	QuotaReached         = "quota-reached"
	InstanceRefused      = "one-instance-refused"
	DomainSilent         = "one-domain-silent"
	InstanceDenied       = "one-instance-denied"
	InstanceCutOff       = "one-instance-cut-off"
	PrimaryLoginsFail    = "primary-logins-fail"
	RecipientThrottled   = "one-recipient-throttled"
	BothProvidersStall   = "both-providers-stall"
	BackupRejectsLogin   = "backup-rejects-login"
	AccountFailsLate     = "account-fails-late"
	SMSSenderFails       = "sms-sender-fails"
	QuotaRenews          = "quota-renews"
	BacklogOutlastsStart = "backlog-outlasts-start"
	ThrottlesAtRandom    = "throttles-at-random"
)

const (
	// backupAfter lies so far above an urgent email's 5 s that a check can tell the two apart.
	backupAfter = 8 * time.Second
	// busyReply is less than the second after which a sender begins further attempts.
	busyReply = 800 * time.Millisecond
	// busyBurst is several times what a busy primary accepts until backupAfter. Most of it waits in the queue, and so
	// is old when it enters the lane.
	busyBurst = 70

	// connectionsPerSender is fewer than a sender has lanes.
	connectionsPerSender = 2

	statedRate  = 25 // emails a second
	statedQuota = 100
	rateBurst   = 2 * statedRate

	// domainBurst is several times what a lane has prefetched under smallPrefetch.
	domainBurst  = 50
	silentDomain = "silent.test"
)

var (
	fewWorkers = map[string]string{
		"NOTIFYD_BACKUP_AFTER": backupAfter.String(), "NOTIFYD_TICKET_CONSUMERS": "2", "NOTIFYD_URGENT_CONSUMERS": "1", "NOTIFYD_TICKET_PREFETCH": "4",
		"MONOLITHD_BACKUP_AFTER": backupAfter.String(), "MONOLITHD_WORKERS": "2", "MONOLITHD_SLOW_SENDS": "4",
	}
	lowRate       = map[string]string{"NOTIFYD_PROVIDER_RATE": strconv.Itoa(statedRate), "MONOLITHD_PROVIDER_RATE": strconv.Itoa(statedRate)}
	lowQuota      = map[string]string{"NOTIFYD_PROVIDER_DAILY_QUOTA": strconv.Itoa(statedQuota)}
	smallPrefetch = map[string]string{"NOTIFYD_TICKET_CONSUMERS": "8", "NOTIFYD_TICKET_PREFETCH": "2", "MONOLITHD_WORKERS": "8", "MONOLITHD_SLOW_SENDS": "8"}
	// shortStart is less than a process needs to join its consumer group.
	shortStart = map[string]string{"backlog.total-timeout": "100ms"}
)

// rateExceeded is Amazon SES's throttle.
func rateExceeded() script.Builder {
	return script.On(smtp.StageDot, script.Reply).Code(454).Text("Throttling failure: Maximum sending rate exceeded.")
}

// phase is a part of a fault, in which a server follows these rules.
type phase struct {
	lasts time.Duration
	rules []script.Rule
}

// inPhases applies one set of rules after the other. Its witness is what see returns afterwards.
func inPhases(server MailServer, see func() Witness, phases ...phase) Outage {
	all := &MailRules{Server: server}
	for _, ph := range phases {
		all.Rules = append(all.Rules, ph.rules...)
	}
	return Outage{Target: all.Target(), Cleanup: all.Remove, Inject: func(ctx context.Context) (Witness, error) {
		for _, ph := range phases {
			rules := &MailRules{Server: server, Rules: ph.rules}
			if err := rules.Inject(ctx); err != nil {
				return Witness{}, err
			}
			if err := errors.Join(For(ph.lasts)(ctx), rules.Remove(ctx)); err != nil {
				return Witness{}, err
			}
		}
		return see(), nil
	}}
}

// hitBy counts the attempts to which a server has applied a rule.
func hitBy(server MailServer, rule script.Rule) (n int) {
	for _, a := range server.Ledger() {
		if slices.Contains(a.Rules, rule.ID) {
			n++
		}
	}
	return n
}

// closedSessions returns those of an SMTP server that have ended since a time.
func closedSessions(server MailServer, since int64) []ledger.Session {
	all := server.(*smtp.Server).Sessions()
	return slices.DeleteFunc(all, func(s ledger.Session) bool { return s.To < since })
}

// sessionsHitBy counts the closed sessions to which an SMTP server has applied a rule outside of any email.
func sessionsHitBy(server MailServer, rule script.Rule) (n int) {
	for _, s := range closedSessions(server, 0) {
		if slices.Contains(s.Rules, rule.ID) {
			n++
		}
	}
	return n
}

// storedSince returns the emails that a mail server has stored from a time on.
func storedSince(server MailServer, from int64) (stored []ledger.Attempt) {
	for _, a := range server.Ledger() {
		if a.Stored && a.DotAt >= from {
			stored = append(stored, a)
		}
	}
	return stored
}

// primaryBusy has a witness if the primary was too slow for its burst.
func primaryBusy(s Site, p Params) Outage {
	o := ruled(script.On(smtp.StageStored, script.Delay).For(busyReply))(s, p)
	slow := beside(o.Inject, func(ctx context.Context) { s.Users.Book(ctx, p.ID, busyBurst, "customers.test") })
	o.Inject = func(ctx context.Context) (Witness, error) {
		from := evidence.Now()
		if _, err := slow(ctx); err != nil {
			return Witness{}, err
		}
		inTime := len(storedSince(s.Mail, from)) - len(storedSince(s.Mail, from+int64(backupAfter)))
		if inTime >= busyBurst {
			return Witness{}, nil
		}
		return counted(inTime, fmt.Sprintf("emails were accepted in %s, in which more than %d waited", backupAfter, busyBurst)), nil
	}
	return o
}

// connectionsScarce closes no connection, so it must begin with the run.
func connectionsScarce(s Site, p Params) Outage {
	p.Connections = connectionsPerSender * s.Senders
	return connectionsLimited(s, p)
}

// rateReached has a witness if the mail server got at least half of the stated rate.
func rateReached(s Site, p Params) Outage {
	return Outage{Target: "customers", Inject: func(ctx context.Context) (Witness, error) {
		from := evidence.Now()
		s.Users.Book(ctx, p.ID, rateBurst, "customers.test")
		err := For(p.Lasts - time.Duration(evidence.Now()-from))(ctx)
		stored := len(storedSince(s.Mail, from))
		if float64(stored) < statedRate*p.Lasts.Seconds()/2 {
			return Witness{}, err
		}
		return counted(stored, fmt.Sprintf("emails were accepted in the %s after a burst of %d", p.Lasts, rateBurst)), err
	}}
}

// quotaReached ends when the mail server has stored more than the quota.
func quotaReached(s Site, p Params) Outage {
	return Outage{Target: "customers", Inject: func(ctx context.Context) (Witness, error) {
		beyond := func() int { return max(0, len(storedSince(s.Mail, 0))-statedQuota) }
		within(ctx, p.Lasts, func() bool { return beyond() > 0 })
		return counted(beyond(), fmt.Sprintf("emails were accepted beyond the quota of %d", statedQuota)), ctx.Err()
	}}
}

func domainSilent(s Site, p Params) Outage {
	o := ruled(script.On(smtp.StageRcpt, script.Hang).To("*@"+silentDomain))(s, p)
	o.Inject = beside(o.Inject, func(ctx context.Context) { s.Users.Book(ctx, p.ID, domainBurst, silentDomain) })
	return o
}
