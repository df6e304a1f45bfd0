package scenarios

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"mailproof/harness/faults"
	"mailproof/harness/infra"
)

// waitingEvents is how many confirmations the old bookingd leave for today's notifyd to read, at least.
const waitingEvents = 10

// allReplaced upgrades from a release that cannot run beside today's: every process ends before the tables are
// migrated. The old release leaves emails in every state, messages in RabbitMQ and events in Kafka.
func (u upgrading) allReplaced() faults.Outage {
	processes := []string{"notifyd-1", "notifyd-2", "bookingd-1", "bookingd-2"}
	startAll := func(ctx context.Context) (err error) {
		for _, name := range processes {
			if p := u.Process(name); !p.Running() {
				err = errors.Join(err, p.Restart(ctx))
			}
		}
		return err
	}
	var counts string
	return faults.Outage{
		Title: faultAllReplaced, Target: "all processes", Processes: processes, Cleanup: startAll,
		Prepare: func(ctx context.Context) (err error) {
			counts, err = u.awaitEveryState(ctx)
			return err
		},
		Inject: func(ctx context.Context) (faults.Witness, error) {
			w, err := u.stopAll(ctx)
			if err != nil {
				return w, err
			}
			w.Text = fmt.Sprintf("release %s had these emails: %s; %s", u.Variant.Release, counts, w.Text)
			err = u.Parts.Services.Migrate(ctx)
			for _, name := range processes {
				err = errors.Join(err, u.Parts.Services.Upgrade(name))
			}
			if err != nil {
				return w, err
			}
			return w, startAll(ctx)
		},
	}
}

// stopAll ends the mail services first, so that events pile up. It kills the second one, so that the messages of its
// attempts return to their queue.
func (u upgrading) stopAll(ctx context.Context) (faults.Witness, error) {
	if err := u.terminate(ctx, "notifyd-1"); err != nil {
		return faults.Witness{}, err
	}
	keys, err := u.killWhileHeld(ctx, u.Process("notifyd-2"))
	if err != nil {
		return faults.Witness{}, err
	}
	messages, events, err := u.awaitBacklog(ctx)
	if err != nil {
		return faults.Witness{}, err
	}
	text := fmt.Sprintf("notifyd-2 got SIGKILL and the others SIGTERM, which left at least %d emails SENDING, %d messages in RabbitMQ "+
		"and %d events unread", len(keys), messages, events)
	return faults.Witness{Text: text, Count: len(keys), Keys: keys}, errors.Join(u.terminate(ctx, "bookingd-1"), u.terminate(ctx, "bookingd-2"))
}

func (u upgrading) terminate(ctx context.Context, process string) error {
	ctx, cancel := context.WithTimeout(ctx, stepBound)
	defer cancel()
	p := stoppableProcess(u.Env, process)
	if err := p.Terminate(ctx); err != nil {
		return err
	}
	_, err := p.AwaitEnd(ctx)
	return err
}

// awaitBacklog waits until RabbitMQ has messages, and until enough confirmed bookings have no row.
func (u upgrading) awaitBacklog(ctx context.Context) (messages, events int, err error) {
	ctx, cancel := context.WithTimeout(ctx, stepBound)
	defer cancel()
	depths := u.Parts.Queues.Depths()
	err = infra.Until(ctx, recoveryPoll, func() (_ bool, err error) {
		messages, err = depths.Tickets()
		if err != nil {
			return false, err
		}
		events, err = u.ticketsWithoutRow(ctx)
		if err != nil {
			return false, err
		}
		if messages == 0 || events < waitingEvents {
			return false, fmt.Errorf("a message and %d events must wait, and %d and %d do", waitingEvents, messages, events)
		}
		return true, nil
	})
	return messages, events, errors.Join(err, depths.Close())
}

func (u upgrading) ticketsWithoutRow(ctx context.Context) (n int, err error) {
	pending, err := u.Target.Pending(ctx)
	if err != nil {
		return 0, err
	}
	states, err := u.Parts.Tables.States(ctx)
	for key := range pending {
		if strings.HasPrefix(key, "ticket:") && states[key] == "" {
			n++
		}
	}
	return n, err
}
