// Command enginetable writes the table of docs/test/engines.md to standard output. It reads the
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
	"regexp"
	"slices"
	"strings"

	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
	"mailproof/harness/verify"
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
	cell   func(runs []result.Application, names []string) string
	faults []string
}{
	{"the order's gap", gap, []string{faults.KilledBeforeStep}},
	{"the mail server fails", cell, []string{"reply-lost", "replies-lost", "rejected-once", "disconnected", "slow-reply", "refused"}},
	{"the worker is killed", cell, []string{"killed-after-storing", "killed-before-storing", "killed-child", "killed-at-random"}},
	{"and never comes back", cell, []string{"worker-lost"}},
	{"it is paused for 15 s", cell, []string{"paused"}},
	{"SIGTERM, as in a deployment", cell, []string{"stopped"}},
	{"the queue's server restarts", cell, []string{faults.ServiceRestarted}},
}

const unknown = "not tested"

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
	results := map[string][]result.Application{}
	for _, folder := range folders {
		files, err := filepath.Glob(filepath.Join(folder, "*", "latest", "summary.json"))
		if err != nil {
			return err
		}
		for _, file := range files {
			res, err := read(file)
			if err != nil {
				return err
			}
			engine := filepath.Base(filepath.Dir(filepath.Dir(file)))
			results[engine] = append(results[engine], res)
		}
	}
	head, line := "| example |", "|---|"
	for _, c := range columns {
		head, line = head+" "+c.title+" |", line+"---|"
	}
	fmt.Println(head + "\n" + line)
	for _, engine := range slices.Sorted(maps.Keys(results)) {
		name, careful := strings.CutSuffix(engine, "-careful")
		row := fmt.Sprintf("| [%s](../../examples/%s) |", name, name)
		if careful {
			row = fmt.Sprintf("| %s, `CAREFUL=1` |", name)
		}
		for _, c := range columns {
			row += " " + c.cell(results[engine], c.faults) + " |"
		}
		fmt.Println(row)
	}
	return nil
}

// read returns a summary without the lost emails of orders that failed: the queue never had those,
// and only the column of the gap shows them. In this table, all that the queue still has is late.
func read(file string) (res result.Application, err error) {
	if err := decode(file, &res); err != nil {
		return res, err
	}
	for i, f := range res.Faults {
		waiting := min(f.Late, max(0, f.Expected-f.Arrived-f.Lost))
		if f.DelayedSeconds > soon { // Late has the delayed emails too, if they arrived after within
			res.Faults[i].Late = max(f.Late, waiting+f.Delayed)
		}
		if f.Lost == 0 || f.Name == facts.NoFault {
			continue
		}
		var saved record.Record
		if err := decode(filepath.Join(filepath.Dir(file), f.Name, "record.json"), &saved); err != nil {
			return res, err
		}
		for _, m := range f.Emails {
			failed := slices.ContainsFunc(saved.Orders, func(o record.Order) bool { return o.Email == m.Recipient && o.Failed != "" })
			if failed && m.What == result.MailNotArrived {
				f.Lost--
			}
		}
		if saved.Pending != nil {
			queued := max(0, min(f.Lost, *saved.Pending-waiting))
			f.Lost -= queued
			res.Faults[i].Late += queued
		}
		res.Faults[i].Lost = max(0, f.Lost)
	}
	return res, nil
}

func decode(file string, into any) error {
	data, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(data, into); err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	return nil
}

// storesOrder finds the step with which an example stores an order.
var storesOrder = regexp.MustCompile(`INSERT (orders|bookings)\b`)

// gap says what became of the emails when the steps of the process that takes the order were broken.
// If that process also sends, its steps count up to the email.
func gap(runs []result.Application, names []string) string {
	words := map[string]string{
		result.CaseMissing: "lost", result.CaseUnexpected: "sent without an order", result.CaseAvoidable: "twice", result.CaseUndecided: "undecided",
	}
	found, complete := map[string]bool{}, true
	for _, r := range runs {
		first := slices.IndexFunc(r.Steps, func(s result.CrashRow) bool { return storesOrder.MatchString(s.Name + " " + s.Detail) })
		if first < 0 {
			complete = false
			continue
		}
		for _, step := range r.Steps {
			if step.Process != r.Steps[first].Process {
				continue
			}
			if step.Service == faults.TheMailServer {
				break
			}
			cells := slices.DeleteFunc(slices.Clone(step.Cells), func(c result.Case) bool {
				return c.Result == result.CaseUntried || !slices.Contains(names, c.Fault)
			})
			complete = complete && len(cells) == len(names)
			for _, c := range cells {
				if word := words[c.Result]; word != "" {
					found[word] = true
				}
			}
		}
	}
	if len(found) == 0 && !complete {
		return unknown
	}
	return field(slices.Sorted(maps.Keys(found)))
}

// cell says what customers received in the worst of the faults.
func cell(runs []result.Application, names []string) string {
	var lost, late, twice, again span
	evaluated := false
	for _, r := range runs {
		var worst result.Fault
		for _, f := range r.Faults {
			if !slices.Contains(names, f.Name) || f.Verdict == verify.SkippedRun {
				continue
			}
			if f.Verdict == verify.Invalid || f.Verdict == verify.HarnessError {
				return unknown
			}
			evaluated = true
			worst.Lost, worst.Late = max(worst.Lost, f.Lost), max(worst.Late, f.Late)
			worst.Avoidable, worst.Again = max(worst.Avoidable, f.Avoidable), max(worst.Again, f.Again)
		}
		lost, late = append(lost, worst.Lost), append(late, worst.Late)
		twice, again = append(twice, worst.Avoidable), append(again, worst.Again)
	}
	if !evaluated {
		return unknown
	}
	words := []string{lost.text("lost"), late.text("late"), twice.text("twice"), again.text("twice, hours later")}
	return field(slices.DeleteFunc(words, func(s string) bool { return s == "" }))
}

func field(words []string) string {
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
