// Command enginetable writes the table of docs/engines.md to standard output. It reads the
// results of "mailproof test", a folder for each engine in each of the given folders:
//
//	enginetable runs/engines/1 runs/engines/2
//
// Where the runs differ, a field shows the smallest and the greatest number. "enginetable --faults"
// prints the faults that the table covers, for --only.
package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"mailproof/harness/verify"
	"mailproof/reports"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "enginetable:", err)
		os.Exit(1)
	}
}

// columns of the table, each with its faults.
var columns = []struct {
	title  string
	faults []string
}{
	{"the mail server fails", []string{"reply-lost", "replies-lost", "rejected-once", "disconnected", "slow-reply", "refused"}},
	{"the worker is killed", []string{"killed-after-storing", "killed-before-storing", "killed-child", "killed-at-random"}},
	{"and never comes back", []string{"worker-lost"}},
	{"it is paused for 15 s", []string{"paused"}},
	{"SIGTERM, as in a deployment", []string{"stopped"}},
}

// soon is after how many seconds on the application's clock an email counts as late.
const soon = 120

func run(folders []string) error {
	if slices.Equal(folders, []string{"--faults"}) {
		var all []string
		for _, c := range columns {
			all = append(all, c.faults...)
		}
		fmt.Println(strings.Join(all, ","))
		return nil
	}
	results := map[string][]reports.Application{}
	for _, folder := range folders {
		files, err := filepath.Glob(filepath.Join(folder, "*", "latest", "summary.json"))
		if err != nil {
			return err
		}
		for _, file := range files {
			var result reports.Application
			data, err := os.ReadFile(file)
			if err == nil {
				err = json.Unmarshal(data, &result)
			}
			if err != nil {
				return fmt.Errorf("%s: %w", file, err)
			}
			engine := filepath.Base(filepath.Dir(filepath.Dir(file)))
			results[engine] = append(results[engine], result)
		}
	}
	head, line := "| example |", "|---|"
	for _, c := range columns {
		head, line = head+" "+c.title+" |", line+"---|"
	}
	fmt.Println(head + "\n" + line)
	for _, engine := range slices.Sorted(maps.Keys(results)) {
		name, careful := strings.CutSuffix(engine, "-careful")
		row := fmt.Sprintf("| [%s](../examples/%s) |", name, name)
		if careful {
			row = fmt.Sprintf("| %s, `CAREFUL=1` |", name)
		}
		for _, c := range columns {
			row += " " + cell(results[engine], c.faults) + " |"
		}
		fmt.Println(row)
	}
	return nil
}

// cell says what customers received in the worst of the faults.
func cell(runs []reports.Application, faults []string) string {
	const unknown = "not tested"
	var lost, late, twice, again span
	evaluated := false
	for _, r := range runs {
		var worst reports.ApplicationFault
		for _, f := range r.Faults {
			if !slices.Contains(faults, f.Name) || f.Verdict == verify.SkippedRun {
				continue
			}
			if f.Verdict == verify.Invalid || f.Verdict == verify.HarnessError {
				return unknown
			}
			evaluated = true
			if f.DelayedSeconds > soon {
				f.Late += f.Delayed
			}
			worst.Lost, worst.Late = max(worst.Lost, f.Lost), max(worst.Late, f.Late)
			worst.Avoidable, worst.Again = max(worst.Avoidable, f.Avoidable), max(worst.Again, f.Again)
		}
		lost, late = append(lost, worst.Lost), append(late, worst.Late)
		twice, again = append(twice, worst.Avoidable), append(again, worst.Again)
	}
	if !evaluated {
		return unknown
	}
	words := slices.DeleteFunc([]string{lost.text("lost"), late.text("late"), twice.text("twice"), again.text("twice, hours later")}, func(s string) bool { return s == "" })
	if len(words) == 0 {
		return "✓"
	}
	return "**" + strings.Join(words, ", ") + "**"
}

// span is the same number in several runs.
type span []int

func (s span) text(what string) string {
	least, most := slices.Min(s), slices.Max(s)
	switch {
	case most == 0:
		return ""
	case least == most:
		return fmt.Sprintf("%d %s", most, what)
	}
	return fmt.Sprintf("%d–%d %s", least, most, what)
}
