package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/spf13/cobra"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/notify"
	"mailproof/system/notify/campaign"
	"mailproof/system/notify/config"
)

// suppressionBatch is how many addresses one statement reads or writes.
const suppressionBatch = 1000

func suppressionsCommand(out io.Writer) *cobra.Command {
	root := &cobra.Command{
		Use:   "suppressions",
		Short: "List, import or lift the addresses that get no marketing",
		Long: "An address is suppressed when its recipient unsubscribes or complains, or when an email to it bounces permanently.\n" +
			"It then gets no email of any campaign. Tickets and requested notifications still go.",
		Example: `  notifyd suppressions list
  notifyd suppressions import --file unsubscribed.csv
  notifyd suppressions lift anna@example.test`,
		Args: cobra.NoArgs, RunE: helpOnly,
	}
	root.AddCommand(suppressionsListCommand(out), suppressionsImportCommand(out), suppressionsLiftCommand(out))
	return root
}

// rowStore is the database of a command that needs no broker.
type rowStore struct {
	*delivery.Store
	pool *pgxpool.Pool
}

func withRowStore(ctx context.Context, cfg config.Config, _ *slog.Logger, do func(context.Context, rowStore) error) error {
	pool, err := notify.Pool(ctx, cfg)
	if err != nil {
		return err
	}
	defer pool.Close()
	return do(ctx, rowStore{delivery.New(pool, cfg.Delivery()), pool})
}

// addressInput is the addresses of a command: its arguments, or a list.
type addressInput struct {
	file string
	list campaign.AddressList
}

func (in *addressInput) flags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&in.file, "file", "", "a list in any format of a campaign: CSV, TSV, plain addresses or JSON; - reads stdin")
	f.StringVar(&in.list.Encoding, "encoding", "", "encoding of the list, such as windows-1250; default: UTF-8, UTF-16 or windows-1252")
	f.StringVar(&in.list.AddressColumn, "address-column", "", "name of the column of the addresses, if it is no usual one or there are two")
}

// read calls each for every valid address, and names the invalid lines on stderr. They make the error at the end.
func (in addressInput) read(cmd *cobra.Command, args []string, report *campaign.Report, each func(string) error) error {
	source := cmd.InOrStdin()
	switch {
	case len(args) > 0 && in.file != "":
		return errors.New("give addresses or --file, not both")
	case len(args) > 0:
		if i := slices.IndexFunc(args, func(a string) bool { return !strings.Contains(a, "@") }); i >= 0 {
			return fmt.Errorf("argument %d is no email address; name a list with --file", i+1)
		}
		source = strings.NewReader(strings.Join(args, "\n"))
	case in.file != "" && in.file != "-":
		f, err := os.Open(in.file)
		if err != nil {
			return err
		}
		defer func() { _ = f.Close() }() // only read
		source = f
	}
	lines := untilDone(cmd.Context(), source)
	defer func() { _ = lines.Close() }() // never fails
	in.list.Lines, report.OnBadLine = lines, func(e campaign.LineError) { cmd.PrintErrln(e.Error()) }
	err := in.list.Read(report, each)
	switch {
	case errors.Is(err, campaign.ErrInvalid):
		return errors.New(strings.TrimPrefix(err.Error(), campaign.ErrInvalid.Error()+": "))
	case err == nil && report.Bad > 0:
		return fmt.Errorf("invalid lines: %d. Only they were left out: correct them, and repeat the command", report.Bad)
	}
	return err
}

// checkReason accepts "" for all of them.
func checkReason(reason delivery.SuppressionReason, known ...delivery.SuppressionReason) error {
	if reason != "" && !slices.Contains(known, reason) {
		return fmt.Errorf("--reason is %q, must be one of %s", reason, known)
	}
	return nil
}

func suppressionsListCommand(out io.Writer) *cobra.Command {
	var reason delivery.SuppressionReason
	cmd := &cobra.Command{
		Use: "list [ADDRESS...]", Short: "Print the suppressions, or those of some addresses, as one JSON object per line",
		Example: "  notifyd suppressions list --reason complained\n  notifyd suppressions list anna@example.test",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := checkReason(reason, delivery.SuppressionReasons()...); err != nil {
				return err
			}
			show := func(s *delivery.Suppression) error {
				if s == nil || reason != "" && s.Reason != reason {
					return nil
				}
				return json.NewEncoder(out).Encode(s)
			}
			return operate(cmd, withRowStore, func(ctx context.Context, store rowStore) error {
				if len(args) == 0 {
					return eachSuppression(ctx, store, show)
				}
				return addressInput{}.read(cmd, args, &campaign.Report{}, func(address string) error {
					s, err := store.SuppressionOf(ctx, address)
					return errors.Join(err, show(s))
				})
			})
		},
	}
	cmd.Flags().StringVar((*string)(&reason), "reason", "", fmt.Sprint("only those with one of the reasons ", delivery.SuppressionReasons()))
	return cmd
}

func eachSuppression(ctx context.Context, store rowStore, each func(*delivery.Suppression) error) error {
	for after := ""; ; {
		page, err := store.Suppressions(ctx, after, suppressionBatch)
		if err != nil || len(page) == 0 {
			return err
		}
		for _, s := range page {
			if err := each(&s); err != nil {
				return err
			}
			after = s.Hash
		}
	}
}

