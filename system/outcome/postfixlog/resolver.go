package postfixlog

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
	"uuid"

	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/outcome/bounce"
	"mailproof/system/platform/amqp"
	"mailproof/system/platform/retry"
)

// occasion is why a round is made. A periodic one may leave work to the next.
type occasion int

const (
	periodic occasion = iota
	beforeSlide
	atEnd
)

const (
	// runningFor is how long a running attempt is left to its worker.
	runningFor = delivery.DotWindow
	// maxProofDelay is the longest wait between two tries to prove an email absent.
	maxProofDelay = 10 * time.Second
	// maxStall is how long a locked row or the broker may delay a periodic round, which other emails' retries do not wait for.
	maxStall = 3 * time.Second
	// noClaim is the token of no worker.
	noClaim = 0
)

// resolver changes the rows of the emails that its window decides.
type resolver struct {
	Config
	window   *window
	signer   *bounce.Service
	database database
	// heartbeat is nil unless the services may rely on this reader.
	heartbeat *heartbeat
	// isCaughtUp: the window ends with the log's last lines.
	isCaughtUp bool

	// now is the reader's clock, except in tests.
	now func() time.Time

	sightings map[attempt]sighting // nil before the first round
	cases     map[attempt]*unresolved
	wakeUps   []amqp.Message // of this round
	failures  int            // of periodic rounds, in a row

	accepted, absent int
}

// attempt is the last claim of an email.
type attempt struct {
	id    uuid.UUID
	token int64
}

// unresolved is an email that an attempt may have delivered.
type unresolved struct {
	email
	decided   bool   // in a dry run, its row stays as it is
	doubt     string // the last one that was printed
	tries     int
	nextProof time.Time
}

func (u *unresolved) staysUnknown() bool {
	return u.status == delivery.Unknown && !u.givenUp && !u.decided
}

// awaitsRetry is true of an email that may be sent again without any proof, after its retry delay or its lease.
func (u *unresolved) awaitsRetry() bool {
	return u.status == delivery.Failed || u.status == delivery.Sending
}

// resendDelay slows down an email whose every session breaks, as when a firewall objects to its content.
func resendDelay(attempts int) time.Duration {
	const promptAttempts = 2
	if attempts <= promptAttempts {
		return 0
	}
	return retry.Backoff{First: 10 * time.Second, Max: time.Hour}.Step(attempts - promptAttempts)
}

func newResolver(cfg Config, w *window) *resolver {
	signer := &bounce.Service{DB: cfg.DB}
	return &resolver{Config: cfg, window: w, signer: signer, now: time.Now, database: database{cfg.DB, signer.Reference, cfg.Timeout}}
}

// round decides what it can. An email that fails does not keep the others from their turn.
func (r *resolver) round(ctx context.Context, when occasion) error {
	cases, err := r.load(ctx, when)
	if err != nil {
		return err
	}
	timeout := r.Timeout
	if when == periodic {
		timeout = min(timeout, maxStall)
	}
	var transactional, marketing []*unresolved // those that a proof of absence would send again
	var waiting []*unresolved                  // for a retry
	var firstErr error
	p := &prover{window: r.window, sent: r.database, retention: r.Retention, isCaughtUp: r.isCaughtUp}
	p.lacksLastSent = r.heartbeat != nil && r.heartbeat.missing != nil
	for _, u := range cases {
		if u.decided {
			continue
		}
		t, doubt, err := p.acceptance(ctx, u.email)
		needsProof := u.staysUnknown() || (u.awaitsProof && r.Complete)
		switch {
		case err != nil:
		case t != nil:
			err = r.markSent(ctx, u, t, timeout)
		case doubt != "":
			r.printDoubt(u, doubt)
		case needsProof && u.marketing:
			marketing = append(marketing, u)
		case needsProof:
			transactional = append(transactional, u)
		}
		if u.awaitsRetry() && !u.decided {
			waiting = append(waiting, u)
		}
		firstErr = cmp.Or(firstErr, err)
	}
	if when != atEnd && !r.DryRun {
		firstErr = errors.Join(firstErr, r.holdRetries(ctx, p, waiting, timeout))
	}
	// A kill leaves many more marketing emails than tickets, which must not wait behind them.
	err = errors.Join(r.proveAbsent(ctx, p, transactional, when), r.proveAbsent(ctx, p, marketing, when))
	r.publish(ctx, timeout)
	return errors.Join(firstErr, err, r.resolveAlerts(ctx), r.beat(ctx))
}

