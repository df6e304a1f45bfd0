package scenarios

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"mailproof/fakes/script"
	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/infra"
	"mailproof/harness/infra/kafka"
	"mailproof/harness/infra/setup"
	"mailproof/harness/overdue"
	"mailproof/harness/runner"
	"mailproof/harness/targets"
)

const recoveryName, faultDataLost, groupSize = "recovery", "data-lost", 3

// The stages of each variant of [recovery].
const beforeBackup, afterBackup, beforeLoss, afterLoss, afterRecovery = 1, 2, 3, 4, 5

// customerGroups has the stages at which customers confirm, the mail server begins to accept their
// tickets, and they cancel; 0 means never. A booking's id is its group's name, a dot and a number.
var customerGroups = map[string]struct{ confirms, accepted, cancels int }{
	"old-sent":           {beforeBackup, afterBackup, 0},
	"old-waiting":        {beforeBackup, afterLoss, 0},
	"old-cancelled":      {beforeBackup, afterLoss, afterBackup},
	"old-cancelled-last": {beforeBackup, afterLoss, beforeLoss},
	"new-sent":           {afterBackup, afterBackup, 0},
	"new-waiting":        {afterBackup, afterLoss, 0},
	"new-cancelled":      {afterBackup, afterLoss, afterBackup},
	"last":               {beforeLoss, afterLoss, 0},
	"recovered":          {afterRecovery, afterLoss, 0},
}

// procedures are those under "Backup and restore" in docs/system/deployment.md.
var procedures = map[string]struct {
	run       func(*recovering) (lost int) // loses rows, messages or unread events, and follows the page
	extraCopy []string                     // the groups that the page allows one copy more
}{
	"notifyd-lose-none":     {(*recovering).loseNone, []string{"old-sent", "new-sent"}},
	"notifyd-duplicate-few": {(*recovering).duplicateFew, []string{"old-sent"}},
	"bookingd":              {run: (*recovering).restoreBookings},
	"rabbitmq":              {run: (*recovering).recreateVhost},
	"kafka":                 {(*recovering).recreateTopics, []string{"old-cancelled-last"}},
}

// recovery leaves out the general checks that rely on Postgres keeping its commits.
func recovery() runner.Scenario {
	s := runner.Scenario{
		Name:           recoveryName,
		Title:          "a database is restored from a dump, or a broker loses its data, and an operator follows the manual",
		Setup:          recoverySetup,
		Expect:         45 * time.Second,
		NeedsProcesses: "it needs the pg_dump of the server's version",
	}
	for _, name := range slices.Sorted(maps.Keys(procedures)) {
		s.Variants = append(s.Variants, runner.Variant{Policy: runner.AtLeastOnce().Policy, Procedure: name})
	}
	return s
}

func recoverySetup(runner.Variant, uint64) runner.Setup {
	s := runner.Setup{
		Checks:     []string{"recovery-as-promised", "reported-status-is-true", "quiesced", "no-unrequested-email", "content-and-recipient", "no-crash"},
		System:     runner.FastSystem(),
		Load:       runner.Load{Baseline: 5, PerSecond: 25},
		Minimums:   evidence.Minimums{Confirmed: 5, Faults: 1},
		FaultNames: []string{faultDataLost},
		Faults: func(env *runner.Env) []faults.Fault {
			r := &recovering{
				Env:         env,
				postgresBin: setup.Locate().PostgresBin, extraCopy: procedures[env.Variant.Procedure].extraCopy,
			}
			return faults.Sequence(evidence.Now, nil, faults.Outage{Title: faultDataLost, Target: env.Variant.Procedure, Inject: r.run})
		},
	}
	// No ticket may use up its attempts while it waits, or be duplicated by a timeout.
	s.System.MaxAttempts, s.System.RetryDelays = 100, slices.Repeat([]time.Duration{3 * time.Second}, 99)
	s.System.SendDeadline, s.System.Lease, s.System.SweepGrace, s.System.NeedsSweeper = 15*time.Second, 20*time.Second, 5*time.Second, true
	return s
}

// recovering is one run of a procedure. Its first error cancels ctx, and so ends the later steps.
type recovering struct {
	*runner.Env
	postgresBin          string
	ctx                  context.Context
	cancel               context.CancelCauseFunc
	requests             []evidence.Op
	extraCopy, extraKeys []string // the groups of the procedure, and the keys of their emails
}

