package main

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

// plainCriterion says in plain words what an acceptance criterion asks, and reads the one figure that
// stands for it.
type plainCriterion struct {
	id, text string
	// read gets the variants that decided the criterion in one run.
	read func(variants []summary.Scenario) reading
}

// reading is a figure beside its limit. The zero value means that the run lacks the figure.
type reading struct {
	Figure, Limit string
	badness       float64 // of several runs, the page shows the highest
}

// plainCriteria name measurements as saved runs do, so these names cannot change.
var plainCriteria = []plainCriterion{
	{"AC1", "An event that arrives several times makes one email.", duplicates},
	{"AC2", "The queues are quorum queues.", quorumQueues},
	{"AC3", "Killing the service while it sends loses no email.", lostAfterKills},
	{"AC4", "An email that the server keeps rejecting is retried, then dead-lettered with an alert.", attemptsWhenRejected},
	{"AC5", "A permanent error is dead-lettered without a retry.", attemptsWhenPermanent},
	{"AC6", "Tickets stay fast behind 50,000 marketing emails.", ticketLatency},
	{"AC7", "Replaying dead letters sends no email twice.", duplicates},
	{"AC8", "A failing mail server causes no hot loop.", cpuInOutage},
}

// headline is a row of the table of the acceptance criteria.
type headline struct {
	ID, Text string
	Verdict  verify.Verdict
	reading
}

// Headlines has the worst verdict and the worst figure of each criterion, over all runs and servers.
func (p page) Headlines() (lines []headline) {
	for _, c := range plainCriteria {
		line := headline{ID: c.id, Text: c.text, Verdict: p.Verdict(c.id)}
		for _, r := range p.criterionRows(c.id) {
			read := c.read(r.variants)
			worse := line.Figure == "" || read.badness > line.badness
			if read.Figure != "" && worse {
				line.reading = read
			}
		}
		lines = append(lines, line)
	}
	return lines
}

// Verdict of a criterion is a pass only if it has passed in every run, on every set of servers.
func (p page) Verdict(id string) verify.Verdict {
	verdict := verify.Pass
	for _, r := range p.criterionRows(id) {
		if severity(r.Verdict) > severity(verdict) {
			verdict = r.Verdict
		}
	}
	return verdict
}

// severity orders verdicts like the gate's exit code, except that "skipped" and "not run" are no pass.
func severity(v verify.Verdict) int {
	order := []verify.Verdict{verify.Pass, verify.SkippedRun, notRun, verify.Invalid, verify.Undecided, verify.HarnessError, verify.Fail}
	if i := slices.Index(order, v); i >= 0 {
		return i
	}
	return len(order)
}

func (p page) criterionRows(id string) (rows []row) {
	for _, s := range p.Sections {
		rows = append(rows, slices.DeleteFunc(s.Criteria(), func(r row) bool { return r.ID != id })...)
	}
	return rows
}

func duplicates(variants []summary.Scenario) reading {
	var copies, delivered int
	for _, v := range variants {
		copies += v.Counts.Duplicates
		delivered += v.Counts.Delivered
	}
	if delivered == 0 {
		return reading{}
	}
	return reading{fmt.Sprintf("duplicates: %d in %d emails", copies, delivered), "none allowed", float64(copies)}
}

func quorumQueues(variants []summary.Scenario) reading {
	var quorum, all int
	for _, v := range variants {
		for _, q := range v.Queues {
			all++
			if q.Type == "quorum" {
				quorum++
			}
		}
	}
	if all == 0 {
		return reading{}
	}
	return reading{fmt.Sprintf("%d of %d queues", quorum, all), "all", float64(all - quorum)}
}

func lostAfterKills(variants []summary.Scenario) reading {
	var lost, kills, copies int
	for _, v := range variants {
		lost += v.Counts.Lost
		kills += v.Kills
		copies += v.Counts.Duplicates
	}
	if kills == 0 {
		return reading{}
	}
	figure := fmt.Sprintf("%d lost after %d kills; duplicate emails and SMS: %d", lost, kills, copies)
	tieBreak := float64(copies) / float64(copies+1) // below 1, so that one loss is worse than any number of duplicates
	return reading{figure, "no loss; duplicates only under `at-least-once`", float64(lost) + tieBreak}
}

func attemptsWhenRejected(variants []summary.Scenario) reading {
	if len(variants) == 0 {
		return reading{}
	}
	return attempts(measured(variants, "attempts per email"), variants[0].MaxAttempts)
}

func attemptsWhenPermanent(variants []summary.Scenario) reading {
	return attempts(measured(variants, "attempts per email with a permanent error"), 1)
}

func attempts(values []float64, want int) reading {
	if len(values) == 0 {
		return reading{}
	}
	got := values[0]
	return reading{fmt.Sprintf("attempts per email: %.3g", got), fmt.Sprint("exactly ", want), math.Abs(got - float64(want))}
}

func ticketLatency(variants []summary.Scenario) reading {
	const limit = "below 5 s"
	values := measured(variants, "tickets in the flood, to SENT, p95")
	switch {
	case len(values) == 0:
		return reading{}
	case values[0] < 0: // too many tickets never came
		return reading{"p95: ∞", limit, math.Inf(1)}
	default:
		return reading{fmt.Sprintf("p95: %.0f ms", values[0]), limit, values[0]}
	}
}

func cpuInOutage(variants []summary.Scenario) reading {
	values := measured(variants, "notifyd CPU, server down", "notifyd CPU, connections refused")
	if len(values) == 0 {
		return reading{}
	}
	highest := slices.Max(values)
	return reading{fmt.Sprintf("CPU: %.1f %% of a core", highest), "below 30 %", highest}
}

// measured returns the values that the variants have under these names.
func measured(variants []summary.Scenario, names ...string) (values []float64) {
	for _, v := range variants {
		for _, m := range v.Measured {
			if slices.Contains(names, m.Name) {
				values = append(values, m.Value)
			}
		}
	}
	return values
}

// decidedBy returns the variants of the run that decided a criterion.
func (r *run) decidedBy(c summary.Criterion) []summary.Scenario {
	return slices.DeleteFunc(slices.Clone(r.Scenarios), func(sc summary.Scenario) bool {
		return !slices.Contains(c.Variants, sc.Name+"/"+sc.Policy)
	})
}

// Origin names the days and the commits of the runs.
func (p page) Origin() string {
	var dates, commits []string
	for _, r := range p.Runs() {
		dates = appendNew(dates, r.Date())
		commits = appendNew(commits, r.Commit)
	}
	slices.Sort(dates)
	return fmt.Sprintf("on %s, at commit %s", strings.Join(dates, " and "), strings.Join(commits, " and "))
}
