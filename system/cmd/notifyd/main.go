// Command notifyd is the mail service: bridge, workers, sweeper and their HTTP
// side in one process. It is configured by the environment alone; "notifyd
// config" prints every variable.
//
// On stdout it writes JSON lines: {"msg":"listening","addr":…} once HTTP
// answers, and {"msg":"ready"} once it can send emails. After SIGTERM or SIGINT it
// finishes the emails in progress; a second signal stops it immediately.
package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"

	"github.com/spf13/cobra"

	"mailproof/system/notifyd"
	"mailproof/system/notifyd/config"
	"mailproof/system/ops/mailcmd"
	"mailproof/system/ops/previewcmd"
	"mailproof/system/outcome/bounce"
	"mailproof/system/platform/failpoint"
	"mailproof/system/platform/logging"
	"mailproof/system/platform/terminal"
)

func main() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400) // the heap is small, so fewer collections cost little memory
	}
	ctx, stop := untilSignalled()
	defer stop()
	cmd := command(terminal.Writer(os.Stdout))
	cmd.SetErr(terminal.Writer(os.Stderr))
	if err := cmd.ExecuteContext(ctx); err != nil {
		fmt.Fprintln(cmd.ErrOrStderr(), "notifyd:", err)
		stop()
		os.Exit(bounce.ExitCode(err))
	}
}

// untilSignalled returns a context that ends with the first SIGTERM or SIGINT.
// Before it ends, the signals get their ordinary effect back, so that a second one
// ends the process.
func untilSignalled() (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.Background())
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM, os.Interrupt)
	go func() {
		select {
		case <-signals:
		case <-ctx.Done():
		}
		signal.Stop(signals)
		cancel()
	}()
	return ctx, cancel
}

func command(out io.Writer) *cobra.Command {
	root := &cobra.Command{
		Use:   "notifyd",
		Short: "Send an email for every confirmed booking, and marketing campaigns",
		Long: "notifyd reads booking events from Kafka, keeps one row per email in Postgres, and sends the emails\n" +
			"from RabbitMQ queues. It is configured by environment variables: notifyd config explains them.",
		Example: `  notifyd migrate                 create or update the tables, once before the start
  notifyd                         run the service until SIGTERM
  notifyd trace ticket:b1         find out what happened to an email
  notifyd dlq list                list the emails that could not be sent`,
		Args:          cobra.NoArgs,
		SilenceUsage:  true,
		SilenceErrors: true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return withConfig(out, config.Load, func(cfg config.Config, log *slog.Logger) error {
				return notifyd.Run(cmd.Context(), cfg, log)
			})
		},
	}
	root.AddCommand(
		campaignCommand(out), outboxCommand(out), offsetsCommand(out), parkedCommand(out),
		previewcmd.Command("notifyd", out), suppressionsCommand(out), bounce.Command("notifyd"),
		&cobra.Command{
			Use: "run", Short: "Run the service (the same as notifyd without a command)", Args: cobra.NoArgs,
			RunE: root.RunE,
		},
		&cobra.Command{
			Use: "migrate", Short: "Create or update the tables", Args: cobra.NoArgs,
			RunE: func(cmd *cobra.Command, _ []string) error {
				return withConfig(out, config.LoadForCommand, func(cfg config.Config, log *slog.Logger) error {
					return notifyd.Migrate(cmd.Context(), cfg, log)
				})
			},
		},
		&cobra.Command{
			Use: "config", Short: "Print every environment variable with its value, default and meaning; secrets are masked", Args: cobra.NoArgs,
			Long: "Print every environment variable with its value, default and meaning; secrets are masked.\n\n" +
				"If there are several SMTP accounts, it also logs in at each, and sends no email.",
			RunE: func(cmd *cobra.Command, _ []string) error {
				cfg, err := config.Load()
				if printErr := config.Describe(out, cfg); printErr != nil {
					return fmt.Errorf("print: %w", printErr)
				}
				if err != nil {
					return err
				}
				if err := notifyd.Check(cfg); err != nil {
					return err
				}
				return notifyd.CheckLogins(cmd.Context(), out, cfg)
			},
		},
	)
	root.AddCommand(mailCommands(out)...)
	root.CompletionOptions.DisableDefaultCmd = true
	return root
}

func helpOnly(cmd *cobra.Command, args []string) error { return mailcmd.HelpOnly(cmd, args) }

func withConfig(out io.Writer, load func() (config.Config, error), f func(config.Config, *slog.Logger) error) error {
	if err := failpoint.Check(); err != nil {
		return err
	}
	cfg, err := load()
	if err != nil {
		return err
	}
	log := logging.New(out, cfg.LogLevel).With("instance", cfg.Instance)
	return f(cfg, log)
}

// operate runs do with one part of the service, which open starts. The result of a
// command is on stdout, so the log is on stderr.
func operate[T any](
	cmd *cobra.Command,
	open func(context.Context, config.Config, *slog.Logger, func(context.Context, T) error) error,
	do func(context.Context, T) error,
) error {
	if err := failpoint.Check(); err != nil {
		return err
	}
	cfg, err := config.LoadForCommand()
	if err != nil {
		return err
	}
	log := logging.New(cmd.ErrOrStderr(), max(cfg.LogLevel, slog.LevelWarn)).With("instance", cfg.Instance)
	return open(cmd.Context(), cfg, log, do)
}

func printJSON(out io.Writer, v any) error { return mailcmd.PrintJSON(out, v) }
