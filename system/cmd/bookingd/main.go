// Command bookingd is the booking service: it keeps bookings, answers clients over
// HTTP, and publishes an event for each change through its outbox.
//
// On stdout it writes JSON lines: {"msg":"listening","addr":…} once HTTP answers,
// and {"msg":"ready"} once it accepts bookings. After SIGTERM or SIGINT it finishes
// the requests in progress; a second signal stops it immediately.
package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"mailproof/system/booking"
	"mailproof/system/platform/envconfig"
	"mailproof/system/platform/failpoint"
	"mailproof/system/platform/terminal"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	// From now on, a second signal ends the process immediately.
	context.AfterFunc(ctx, stop)
	cmd := command(terminal.Writer(os.Stdout))
	cmd.SetErr(terminal.Writer(os.Stderr))
	if err := cmd.ExecuteContext(ctx); err != nil {
		fmt.Fprintln(cmd.ErrOrStderr(), "bookingd:", err)
		os.Exit(1)
	}
}

func command(out io.Writer) *cobra.Command {
	root := &cobra.Command{
		Use:   "bookingd",
		Short: "Keep bookings, and publish an event for each change",
		Long: "bookingd serves bookings over HTTP, keeps them in Postgres, and publishes an event for each change to Kafka.\n" +
			"It is configured by environment variables: bookingd config explains them.",
		Example: `  bookingd migrate               create or update the tables, once before the start
  bookingd                       run the service until SIGTERM
  bookingd outbox find b1        list the events of a booking
  bookingd re-emit b1            publish the event of a booking again`,
		Args:          cobra.NoArgs,
		RunE:          runService,
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	root.AddCommand(
		outboxCommand(out), reEmitCommand(out), parkedCommand(out),
		&cobra.Command{
			Use: "serve", Aliases: []string{"run"}, Short: "Run the service (the same as bookingd without a command)", Args: cobra.NoArgs,
			RunE: runService,
		},
		&cobra.Command{
			Use: "migrate", Short: "Create or update the tables", Args: cobra.NoArgs,
			RunE: func(cmd *cobra.Command, _ []string) error {
				url, err := loadDatabaseURL(nil)
				if err != nil {
					return err
				}
				return booking.Migrate(cmd.Context(), url)
			},
		},
		&cobra.Command{
			Use: "config", Short: "Print every environment variable with its value, default and meaning; secrets are masked", Args: cobra.NoArgs,
			RunE: func(cmd *cobra.Command, _ []string) error {
				cfg, err := load(nil)
				if werr := envconfig.Describe(cmd.OutOrStdout(), prefix, cfg); werr != nil {
					return werr
				}
				return err
			},
		},
	)
	root.CompletionOptions.DisableDefaultCmd = true
	root.SetOut(out)
	return root
}

func runService(cmd *cobra.Command, _ []string) error {
	cfg, err := load(nil)
	if err != nil {
		return err
	}
	if err := failpoint.Check(); err != nil {
		return err
	}
	return serve(cmd.Context(), cfg, logger(cmd.OutOrStdout(), cfg))
}

func logger(w io.Writer, cfg config) *slog.Logger {
	return slog.New(slog.NewJSONHandler(w, &slog.HandlerOptions{Level: cfg.LogLevel})).
		With("service", "bookingd", "instance", cfg.Instance)
}
