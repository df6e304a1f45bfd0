package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/spf13/cobra"

	"mailproof/system/contract/address"
	"mailproof/system/delivery"
	"mailproof/system/delivery/suppressions"
	"mailproof/system/intake/campaign"
	"mailproof/system/notifyd"
	"mailproof/system/notifyd/config"
	"mailproof/system/wiring"
)

// suppressionBatch is how many addresses one statement writes.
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
	pool, err := notifyd.Pool(ctx, cfg)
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
	f.StringVar(&in.list.Encoding, "encoding", "", "encoding of a list that is not UTF-8 and has no byte-order mark, such as windows-1252")
	f.StringVar(&in.list.AddressColumn, "address-column", "", "name of the column of the addresses, if it is no usual one or there are two")
}

// read calls each for every valid address, and names the invalid lines on stderr. They make the error at the end.
func (in addressInput) read(cmd *cobra.Command, args []string, report *campaign.Report, each func(string) error) error {
	return in.open(cmd, args, report, func(list campaign.AddressList) error { return list.Read(cmd.Context(), report, each) })
}

// readSuppressions is read for an import.
func (in addressInput) readSuppressions(cmd *cobra.Command, args []string, report *campaign.Report, each func(delivery.Suppression) error) error {
	return in.open(cmd, args, report, func(list campaign.AddressList) error { return list.ReadSuppressions(cmd.Context(), report, each) })
}