// load reads the unresolved emails, and forgets all others.
func (r *resolver) load(ctx context.Context, when occasion) ([]*unresolved, error) {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	if err := r.signer.Load(ctx); err != nil {
		return nil, err
	}
	minAge := runningFor
	if when == atEnd { // no later round would see the attempt of a worker that was just killed
		minAge = 0
	}
	emails, err := r.database.unresolved(ctx, r.Key, minAge)
	if err != nil {
		return nil, fmt.Errorf("read the unresolved emails: %w", err)
	}
	if err := r.watchClaims(ctx, emails); err != nil {
		return nil, err
	}
	known := r.cases
	r.cases = make(map[attempt]*unresolved, len(emails))
	cases := make([]*unresolved, len(emails))
	for i, e := range emails {
		last := attempt{e.id, e.token}
		cases[i] = cmp.Or(known[last], &unresolved{nextProof: time.Now().Add(resendDelay(e.attempts))})
		if cases[i].version != e.version {
			cases[i].tries = 0 // the doubts so far were about another state of the row
		}
		cases[i].email = e
		if !r.DryRun {
			cases[i].decided = false // a failover of the database may have undone the decision
		}
		r.cases[last] = cases[i]
	}
	return cases, nil
}

func (r *resolver) markSent(ctx context.Context, u *unresolved, t *transaction, timeout time.Duration) error {
	result := "would become SENT"
	if !r.DryRun {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		out, err := r.Store.Attempts().Accepted(ctx, u.id, noClaim, u.reference)
		switch {
		case err != nil:
			return err
		case out.Applied:
			result = "is SENT"
		case out.Flagged:
			result = "becomes SENT when its attempt or its lease ends"
		default: // somebody else has moved the row
			u.decided = true
			return nil
		}
	}
	u.decided = true
	r.accepted++
	r.print(u, result, "Postfix accepted it as "+t.name.id)
	return nil
}

// proveAbsent spends about one interval in a periodic round, on the emails that have waited longest for their turn.
// The first proof does not count: it reads all emails that were sent during a lease, and the next ones reuse its result.
func (r *resolver) proveAbsent(ctx context.Context, p *prover, unknown []*unresolved, when occasion) error {
	began := time.Now()
	if when == periodic {
		slices.SortStableFunc(unknown, func(a, b *unresolved) int { return a.nextProof.Compare(b.nextProof) })
	}
	var deadline time.Time
	for i, u := range unknown {
		if i == 1 {
			deadline = time.Now().Add(interval)
		}
		isOverTime := i > 1 && time.Now().After(deadline)
		canWait := u.nextProof.After(began) || isOverTime
		if when == periodic && canWait {
			break
		}
		// A doubt that lasts is looked into less and less often.
		u.nextProof = began.Add(min(time.Duration(u.tries)*interval/4, maxProofDelay))
		u.tries++
		doubt, err := r.doubt(ctx, p, u.email)
		if err == nil && doubt == "" {
			doubt, err = r.sendAgain(ctx, u)
		}
		if err != nil {
			return fmt.Errorf("email %s: %w", u.key, err)
		}
		if u.status == delivery.Unknown { // the retry of any other email needs no operator
			r.printDoubt(u, doubt)
		}
	}
	return nil
}

func (r *resolver) doubt(ctx context.Context, p *prover, e email) (string, error) {
	if !r.Complete {
		return "the log does not show that Postfix accepted it, and without --complete that proves nothing", nil
	}
	doubt, err := p.doubt(ctx, e)
	if doubt != "" || err != nil {
		return doubt, err
	}
	// During an upgrade, a process of an earlier release may have given a new row another Message-ID.
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	row, err := r.Store.Get(ctx, e.id)
	if len(row.Rendered) > 0 && !bytes.Contains(row.Rendered, []byte("\r\nMessage-ID: <"+e.reference+"@")) {
		return doubtUnsigned, nil
	}
	return "", err
}

