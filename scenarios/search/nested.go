package search

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
)

const (
	// restart is how long a nest takes beyond its outer fault, until the processes are ready again.
	restart = 1500 * time.Millisecond
	// pastDrain is longer than a service goes on after SIGTERM.
	pastDrain = 8 * time.Second
)

// pair is the field of a fault that begins while another holds work.
func pair(inner, outer string) field { return field{inner, "while " + outer} }

func scheduled(monolith bool, is func(faults.Kind) bool) []string {
	return slices.DeleteFunc(runner.SearchedFaults(monolith), func(name string) bool { return !is(kind(name)) })
}

func outers(monolith bool) []string { return scheduled(monolith, faults.Kind.Holds) }

func inners(monolith bool) []string {
	return scheduled(monolith, func(k faults.Kind) bool { return k.Interrupts != 0 })
}

// firstOuters hold the work of each server. One of the groups has SIGTERM inside these, because only
// then does a program run its own code for work that it cannot finish.
var firstOuters = []string{"reply-late", "mail-database-stalled", "rabbitmq-unreachable", "kafka-unreachable", "postgres-unreachable"}

// drawNestedGroup has [firstOuters] for the first such entry of [groups], and otherwise pairs that nobody has visited.
func (p *Plan) drawNestedGroup(r *rand.Rand, s runner.Schedule) (runner.Schedule, []field) {
	n := nests{Plan: p, r: r, s: s}
	n.s.OneSender = true // so that the process that ends is the one that has the work
	if p.index() > 1 {
		n.addUnvisited(3, false)
		return n.s, n.met
	}
	for _, outer := range firstOuters {
		if slices.Contains(outers(p.Monolith), outer) {
			n.add(outer, 0, func(k faults.Kind) bool { return k.Effect == evidence.Stopped || k.Interrupts == faults.Emails })
		}
	}
	return n.s, n.met
}

// drawLaterNests also kills servers. One schedule in four has a single fault that outlasts a stop.
func (p *Plan) drawLaterNests(r *rand.Rand) (runner.Schedule, []field) {
	n := nests{Plan: p, r: r, s: runner.Schedule{
		Monolith: p.Monolith, OneSender: r.IntN(4) > 0, NoSweeper: !p.Monolith,
		Variant: []string{"at-least-once", "at-most-once", "idempotent"}[r.IntN(3)],
	}}
	if r.IntN(4) > 0 {
		n.addUnvisited(3, true)
	} else {
		all := outers(p.Monolith)
		n.add(all[r.IntN(len(all))], pastDrain, func(faults.Kind) bool { return true })
	}
	return n.s, n.met
}

// nests is a schedule that gets one nest after the other.
type nests struct {
	*Plan
	r   *rand.Rand
	s   runner.Schedule
	met []field
}

// addUnvisited adds the outer faults with the fewest visited pairs. One that stops a server is the last.
func (n *nests) addUnvisited(most int, stopServers bool) {
	stops := func(outer string) bool { return runner.FaultNeeds(outer, faults.NeedsServers) }
	all := slices.DeleteFunc(outers(n.Monolith), func(outer string) bool { return stops(outer) && !stopServers })
	n.leastFirst(all, func(outer string) (visited int) {
		for _, inner := range inners(n.Monolith) {
			visited += min(1, n.Planned.of(pair(inner, outer)))
		}
		return visited
	})
	for _, outer := range all[:min(most, len(all))] {
		if n.add(outer, 0, func(faults.Kind) bool { return true }); stops(outer) {
			return
		}
	}
}

// leastFirst sorts faults by their rank, then by their visits, and equal ones by chance.
func (n *nests) leastFirst(all []string, visits func(string) int) {
	n.r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	slices.SortStableFunc(all, func(a, b string) int { return cmp.Or(n.rank(a)-n.rank(b), visits(a)-visits(b)) })
}

// rank puts the faults first that were never injected, and among them those that no other group will inject.
func (n *nests) rank(name string) int {
	switch {
	case len(n.Planned[name]) > 0:
		return 2
	case kind(name).Group != faults.GroupNested:
		return 1
	}
	return 0
}

// add adds an outer fault that lasts longer than usual by more. Inside it, the allowed fault with the
// fewest visits interrupts each part.
func (n *nests) add(outer string, more time.Duration, allowed func(faults.Kind) bool) {
	n.s.Faults = append(n.s.Faults, runner.Scheduled{
		Name: outer, After: runner.Duration(nestsLast(n.s)), Lasts: between(n.r, more+1800*time.Millisecond, more+3*time.Second),
	})
	n.met = append(n.met, field{outer, "PENDING"})
	all, taken := inners(n.Monolith), map[faults.Part]bool{}
	n.leastFirst(all, func(inner string) int { return n.Planned.of(pair(inner, outer)) })
	for _, inner := range all {
		k := kind(inner)
		if taken[k.Interrupts] || !allowed(k) {
			continue
		}
		f := runner.Scheduled{Name: inner, While: outer, After: between(n.r, 700*time.Millisecond, 1200*time.Millisecond)}
		if k.Needs&faults.NeedsDuration != 0 {
			f.Lasts = runner.Duration(time.Second)
		}
		n.s.Faults, n.met, taken[k.Interrupts] = append(n.s.Faults, f), append(n.met, pair(inner, outer)), true
	}
}

// nestsLast is when the last nest of a schedule is expected to end. The first begins after a second of customers.
func nestsLast(s runner.Schedule) time.Duration {
	end := time.Second
	for _, nest := range s.Faults.Nests() {
		if outer := s.Faults[nest[0]]; len(nest) > 1 {
			end = outer.After.D() + outer.Lasts.D() + restart
		}
	}
	return end
}

func (c Coverage) of(f field) int { return c[f.fault][f.state] }

// addPairs counts the faults that were in place when inner began, on purpose or by chance.
func (c Coverage) addPairs(h *evidence.History, inner string, began int64) {
	for _, outer := range h.Faults {
		if kind(inner).Interrupts != 0 && kind(outer.Name).Holds() && tookEffect(&outer) && outer.Start < began && began < outer.End {
			at := pair(inner, outer.Name)
			c.visit(at.fault, at.state)
		}
	}
}

// Pairs returns how many pairs of a fault inside another were visited, of how many.
func (c Coverage) Pairs(monolith bool) (visited, of int) {
	for _, outer := range outers(monolith) {
		for _, inner := range inners(monolith) {
			visited, of = visited+min(1, c.of(pair(inner, outer))), of+1
		}
	}
	return visited, of
}

// pairsLeft has a line for each outer fault, with the faults that never began inside it.
func (c Coverage) pairsLeft(monolith bool) string {
	visited, of := c.Pairs(monolith)
	text := fmt.Sprintf("%d of %d pairs of a fault inside another were visited\n", visited, of)
	for _, outer := range outers(monolith) {
		if left := slices.DeleteFunc(inners(monolith), func(inner string) bool { return c.of(pair(inner, outer)) > 0 }); len(left) > 0 {
			text += fmt.Sprintf("%-24s not yet: %s\n", outer, strings.Join(left, ", "))
		}
	}
	return text
}

// only returns the faults whose index is kept. One that loses the fault around it keeps its time.
func only(s runner.Schedule, keep func(i int) bool) (kept []runner.Scheduled) {
	for i, f := range s.Faults {
		if outer := s.Faults.Outer(i); outer >= 0 && !keep(outer) {
			f.While, f.After = "", f.After+s.Faults[outer].After
		}
		if keep(i) {
			kept = append(kept, f)
		}
	}
	return kept
}