func (r *recovering) run(ctx context.Context) (faults.Witness, error) {
	r.ctx, r.cancel = context.WithCancelCause(ctx)
	for name := range customerGroups {
		reject := script.Rule{ID: name, Match: script.Match{Recipient: name + ".*"}, Action: faults.RefuseRcpt(r.Mail).Rules[0].Action}
		r.check(errorOf(r.Mail.AddRule(reject)))
	}
	campaign := runner.NewMarketing(r.Env, "offer", "old-sent.", groupSize)
	r.check(errorOf(campaign.HandOver(r.ctx, time.Time{})))
	r.play(beforeBackup)
	r.stop("notifyd-1") // so that no row of the dump is SENDING, which a cancellation would leave UNKNOWN
	for _, db := range r.Target.Databases() {
		r.postgres(db.Name, "pg_dump", "-Fc", "--file", filepath.Join(r.Dir, db.Name+".dump"))
	}
	r.check(r.Sender().Restart(r.ctx))
	r.play(afterBackup)
	r.await("the campaign is sent", func() (bool, error) { return campaign.Delivered() == groupSize, nil })
	r.check(errorOf(r.Target.Pending(r.ctx))) // the target notes which events have arrived, before their rows are lost
	lost := procedures[r.Variant.Procedure].run(r)
	r.play(afterRecovery)
	return faults.Witness{Text: fmt.Sprintf("%d rows, messages or unread events were lost", lost), Count: lost, Keys: r.extraKeys}, context.Cause(r.ctx)
}

// play makes the requests of a stage. Before the loss, it waits until a running notifyd has handled them.
func (r *recovering) play(stage int) {
	for _, name := range slices.Sorted(maps.Keys(customerGroups)) {
		g := customerGroups[name]
		if g.accepted == stage {
			r.Mail.RemoveRule(name)
		}
		for n := range groupSize {
			id := fmt.Sprint(name, ".", n+1)
			if stage == g.confirms && slices.Contains(r.extraCopy, name) {
				r.extraKeys = append(r.extraKeys, r.Target.Key(id, 1))
			}
			for i, at := range []int{g.confirms, g.cancels} {
				if at == stage {
					o := evidence.Op{Name: []string{"confirm", "cancel"}[i], Booking: id, Key: r.Target.Key(id, 1), Recipient: id + "@customers.test"}
					r.requests = append(r.requests, o)
					r.request(o)
				}
			}
		}
	}
	for _, o := range r.requests {
		if name, _, _ := strings.Cut(o.Booking, "."); stage < afterLoss && r.Sender().Running() {
			finishes := o.Name == "cancel" || customerGroups[name].accepted <= stage
			r.await("notifyd has handled "+o.Booking, func() (bool, error) {
				state, err := r.Parts.Desk.State(r.ctx, o.Key)
				return state != "" && (!finishes || !r.pending(o.Booking)), err
			})
		}
	}
}

// restore empties the database instead of replacing it, so that the reader of its log keeps its slot.
// That reader does not see a dropped table, so the rows are deleted first.
func (r *recovering) restore(db, table string) (lost int) {
	before := r.postgres(db, "psql", "-XqAtc", "DELETE FROM "+table+" RETURNING 1")
	r.postgres(db, "psql", "-XqAtc", "DROP SCHEMA public CASCADE; CREATE SCHEMA public")
	r.postgres(db, "pg_restore", filepath.Join(r.Dir, db+".dump"))
	r.play(afterLoss)
	return max(0, before-r.postgres(db, "psql", "-XqAtc", "SELECT 1 FROM "+table))
}

// restoreNotifyd follows the steps that both ways share. notifyd reads every cancellation before it can send.
func (r *recovering) restoreNotifyd(recoverBookings func()) int {
	r.stop("notifyd-1")
	r.play(beforeLoss)
	lost, inTransit := r.restore("notify", "notifications"), r.InTransit
	r.InTransit = func(ctx context.Context) (map[string]string, error) {
		moving, err := inTransit(ctx)
		delete(moving, "queue q.notify.dlq") // the messages of lost rows stay there
		return moving, err
	}
	r.check(errorOf(r.Parts.Services.Command(r.ctx, "notifyd", "campaign", "stop", "offer")))
	recoverBookings()
	r.check(errors.Join(r.Mail.Refuse(), r.Sender().Restart(r.ctx)))
	r.await("notifyd has no lag", func() (bool, error) { return r.unreadEvents() == 0, nil })
	r.check(r.Mail.Listen())
	return lost
}

func (r *recovering) loseNone() int {
	return r.restoreNotifyd(func() {
		move := []string{"offsets", "move", "--since", time.Now().Add(-10 * time.Minute).Format(time.RFC3339), "--execute"}
		r.awaitKafka("notifyd's session has ended", func() (bool, error) { return succeeded(errorOf(r.Parts.Services.Command(r.ctx, "notifyd", move...))) })
	})
}

func (r *recovering) duplicateFew() int {
	return r.restoreNotifyd(func() { r.reEmit(func(o evidence.Op) bool { return o.Name == "cancel" || r.pending(o.Booking) }) })
}

