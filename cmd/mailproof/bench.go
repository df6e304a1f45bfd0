//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"mailproof/benchmarks"
)

type benchFlags struct {
	only   []string
	rows   []string
	quick  bool
	merge  bool
	seed   uint64
	out    string
	logs   string
	from   []string
	render string
}

// benchDocument is where the document of a whole run belongs.
const benchDocument = "docs/benchmarks/m06-notification.md"

func benchCommand(binary string) *cobra.Command {
	var f benchFlags
	cmd := &cobra.Command{
		Use:        "bench",
		SuggestFor: []string{"benchmark", "benchmarks"},
		Short:      "Measure the system, each figure against its baseline",
		Long: `Starts Postgres, three RabbitMQ nodes and Kafka, measures the system and, in the
same run, the same work done by bare clients, and writes a document with the
specification's measurements. A second page, NAME-details.md, has the other figures.
The results are in the JSON next to it, from which --render writes both again.

"--only required" measures the first page alone: backlog, latency, queues and dead.
It keeps the second page as it is. Each page names its own commit and machine.

On two cores that takes about 12 minutes. A whole run takes 40 to 80 minutes, or 10 to
20 with --quick. Nothing else should run meanwhile: the document says how busy the
machine was. Each section is saved when it ends; Ctrl-C keeps what was saved and
stops all servers.

Exit codes: 0 all was measured, 2 interrupted, 4 something was not measured (the
document says what), 64 an invalid command line.

Sections:
  hops           an idle ticket's latency, hop by hop
  backlog        tickets behind 50,000 marketing emails, with separate and shared lanes
  latency        tickets with separate and shared pools, where connections are scarce
  tickets        the throughput of tickets from a filled queue
  peer           campaigns and monolithd's backlog beside River, and a campaign with kills
  requests       package send and POST /notifications beside River; needs only Postgres
  beside         tickets while a campaign's list is uploaded
  limits         tickets and marketing under a provider's rate limit
  burst          a burst of tickets, beside River
  slow-burst     the same with a slow mail server
  events         tickets behind floods of cancellations and reminders
  marketing      the throughput of whole campaigns
  queues         the throughput of one queue, by prefetch
  dead           the time until a rejected email is a dead letter
  recovery       the longest time without a delivery in a saved chaos run
  processes      a campaign through one notifyd and three
  architectures  the pipeline beside the monolith
  scale          a campaign of 500,000
The last four run only when --only names them; --from also runs recovery.`,
		Example: `  mailproof bench                                     default sections, into ` + benchDocument + `
  mailproof bench --only required                     only the first page of that document
  mailproof bench --quick --out runs/bench/quick.md   less of everything, elsewhere
  mailproof bench --only hops --out runs/bench/a.md   one section, elsewhere
  mailproof bench --only limits --merge               one section; the document keeps the others
  mailproof bench --only requests --rows post --quick --out runs/bench/a.md
                                                      one round of one row
  mailproof bench --from runs/latest                  recovery from this chaos run
  mailproof bench --render docs/benchmarks/m06-notification.json
                                                      only write the document again`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if f.render != "" {
				return renderBench(f)
			}
			if cmd.Flags().Changed("only") && len(f.only) == 0 {
				return usage(errors.New("--only names no section; leave it out for the default ones"))
			}
			return bench(cmd.Context(), binary, f, cmd.OutOrStdout())
		},
	}
	flags := cmd.Flags()
	flags.StringSliceVar(&f.only, "only", nil, "only these sections, separated by commas: "+strings.Join(benchmarks.Sections(), ",")+"; or required")
	flags.StringSliceVar(&f.rows, "rows", nil, "only these rows of the sections requests and peer: "+strings.Join(benchmarks.Rows(), ","))
	flags.BoolVar(&f.merge, "merge", false, "keep the document's sections that this run does not measure")
	flags.BoolVar(&f.quick, "quick", false, "measure less of everything")
	seedFlag(cmd, &f.seed, "generate the same arrivals as an earlier run (default: new ones)")
	flags.StringVar(&f.out, "out", benchDocument, "the document; the JSON is written next to it")
	flags.StringVar(&f.logs, "logs", filepath.Join("runs", "bench"), "folder of the processes' logs")
	flags.StringSliceVar(&f.from, "from", nil, "folders of chaos runs whose evidence shows recovery (with --only recovery: runs/latest)")
	flags.StringVar(&f.render, "render", "", "write the document of this JSON file again, measure nothing")
	return cmd
}

// renderBench writes the document beside the JSON that it is made from, unless
// --out says otherwise.
func renderBench(f benchFlags) error {
	result, err := benchmarks.Read(f.render)
	if err != nil {
		return err
	}
	out := f.out
	if out == benchDocument {
		out = strings.TrimSuffix(f.render, filepath.Ext(f.render)) + ".md"
	}
	return benchmarks.WriteDocument(result, out)
}

func (f benchFlags) again(binary string) string {
	if f.out == benchDocument {
		f.out = ""
	}
	words := typed("--quick", f.quick, "--only", strings.Join(f.only, ","), "--rows", strings.Join(f.rows, ","),
		"--merge", f.merge, "--out", f.out, "--from", strings.Join(f.from, ","), "--seed", f.seed)
	return strings.Join(append([]string{binary, "bench"}, words...), " ")
}

func bench(ctx context.Context, binary string, f benchFlags, out io.Writer) error {
	if err := benchmarks.Knows(f.only); err != nil {
		return usage(fmt.Errorf("--only: %w", err))
	}
	if err := benchmarks.KnowsRows(f.rows); err != nil {
		return usage(fmt.Errorf("--rows: %w", err))
	}
	if err := writable(f.out); err != nil {
		return usage(fmt.Errorf("--out: %w", err))
	}
	show := &benchLines{out: out, began: time.Now()}
	show.say(fmt.Sprintf("seed %d, the same again: %s", f.seed, f.again(binary)))
	// The latest run may be of another commit, so it is read only on request.
	if len(f.from) == 0 && slices.Contains(f.only, "recovery") {
		if latest := filepath.Join("runs", "latest"); exists(latest) {
			f.from = []string{latest}
		}
	}
	err := benchmarks.Run(ctx, benchmarks.Config{
		Out: f.out, Logs: f.logs, Only: f.only, Rows: f.rows, Merge: f.merge, Quick: f.quick, Seed: f.seed, From: f.from,
		Command: f.again(binary), Revision: version(), Say: show.say,
	})
	written, _ := os.Stat(f.out) // nil if nothing was written
	measured := written != nil && !written.ModTime().Before(show.began.Truncate(time.Second))
	switch {
	case errors.Is(err, errInterrupted) && measured:
		show.say("interrupted, all servers are stopped; what was measured until then: " + f.out)
	case errors.Is(err, errInterrupted):
		show.say("interrupted before anything was measured; all servers are stopped")
	case measured:
		show.say("document: " + f.out)
	}
	return err
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// benchLines prints what a run does, each line with the time since its start.
type benchLines struct {
	out   io.Writer
	began time.Time
	mu    sync.Mutex
}

func (b *benchLines) say(line string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	fmt.Fprintf(b.out, "%5.0fs  %s\n", time.Since(b.began).Seconds(), line)
}