// sendAgain returns a reason if the row stays UNKNOWN although its email is absent.
func (r *resolver) sendAgain(ctx context.Context, u *unresolved) (reason string, err error) {
	out, err := r.provenAbsent(ctx, u.email)
	if err != nil {
		return "", err
	}
	isStillUnknown := u.status == delivery.Unknown && out.Row.Status == delivery.Unknown && out.Row.Token == u.token
	if !out.Applied && isStillUnknown {
		return "Postfix never accepted it, but an operator has sent it again or discarded it", nil
	}
	u.decided = true
	if !out.Applied { // somebody else has moved the row
		return "", nil
	}
	r.absent++
	result := string(out.Row.Status)
	if out.Row.Status.Waiting() {
		result = "sent again"
	}
	if r.DryRun {
		r.print(u, "would be "+result, "Postfix never accepted it")
		return "", nil
	}
	if out.Row.Status.Waiting() {
		r.wakeUps = append(r.wakeUps, wakeup.Message(out.Row))
	}
	r.print(u, "is "+result, "Postfix never accepted it")
	return "", nil
}

// provenAbsent rolls the transition back in a dry run, which so meets the same guards as a real one.
func (r *resolver) provenAbsent(ctx context.Context, e email) (delivery.Outcome, error) {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	if !r.DryRun {
		return recordAbsence(ctx, r.Store, e)
	}
	tx, err := r.DB.Begin(ctx)
	if err != nil {
		return delivery.Outcome{}, err
	}
	out, err := recordAbsence(ctx, r.Store.On(tx), e)
	return out, errors.Join(err, tx.Rollback(ctx))
}

func recordAbsence(ctx context.Context, store *delivery.Store, e email) (delivery.Outcome, error) {
	if e.status == delivery.Unknown {
		return store.Outcomes().ProvenAbsent(ctx, e.id, e.token)
	}
	return store.Outcomes().AbsentBeforeRetry(ctx, e.id, e.status, e.version)
}

func (r *resolver) publish(ctx context.Context, timeout time.Duration) {
	if len(r.wakeUps) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err := r.Messages.Publish(ctx, r.wakeUps...); err != nil {
		r.Log.Warn("wake-up messages not published, the sweeper will recover the emails", "count", len(r.wakeUps), "error", err)
	}
	r.wakeUps = nil
}

// resolveAlerts runs in each round, because a worker may raise an email's alert just after the email was decided.
func (r *resolver) resolveAlerts(ctx context.Context) error {
	if r.DryRun {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	_, err := r.Store.Outcomes().ResolveUnknown(ctx, string(alerts.MailUnknown))
	return err
}

func (r *resolver) print(u *unresolved, result, reason string) {
	_, _ = fmt.Fprintf(r.Out, "%s %s: %s\n", u.key, result, reason) // a full disk must not stop the decisions
}

func (r *resolver) printDoubt(u *unresolved, doubt string) {
	r.printOnce(u, "stays "+string(u.status), doubt)
}

// printOnce prints a reason unless it is empty, or is the email's last one.
func (r *resolver) printOnce(u *unresolved, result, reason string) {
	if reason != "" && reason != u.doubt {
		u.doubt = reason
		r.print(u, result, reason)
	}
}

func (r *resolver) printTotals() error {
	unknown := 0
	for _, u := range r.cases {
		if u.staysUnknown() {
			unknown++
		}
	}
	note := ""
	if r.DryRun {
		note = " (dry run: nothing was changed)"
	}
	_, err := fmt.Fprintf(r.Out, "%d lines of Postfix read: %d accepted, %d never accepted, %d still UNKNOWN%s\n",
		r.window.recognized, r.accepted, r.absent, unknown, note)
	if r.Key != "" && r.accepted+r.absent+len(r.cases) == 0 {
		return fmt.Errorf("no email with the key %q has an unknown outcome: \"unknown list\" shows the keys", r.Key)
	}
	return err
}