// restoreBookings rewinds the group with Kafka's admin API: the harness has no kafka-consumer-groups.sh.
func (r *recovering) restoreBookings() int {
	r.play(beforeLoss)
	r.stop("bookingd-1")
	lost := r.restore("booking", "bookings")
	rewind := faults.NewRewind(r.Brokers, r.Parts.Topics.Mail, r.Process("bookingd-1")) // it also starts bookingd
	r.check(rewind.Inject(r.ctx))
	<-rewind.Done()
	r.check(rewind.Remove(r.ctx))
	for _, o := range r.requests { // those that were not lost change nothing
		r.request(o)
	}
	return lost
}

func (r *recovering) recreateVhost() int {
	r.play(beforeLoss)
	lost, err := r.Parts.Queues.PurgeRetryQueues(r.ctx) // for an exact count: the broker's figures are seconds old
	r.check(errors.Join(err, r.Stack.RabbitMQ().DeleteVhost(r.ctx, r.Vhost)))
	r.play(afterLoss)
	r.check(r.Stack.RabbitMQ().CreateVhost(r.ctx, r.Vhost))
	return lost
}

func (r *recovering) recreateTopics() int {
	r.stop("notifyd-1")
	r.play(beforeLoss)
	lost := r.unreadEvents()
	for _, topic := range []string{r.Topic, r.Parts.Topics.Mail} {
		r.check(kafka.DeleteTopics(r.ctx, r.Brokers, topic))
		r.awaitKafka("the topic is created", func() (bool, error) { return succeeded(r.Stack.Kafka().CreateTopic(r.ctx, topic, 6)) })
	}
	r.play(afterLoss)
	r.check(r.Sender().Restart(r.ctx))
	r.reEmit(func(o evidence.Op) bool { return !strings.HasPrefix(o.Booking, "old-") }) // the others depend on --unanswered
	r.check(errorOf(r.Parts.Services.Command(r.ctx, "bookingd", "re-emit", "--unanswered", "--older-than", "0s")))
	return lost
}

func (r *recovering) reEmit(selects func(evidence.Op) bool) {
	args := []string{"re-emit"}
	for _, o := range r.requests {
		if selects(o) {
			args = append(args, o.Booking)
		}
	}
	r.check(errorOf(r.Parts.Services.Command(r.ctx, "bookingd", args...)))
}

// unreadEvents waits until bookingd has published its events, and returns notifyd's lag.
func (r *recovering) unreadEvents() int {
	r.await("the outbox is published", func() (bool, error) {
		return r.postgres("booking", "psql", "-XqAtc", "SELECT 1 FROM outbox WHERE published_at IS NULL") == 0, nil
	})
	lag, _, err := faults.GroupLag(r.ctx, r.Brokers, r.Topic)
	r.check(err)
	return int(lag)
}

func (r *recovering) pending(booking string) bool {
	status, err := r.Parts.Customer.ReportedStatus(r.ctx, booking)
	r.check(err)
	return status == "pending"
}

func (r *recovering) request(o evidence.Op) {
	r.check(r.Customer().Operate(r.ctx, o, func(ctx context.Context, o *evidence.Op) { r.Parts.Customer.Request(ctx, o, targets.Way{}) }))
}

func (r *recovering) stop(process string) {
	r.check(errors.Join(stoppableProcess(r.Env, process).Terminate(r.ctx), errorOf(stoppableProcess(r.Env, process).AwaitEnd(r.ctx))))
}

// postgres runs a program of Postgres on a database, and returns the number of lines that it prints.
func (r *recovering) postgres(db, program string, args ...string) int {
	url := r.Target.Databases()[slices.IndexFunc(r.Target.Databases(), func(d targets.Database) bool { return d.Name == db })].URL
	out, err := exec.CommandContext(r.ctx, filepath.Join(r.postgresBin, program), append(args, "--dbname", url)...).CombinedOutput()
	if errors.Is(err, exec.ErrNotFound) {
		err = fmt.Errorf("%w; even with servers in containers, this scenario needs Postgres's client programs, at least as new as the server", err)
	}
	if err != nil {
		r.cancel(fmt.Errorf("%s: %w: %s", program, err, out))
	}
	return strings.Count(string(out), "\n")
}

// await waits for the system under test.
func (r *recovering) await(what string, done func() (bool, error)) {
	wait := overdue.Begin(overdue.Progress)
	r.check(wait.Ended(r.ctx, r.poll(what, done)))
}

func (r *recovering) awaitKafka(what string, done func() (bool, error)) { r.check(r.poll(what, done)) }

func (r *recovering) poll(what string, done func() (bool, error)) error {
	ctx, cancel := context.WithTimeout(r.ctx, stepBound)
	defer cancel()
	if err := infra.Until(ctx, runner.PollEvery, done); err != nil {
		return fmt.Errorf("waiting until %s: %w", what, err)
	}
	return nil
}

func (r *recovering) check(err error) {
	if err != nil {
		r.cancel(err)
	}
}

func succeeded(err error) (bool, error) { return err == nil, err }
