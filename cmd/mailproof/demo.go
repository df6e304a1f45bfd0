//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"mailproof/apptest"
	"mailproof/apptest/application"
	"mailproof/apptest/result"
	"mailproof/apptest/testreport"
	"mailproof/cmd/mailproof/internal/shop"
	"mailproof/harness/infra/guardian"
)

const (
	demoOrders = 10
	// demoWithin replaces the usual minute for the buggy shop, whose lost emails never come.
	demoWithin = 8 * time.Second

	// The folders of the two shops.
	buggyShop, fixedShop = "buggy", "fixed"
)

// demoFile is the shop's mailproof.yaml.
const demoFile = `# The %s shop of "mailproof demo".
env:
  SHOP: %q
processes:
  worker: {run: '"$SHOP" demo shop %[1]s', single: yes}
order: echo "$N $EMAIL" >> "$RUN_DIR/orders"
orders: %[3]d
quiet: 500ms
`

type demo struct {
	orders int
	seed   uint64
	binary string // as it was typed
	again  string // the command line
}

func demoCommand(binary string) *cobra.Command {
	d := demo{binary: binary}
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "See a finding in 20 s: test a built-in shop that loses and repeats emails",
		Long: `Tests a small built-in shop with two faults of "mailproof test", and then the same shop with
its two bugs fixed. It needs no other program and no root, and no email leaves this machine.

The reports are saved in runs/demo, or in a temporary folder if that cannot be written.

Exit codes: 0 both bugs were found and the fixed shop passed, 2 another result or
interrupted, 4 harness error, 64 an invalid command line.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if d.orders < 0 {
				return usage(fmt.Errorf("--mails %d is negative", d.orders))
			}
			if d.orders > application.MostOrders {
				return usage(fmt.Errorf("--mails %d: a test has at most %d orders", d.orders, application.MostOrders))
			}
			d.again = binary + " demo"
			if d.orders = cmp.Or(d.orders, demoOrders); d.orders != demoOrders {
				d.again += fmt.Sprint(" --mails ", d.orders)
			}
			return d.run(cmd.Context(), cmd.OutOrStdout())
		},
	}
	cmd.Flags().IntVar(&d.orders, "mails", demoOrders, fmt.Sprintf("orders, each with two emails; at most %d", application.MostOrders))
	seedFlag(cmd, &d.seed, "seed of the test; the two faults count emails, so each seed has the same result")
	cmd.AddCommand(&cobra.Command{
		Use: "shop buggy|fixed", Hidden: true,
		ValidArgs: []string{buggyShop, fixedShop}, Args: cobra.MatchAll(cobra.ExactArgs(1), cobra.OnlyValidArgs),
		RunE: func(cmd *cobra.Command, args []string) error {
			dir, port := os.Getenv("RUN_DIR"), os.Getenv("SMTP_PORT")
			if dir == "" || port == "" {
				return usage(errors.New("the shop runs only in a test, which sets $RUN_DIR and $SMTP_PORT"))
			}
			return shop.Work(cmd.Context(), dir, net.JoinHostPort("127.0.0.1", port), args[0] == fixedShop)
		},
	})
	return cmd
}

func (d demo) run(ctx context.Context, out io.Writer) (err error) {
	// The tests work in a folder of a guardian, which removes it even if this process is killed.
	g, err := guardian.Start(ctx, os.DevNull)
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	defer func() { err = errors.Join(err, g.Stop(context.WithoutCancel(ctx))) }()
	work, err := g.TempDir(ctx, "mailproof-demo-work-")
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	show := demoScreen{testScreen: newTestScreen(out)}
	show.introduce(d.orders)

	// Both tests mostly wait, so they run at the same time. The screen follows the first.
	var (
		fixed  result.Application
		failed error
		beside sync.WaitGroup
	)
	beside.Go(func() { fixed, failed = d.test(ctx, work, fixedShop, func(string, string) {}, func(string) {}) })
	buggy, err := d.test(ctx, work, buggyShop, func(name, _ string) { show.name = name }, show.progress)
	show.clear()
	if err == nil && ctx.Err() == nil {
		show.buggy(buggy)
	}
	beside.Wait()
	if err := cmp.Or(context.Cause(ctx), err, failed); err != nil {
		return err
	}
	show.fixed(fixed)
	dir, err := keepDemo(work, d.seed)
	if err != nil {
		return err
	}
	return show.conclude(buggy, fixed, dir, d.binary)
}

// test tests one shop in a folder below work, and writes its report there.
//
// The shop has no network of its own, which many machines do not allow. It needs none: it only
// connects to the fake mail server, and only writes to $RUN_DIR.
func (d demo) test(ctx context.Context, work, name string, begin func(name, text string), progress func(string)) (result.Application, error) {
	dir := filepath.Join(work, name)
	file, err := d.describe(dir, name)
	if err != nil {
		return result.Application{}, fmt.Errorf("describe the %s shop: %w", name, err)
	}
	res, err := apptest.Run(ctx, apptest.Config{
		File: file, Dir: dir, Seed: d.seed, Only: []string{demoBugs[0].fault, demoBugs[1].fault},
		Begin: begin, Progress: progress, Done: func(result.Fault) {}, Again: func(string) string { return "" },
	})
	if err != nil {
		return res, fmt.Errorf("test the %s shop: %w", name, err)
	}
	res.File = "the demo's " + name + " shop"
	res.Command = d.again
	res.NotTested = append(res.NotTested, "the other faults (the demo has two)")
	res.Notes = slices.DeleteFunc(res.Notes, func(note string) bool { return strings.Contains(note, "libfaketime") }) // it would not help
	return res, testreport.Write(dir, res)
}

// describe writes the mailproof.yaml of a shop, and reads it as any other.
func (d demo) describe(dir, name string) (application.File, error) {
	self, err := os.Executable()
	if err != nil {
		return application.File{}, err
	}
	text := fmt.Appendf(nil, demoFile, name, strings.ReplaceAll(self, "$", "$$"), d.orders)
	if err := errors.Join(os.Mkdir(dir, 0o755), os.WriteFile(filepath.Join(dir, "mailproof.yaml"), text, 0o644)); err != nil {
		return application.File{}, err
	}
	file, err := application.Load(dir)
	file.RealTime = true // the clock of a Go program cannot be moved
	if name == buggyShop {
		file.Within = demoWithin
	}
	return file, err
}

// keepDemo copies the results to runs/demo, or else to a temporary folder, and returns where they are.
func keepDemo(work string, seed uint64) (string, error) {
	runs := filepath.Join("runs", "demo")
	dir, err := newRunDir(runs, seed)
	if err == nil {
		if os.CopyFS(dir, os.DirFS(work)) == nil && linkLatest(dir) == nil {
			return filepath.Join(runs, "latest"), nil
		}
		_ = os.RemoveAll(dir) // the other folder gets a whole copy
	}
	if dir, err = os.MkdirTemp("", "mailproof-demo-"); err == nil {
		err = os.CopyFS(dir, os.DirFS(work))
	}
	if err != nil {
		return "", fmt.Errorf("save the reports (set TMPDIR to choose another place): %w", err)
	}
	return dir, nil
}
