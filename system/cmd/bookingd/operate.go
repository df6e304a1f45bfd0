package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/spf13/cobra"

	"mailproof/internal/duration"
	"mailproof/system/booking"
	"mailproof/system/delivery/parked"
	"mailproof/system/ops/outboxcmd"
	"mailproof/system/ops/parkedcmd"
	"mailproof/system/platform/failpoint"
)

// openForCommand reads the environment of the service and connects.
func openForCommand() (config, *pgxpool.Pool, error) {
	cfg, err := loadForCommand(nil)
	if err != nil {
		return cfg, nil, err
	}
	if err := failpoint.Check(); err != nil {
		return cfg, nil, err
	}
	pool, err := openPool(cfg)
	return cfg, pool, err
}

func outboxCommand(out io.Writer) *cobra.Command {
	return outboxcmd.New(out, func(context.Context) (*pgxpool.Pool, func(), error) {
		_, pool, err := openForCommand()
		if err != nil {
			return nil, nil, err
		}
		return pool, pool.Close, nil
	})
}

func parkedCommand(out io.Writer) *cobra.Command {
	return parkedcmd.New("bookingd", out, func(cmd *cobra.Command, do func(context.Context, parked.Operator) error) error {
		_, pool, err := openForCommand()
		if err != nil {
			return err
		}
		defer pool.Close()
		return do(cmd.Context(), booking.Mails{Pool: pool}.ParkedOperator())
	})
}

func reEmitCommand(out io.Writer) *cobra.Command {
	unanswered, age, dryRun := false, 5*time.Minute, false
	cmd := &cobra.Command{
		Use:   "re-emit [BOOKING…]",
		Short: "Publish the event of a booking's present state again, because the first one was lost",
		Long: "The event has a new event_id and the same dedupe key. If the first event did arrive, the second changes nothing.\n" +
			"--unanswered selects the cancelled bookings for which notifyd has not reported what happened to the email.",
		Example: `  bookingd re-emit b1 b2
  bookingd re-emit --unanswered --older-than 5m --dry-run`,
		RunE: func(cmd *cobra.Command, ids []string) error {
			if unanswered == (len(ids) > 0) {
				return errors.New("no bookings selected: name them, or set --unanswered")
			}
			cfg, pool, err := openForCommand()
			if err != nil {
				return err
			}
			defer pool.Close()
			service := booking.NewService(pool, booking.ServiceConfig{
				Topic: cfg.KafkaTopic, Timeout: cfg.RequestTimeout, Log: logger(cmd.ErrOrStderr(), cfg),
			})
			if unanswered {
				if ids, err = service.Unanswered(cmd.Context(), age); err != nil {
					return err
				}
			}
			return reEmit(cmd.Context(), out, service, ids, dryRun)
		},
	}
	cmd.Flags().BoolVar(&unanswered, "unanswered", false, "select all cancelled bookings without a final status of their email")
	cmd.Flags().Var((*duration.Flag)(&age), "older-than", "with --unanswered: only bookings cancelled at least this long ago; use more than the lag of both topics")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only print the selected bookings")
	return cmd
}

func reEmit(ctx context.Context, out io.Writer, s *booking.Service, ids []string, dryRun bool) error {
	written := 0
	for _, id := range ids {
		if dryRun {
			fmt.Fprintln(out, id)
			continue
		}
		event, kind, err := s.ReEmit(ctx, id)
		switch {
		case err != nil:
			return fmt.Errorf("%d of %d bookings re-emitted, repeat the others: %w", written, len(ids), err)
		case kind == "":
			fmt.Fprintf(out, "%s\tno event: the booking was never confirmed\n", id)
		default:
			written++
			fmt.Fprintf(out, "%s\t%s\t%s\n", id, kind, event)
		}
	}
	_, err := fmt.Fprintf(out, "%d of %d bookings re-emitted\n", written, len(ids))
	return err
}