func (in addressInput) open(cmd *cobra.Command, args []string, report *campaign.Report, read func(campaign.AddressList) error) error {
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
	err := read(in.list)
	switch {
	case errors.Is(err, campaign.ErrInvalid):
		return errors.New(strings.TrimPrefix(err.Error(), campaign.ErrInvalid.Error()+": "))
	case err == nil && report.Conflicts > 0:
		return fmt.Errorf("invalid lines: %d. In %d of them the columns disagree, so those recipients may have unsubscribed, and are not suppressed: "+
			"decide which column holds, and repeat the command", report.Bad, report.Conflicts)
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
					return suppressions.Export(ctx, store.pool, func(s delivery.Suppression) error { return show(&s) })
				}
				return addressInput{}.read(cmd, args, &campaign.Report{}, func(address string) error {
					s, err := store.Suppressions().SuppressionOf(ctx, address)
					return errors.Join(err, show(s))
				})
			})
		},
	}
	cmd.Flags().StringVar((*string)(&reason), "reason", "", fmt.Sprint("only those with one of the reasons ", delivery.SuppressionReasons()))
	return cmd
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
			"Nothing is stored if a line is not in the list's encoding, or has a quote that is not closed.\n" +
			"If the list has a column such as Status, a row is invalid unless its value is known to mean that the recipient has unsubscribed.\n" +
			"If a column looks like a status in any of its rows, and is not understood, the list is refused: rename the column, or ignore it.\n" +
			"A row keeps a known reason that it names, such as BOUNCE or COMPLAINT. The output of list is imported whole, with its hashes and times.",
		Example: "  notifyd suppressions import --file unsubscribed.csv --dry-run\n  notifyd suppressions import --reason bounced anna@example.test",
		RunE: func(cmd *cobra.Command, args []string) error {
			err := checkReason(cmp.Or(reason, "empty"), delivery.ReasonImported, delivery.ReasonBounced, delivery.ReasonUnsubscribed, delivery.ReasonComplained)
			if err != nil {
				return err
			}
			if result.DryRun {
				hashes := addressHashes{}
				err := in.readSuppressions(cmd, args, &result.Report, func(entry delivery.Suppression) error {
					result.Read++
					return hashes.add(entry)
				})
				var countErr error
				result.New, countErr = hashes.countNew(cmd.Context())
				if countErr != nil {
					result.Warnings = append(result.Warnings, fmt.Sprint("the addresses that are suppressed already count as new: ", countErr))
				}
				return errors.Join(err, printJSON(out, result))
			}
			return operate(cmd, withRowStore, func(ctx context.Context, store rowStore) error {
				var batch []delivery.Suppression
				flush := func() error {
					if len(batch) == 0 {
						return nil
					}
					made, err := suppressions.Import(ctx, store.pool, batch)
					batch, result.New = batch[:0], result.New+made
					return err
				}
				err := in.readSuppressions(cmd, args, &result.Report, func(entry delivery.Suppression) error {
					result.Read++
					entry.Reason = cmp.Or(entry.Reason, reason)
					batch = append(batch, entry)
					if len(batch) < suppressionBatch {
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
	cmd.Flags().StringVar((*string)(&reason), "reason", string(reason), "for the rows that name none: imported, bounced, unsubscribed or complained")
	cmd.Flags().StringArrayVar(&in.list.IgnoreColumns, "ignore-column", nil,
		"`name` of a column that does not say who is subscribed, although it looks so; may be repeated")
	cmd.Flags().BoolVar(&result.DryRun, "dry-run", false, "name every invalid line, and change nothing; needs no server")
	return cmd
}

// addressHashes are those of a dry run, in 16 bytes each.
type addressHashes [][16]byte

func (h *addressHashes) add(entry delivery.Suppression) error {
	if entry.OtherSpelling {
		return nil
	}
	var hash [16]byte
	_, err := hex.Decode(hash[:], []byte(cmp.Or(entry.Hash, address.Hash(address.Canonical(entry.Address)))))
	*h = append(*h, hash)
	return err
}

// countNew counts the distinct addresses that are not suppressed. Without a database, or with an error, all are new.
func (h addressHashes) countNew(ctx context.Context) (int, error) {
	slices.SortFunc(h, func(a, b [16]byte) int { return bytes.Compare(a[:], b[:]) })
	h = slices.Compact(h)
	url := os.Getenv(config.Prefix + "DATABASE_URL")
	if url == "" {
		return len(h), nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	pool, err := notifyd.Pool(ctx, config.Config{Settings: wiring.Settings{DatabaseURL: url, Instance: "dry-run", Pool: 1}})
	if err != nil {
		return len(h), err
	}
	defer pool.Close()
	known := 0
	for batch := range slices.Chunk(h, suppressionBatch) {
		keys := make([]string, len(batch))
		for i, hash := range batch {
			keys[i] = "campaign:any:" + hex.EncodeToString(hash[:])
		}
		found, err := delivery.New(pool, delivery.Config{}).Campaigns().SuppressedKeys(ctx, keys)
		if err != nil {
			return len(h), err
		}
		known += len(found)
	}
	return len(h) - known, nil
}

func suppressionsLiftCommand(out io.Writer) *cobra.Command {
	in := addressInput{list: campaign.AddressList{AnyStatus: true}}
	var reason delivery.SuppressionReason
	var since, until time.Time
	cmd := &cobra.Command{
		Use: "lift [ADDRESS...]", Short: "Let the addresses of the arguments or of --file get marketing again",
		Long: "Lift an unsubscribe or a complaint only if the recipient asks for it. Emails that were cancelled stay cancelled.\n" +
			"--file needs --reason, so that a wrong list cannot subscribe everybody who has unsubscribed.\n" +
			"--since lifts all bounces of a period instead, and no other suppression.",
		Example: "  notifyd suppressions lift anna@example.test\n  notifyd suppressions lift --reason bounced --file repaired.csv\n" +
			"  notifyd suppressions lift --since 2026-11-30T12:00:00Z --until 2026-11-30T14:00:00Z",
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("since") || cmd.Flags().Changed("until") {
				if len(args) > 0 || in.file != "" {
					return errors.New("give addresses or a period, not both")
				}
				return liftBounces(cmd, out, reason, since, until)
			}
			if len(args) == 0 && (in.file == "" || reason == "") {
				return errors.New("name the addresses, or give --file and --reason, or --since")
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
					lifted, err := store.Suppressions().Lift(ctx, address, reason)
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
	cmd.Flags().TimeVar(&since, "since", time.Time{}, []string{time.RFC3339}, "lift the bounces that were suppressed at or after this time, such as 2026-11-30T12:00:00Z")
	cmd.Flags().TimeVar(&until, "until", time.Time{}, []string{time.RFC3339}, "with --since: only those before this time")
	cmd.Flags().StringVar((*string)(&reason), "reason", "", fmt.Sprint("only if it has this one of the reasons ", delivery.SuppressionReasons()))
	return cmd
}

func liftBounces(cmd *cobra.Command, out io.Writer, reason delivery.SuppressionReason, since, until time.Time) error {
	switch {
	case !cmd.Flags().Changed("since"):
		return errors.New("--until needs --since")
	case cmd.Flags().Changed("until") && !until.After(since):
		return errors.New("--until must be after --since")
	case reason != "" && reason != delivery.ReasonBounced:
		return fmt.Errorf("--reason is %q, but --since lifts only bounces: name the addresses instead", reason)
	}
	return operate(cmd, withRowStore, func(ctx context.Context, store rowStore) error {
		lifted, err := suppressions.LiftBounces(ctx, store.pool, since, until)
		return errors.Join(err, printJSON(out, map[string]int{"lifted": lifted}))
	})
}