func suppressionsImportCommand(out io.Writer) *cobra.Command {
	var in addressInput
	var result struct {
		Read int `json:"read"`
		New  int `json:"new"`
		campaign.Report
	}
	reason := delivery.ReasonImported
	cmd := &cobra.Command{
		Use: "import [ADDRESS...]", Short: "Suppress the addresses of the arguments, of --file or of stdin; safe to repeat",
		Long: "Every valid address is suppressed, even if other lines are invalid. Those are named, and the command exits with 1.\n" +
			"If the list has a column such as Status, a row is invalid unless its value is known to mean that the recipient has unsubscribed.\n" +
			"If a column looks like a status and is not understood, the list is refused: rename the column, or ignore it.",
		Example: "  notifyd suppressions import --file unsubscribed.csv --dry-run\n  notifyd suppressions import --reason bounced anna@example.test",
		RunE: func(cmd *cobra.Command, args []string) error {
			err := checkReason(cmp.Or(reason, "empty"), delivery.ReasonImported, delivery.ReasonBounced, delivery.ReasonUnsubscribed, delivery.ReasonComplained)
			if err != nil {
				return err
			}
			if result.DryRun {
				keys := map[string]bool{}
				err := in.read(cmd, args, &result.Report, func(address string) error {
					result.Read++
					keys[contract.CampaignKey("any", address)] = true
					return nil
				})
				known, countErr := countSuppressed(cmd.Context(), slices.Collect(maps.Keys(keys)))
				if countErr != nil {
					result.Warnings = append(result.Warnings, fmt.Sprint("the addresses that are suppressed already count as new: ", countErr))
				}
				result.New = len(keys) - known
				return errors.Join(err, printJSON(out, result))
			}
			return operate(cmd, withRowStore, func(ctx context.Context, store rowStore) error {
				var batch []string
				flush := func() error {
					if len(batch) == 0 {
						return nil
					}
					made, err := store.Suppress(ctx, reason, batch...)
					batch, result.New = batch[:0], result.New+made
					return err
				}
				err := in.read(cmd, args, &result.Report, func(address string) error {
					result.Read++
					if batch = append(batch, address); len(batch) < suppressionBatch {
						return nil
					}
					return flush()
				})
				err = errors.Join(err, flush())
				return errors.Join(err, printJSON(out, result))
			})
		},
	}
	in.flags(cmd)
	cmd.Flags().StringVar((*string)(&reason), "reason", string(reason), "imported, bounced, unsubscribed or complained")
	cmd.Flags().Func("ignore-column", "`name` of a column that does not say who is subscribed, although it looks so; may be repeated", func(name string) error {
		in.list.IgnoreColumns += name + "\n"
		return nil
	})
	cmd.Flags().BoolVar(&result.DryRun, "dry-run", false, "name every invalid line, and change nothing; needs no server")
	return cmd
}

// countSuppressed counts the campaign keys whose address is suppressed. Without a database there are none.
func countSuppressed(ctx context.Context, keys []string) (int, error) {
	url := os.Getenv(config.Prefix + "DATABASE_URL")
	if url == "" {
		return 0, nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	pool, err := notify.Pool(ctx, config.Config{DatabaseURL: url, Instance: "dry-run", Pool: 1})
	if err != nil {
		return 0, err
	}
	defer pool.Close()
	found, err := delivery.New(pool, delivery.Config{}).SuppressedKeys(ctx, keys)
	return len(found), err
}

func suppressionsLiftCommand(out io.Writer) *cobra.Command {
	in := addressInput{list: campaign.AddressList{AnyStatus: true}}
	var reason delivery.SuppressionReason
	cmd := &cobra.Command{
		Use: "lift [ADDRESS...]", Short: "Let the addresses of the arguments or of --file get marketing again",
		Long: "Lift an unsubscribe or a complaint only if the recipient asks for it. Emails that were cancelled stay cancelled.\n" +
			"--file needs --reason, so that a wrong list cannot subscribe everybody who has unsubscribed.",
		Example: "  notifyd suppressions lift anna@example.test\n  notifyd suppressions lift --reason bounced --file repaired.csv",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 && (in.file == "" || reason == "") {
				return errors.New("name the addresses, or give --file and --reason")
			}
			if err := checkReason(reason, delivery.SuppressionReasons()...); err != nil {
				return err
			}
			return operate(cmd, withRowStore, func(ctx context.Context, store rowStore) error {
				var result struct {
					Read   int `json:"read"`
					Lifted int `json:"lifted"`
					campaign.Report
				}
				err := in.read(cmd, args, &result.Report, func(address string) error {
					lifted, err := store.Lift(ctx, address, reason)
					if result.Read++; lifted {
						result.Lifted++
					}
					return err
				})
				return errors.Join(err, printJSON(out, result))
			})
		},
	}
	in.flags(cmd)
	cmd.Flags().StringVar((*string)(&reason), "reason", "", fmt.Sprint("only if it has this one of the reasons ", delivery.SuppressionReasons()))
	return cmd
}
