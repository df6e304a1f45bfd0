// Command generated tests "mailproof test" with generated applications: "make generated".
//
// Each seed draws the switches of shop.py, some faults, and perhaps one planted defect. A correct shop must not fail,
// a planted defect must be found by its fault, no finding may name another cause, and the counts, times and processes
// of each result must agree with the shop's own log.
package main

import (
	"cmp"
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/judge"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
	"mailproof/harness/infra/setup"
	"mailproof/harness/verify"
)

//go:embed shop.py
var program []byte

var (
	binary    = flag.String("mailproof", "bin/mailproof", "the program to test")
	out       = flag.String("out", "runs/generated", "folder that keeps each run with a mistake or without a verdict")
	firstSeed = flag.Uint64("seed", 0, "of the first shop; each further one takes the next (default: a new one)")
	duration  = flag.Duration("for", 10*time.Minute, "no shop begins after this time; 0 runs one")
	busy      = flag.String("busy", "", "yes or no: whether the cores are kept busy (default: for half of the seeds)")
)

func main() {
	flag.Parse()
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "generated:", err)
		os.Exit(1)
	}
}

// tally counts the verdicts of the faults, and mailproof's mistakes by kind.
type tally map[string]int

func run() error {
	if !slices.Contains([]string{"", "yes", "no"}, *busy) {
		return fmt.Errorf("-busy is %q, not yes or no", *busy)
	}
	if _, ok := setup.Faketime(); !ok {
		return errors.New(`the shop's leases need libfaketime: run "mailproof setup --tests"`)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	counts := tally{}
	var repeats []string
	end := time.Now().Add(*duration)
	for seed := cmp.Or(*firstSeed, 1+rand.Uint64N(1e9)); ctx.Err() == nil; seed++ {
		if !try(ctx, seed, counts) {
			repeats = append(repeats, repeatCommand(seed))
		}
		if time.Now().After(end) {
			break
		}
	}
	fmt.Println()
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		fmt.Printf("%5d %s\n", counts[name], name)
	}
	if len(repeats) > 0 {
		return fmt.Errorf("mailproof was wrong. To repeat it:\n%s", strings.Join(repeats, "\n"))
	}
	return context.Cause(ctx)
}

func repeatCommand(seed uint64) string {
	var args []string
	flag.Visit(func(f *flag.Flag) {
		if f.Name == "busy" || f.Name == "mailproof" {
			args = append(args, "-"+f.Name+"="+f.Value.String())
		}
	})
	command := fmt.Sprintf("make generated SEED=%d FOR=0", seed)
	if len(args) > 0 {
		command += fmt.Sprintf(" ARGS=%q", strings.Join(args, " "))
	}
	return command
}

// try tests the shop of a seed, and returns false if mailproof has made a mistake.
func try(ctx context.Context, seed uint64, counts tally) bool {
	s := draw(seed)
	if *busy != "" {
		s.busy = *busy == "yes"
	}
	fmt.Printf("seed %d: %s, pending: %t, busy cores: %t\n", seed, s.switches(), s.pending, s.busy)
	dir := filepath.Join(*out, strconv.FormatUint(seed, 10))
	res, err := test(ctx, s, seed, dir)
	if ctx.Err() != nil {
		return true
	}
	counts["shops"]++
	var mistakes []mistake
	if err != nil {
		mistakes = append(mistakes, mistake{notRun, err.Error()})
	}
	undecided := false
	for _, f := range res.Faults {
		fmt.Printf("  %-22s %-9s %3.0f s\n", f.Name, f.Verdict, f.Seconds)
		counts["faults: "+string(f.Verdict)]++
		undecided = undecided || f.Verdict == verify.Undecided || f.Verdict == verify.Invalid
		mistakes = slices.Concat(mistakes, checkVerdict(s, f), checkAgainstLog(s, f, filepath.Join(dir, "latest")))
	}
	for _, m := range mistakes {
		fmt.Printf("  %s: %s\n", m.kind, m.text)
		counts["mistakes: "+m.kind]++
	}
	if len(mistakes) > 0 || undecided {
		fmt.Printf("  kept in %s; repeat it: %s\n", dir, repeatCommand(seed))
	} else if err := os.RemoveAll(dir); err != nil {
		fmt.Println(" ", err)
	}
	return len(mistakes) == 0
}

// test writes a shop into dir, and runs mailproof there.
func test(ctx context.Context, s shop, seed uint64, dir string) (res result.Application, err error) {
	file := filepath.Join(dir, "shop", "mailproof.yaml")
	err = errors.Join(os.RemoveAll(dir), os.MkdirAll(filepath.Dir(file), 0o755),
		os.WriteFile(file, []byte(s.file()), 0o644), os.WriteFile(filepath.Join(dir, "shop", "shop.py"), program, 0o644))
	if err != nil {
		return res, err
	}
	if s.busy {
		loading, stop := context.WithCancel(ctx)
		defer stop()
		keepCoresBusy(loading)
	}
	cmd := exec.CommandContext(ctx, *binary, "test", file, "--out", dir, "--seed", strconv.FormatUint(seed, 10),
		"--only", strings.Join(s.faults, ","), "--jobs", strconv.Itoa(len(s.faults)))
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	printed, exit := cmd.CombinedOutput() // summary.json has the verdict
	if err := os.WriteFile(filepath.Join(dir, "output.txt"), printed, 0o644); err != nil {
		return res, err
	}
	summary, err := os.ReadFile(filepath.Join(dir, "latest", "summary.json"))
	if err != nil {
		return res, errors.Join(exit, err)
	}
	if err := json.Unmarshal(summary, &res); err != nil {
		return res, err
	}
	if res.Error != "" {
		return res, errors.New(res.Error)
	}
	return res, nil
}

func keepCoresBusy(ctx context.Context) {
	for range runtime.NumCPU() {
		go func() {
			for ctx.Err() == nil { // it spins
			}
		}()
	}
}

// checkAgainstLog leaves out a result that has no run of its own, or that adds up several. It judges the runs
// at the two moments of a fault one by one.
func checkAgainstLog(s shop, f result.Fault, dir string) []mistake {
	if f.Verdict == verify.SkippedRun || f.Name == facts.NoFault {
		return nil
	}
	r, err := record.ReadRecord(dir, f.Name)
	if err != nil {
		return []mistake{{notRun, err.Error()}}
	}
	if len(r.Continued) == 0 {
		return checkRun(s, f, r, filepath.Join(dir, f.Name))
	}
	if k := faults.Of(f.Name); k.AfterStoring == nil {
		return nil
	}
	l, err := record.ReadLearned(dir)
	if err != nil {
		return []mistake{{notRun, err.Error()}}
	}
	second := r.Continued[0]
	r.Continued = nil
	return slices.Concat(
		checkRun(s, judge.Judge(l, r), r, filepath.Join(dir, f.Name)),
		checkRun(s, judge.Judge(l, second), second, filepath.Join(dir, f.Name, record.AfterStoringFolder)))
}

// checkRun compares the result of one run with the log in its folder.
func checkRun(s shop, f result.Fault, r record.Record, folder string) []mistake {
	t, err := readTruth(filepath.Join(folder, "data", "truth.jsonl"), r.Closed)
	if err != nil {
		return []mistake{{notRun, err.Error()}}
	}
	c := comparison{result: f, record: r, truth: t, hasKey: s.transport == "resend" && s.defect.name != "no-key"}
	return c.check()
}
