package cli

import (
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"mailproof/fakes/internal/compare"
	"mailproof/fakes/ledger"
	"mailproof/internal/textfile"
	"mailproof/internal/visible"
)

type compareFlags struct {
	keys, ledger, by string
	json             bool
	limit            int
}

func compareCommand() *cobra.Command {
	var f compareFlags
	c := &cobra.Command{
		Use:   "compare",
		Short: "Find lost, duplicate and unexpected emails of any application",
		Long: `Compares a list of keys (or recipients), one a line, each of which should have
arrived once, with the ledger of a fake server (GET /ledger?format=jsonl, or its --ledger).
Exit codes: 0 pass, 1 fail, 2 an attempt still runs, 3 nothing to compare,
64 an invalid flag or file.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if f.limit < 0 {
				return mistake("--limit", strconv.Itoa(f.limit), errors.New("want a number of emails, or 0 for all"))
			}
			report, err := f.compare(c.InOrStdin())
			if err != nil {
				return err
			}
			if err := f.write(c.OutOrStdout(), report); err != nil || report.OK() {
				return err
			}
			if !report.Failed() {
				return Verdict{2, visible.Text(report.Conclusion())}
			}
			return Verdict{1, "compare: not every email arrived exactly once"}
		},
	}
	fl := c.Flags()
	fl.StringVar(&f.keys, "keys", "", fmt.Sprintf("file with one key or recipient a line, at most %d MiB", maxList>>20))
	fl.StringVar(&f.ledger, "ledger", "", fmt.Sprintf("ledger as JSON lines, - for standard input, at most %d MiB", maxLedger>>20))
	fl.StringVar(&f.by, "by", string(compare.Auto), "what the lines are: key, recipient or auto")
	fl.BoolVar(&f.json, "json", false, "print the whole report as JSON")
	fl.IntVar(&f.limit, "limit", 0, "list at most so many emails of each kind, 0 for all")
	_ = c.MarkFlagRequired("keys")
	_ = c.MarkFlagRequired("ledger")
	return c
}

func (f *compareFlags) write(w io.Writer, r compare.Report) error {
	if f.json {
		return r.WriteJSON(w)
	}
	return r.WriteAtMost(w, f.limit)
}

func (f *compareFlags) compare(stdin io.Reader) (compare.Report, error) {
	by := compare.By(f.by)
	if err := by.Check(); err != nil {
		return compare.Report{}, mistake("--by", f.by, err)
	}
	list, err := readFile("--keys", f.keys, maxList, compare.ReadList)
	if err != nil {
		return compare.Report{}, err
	}
	rows, err := f.readLedger(stdin)
	if err != nil {
		return compare.Report{}, err
	}
	report, err := compare.LedgerBy(list.Names, rows, by)
	if wrong, ok := errors.AsType[*compare.ListError](err); ok {
		return report, mistake("--keys", f.keys, fmt.Errorf("line %d: %w", list.Line[wrong.Name], err))
	}
	if errors.Is(err, compare.ErrNothing) {
		return report, Verdict{3, err.Error()}
	}
	return report, err
}

func (f *compareFlags) readLedger(stdin io.Reader) ([]ledger.Attempt, error) {
	decode := func(r io.Reader) ([]ledger.Attempt, error) { return ledger.Decode(textfile.UTF8(r)) }
	if f.ledger != "-" {
		return readFile("--ledger", f.ledger, maxLedger, decode)
	}
	rows, err := decode(textfile.Limit(stdin, maxLedger))
	if err != nil {
		return nil, mistake("--ledger", f.ledger, err)
	}
	return rows, nil
}
