package faults

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"mailproof/apptest/application"
	"mailproof/apptest/wire"
)

// probed is what was seen in each order without a fault, and in the pause after it.
type probed struct{ busy, idle [][]sighting }

// mapped returns the sightings that keep accepts, which may change them.
func (p probed) mapped(keep func(*sighting) bool) probed {
	each := func(turns [][]sighting) [][]sighting {
		all := make([][]sighting, len(turns))
		for i, seen := range turns {
			for _, s := range seen {
				if keep(&s) {
					all[i] = append(all[i], s)
				}
			}
		}
		return all
	}
	return probed{each(p.busy), each(p.idle)}
}

// vocabulary has the words in targets that several orders share. Any other word is an id.
type vocabulary map[string]bool

func (p probed) vocabulary() vocabulary {
	shared, first := vocabulary{}, map[string]int{}
	for i, seen := range p.busy {
		for _, s := range seen {
			wire.MapWords(s.target, func(word string) string {
				if at, known := first[word]; !known {
					first[word] = i
				} else if at != i {
					shared[word] = true
				}
				return word
			})
		}
	}
	return shared
}

// pattern replaces the ids of a target by *. A nil vocabulary knows every word.
func (v vocabulary) pattern(target string) string {
	if v == nil {
		return target
	}
	return wire.MapWords(target, func(word string) string {
		if v[word] {
			return word
		}
		return "*"
	})
}

// targetOf is "celery (send_receipt)". It drops the number of a priority or a shard, which a job's queue may
// have only for some orders.
func targetOf(s wire.Step) string {
	if s.Task == "" {
		return s.Target
	}
	return strings.TrimSpace(strings.TrimRight(s.Target, "*:._-") + " (" + s.Task + ")")
}

// learned returns the steps of an order, and its other statements.
func (p probed) learned(words vocabulary, polls map[call]bool) (steps, statements []Step) {
	p = p.mapped(func(s *sighting) bool { s.target = words.pattern(s.target); return true })
	changes := p.mapped(func(s *sighting) bool { return s.shape == "" })
	others := p.mapped(func(s *sighting) bool { return s.shape != "" })
	order := typicalOrder(changes, others, polls) // times of different orders cannot be compared
	untargeted := changes.mapped(func(s *sighting) bool { s.target = ""; return true }).recurring(order, polls)
	number(untargeted, map[string]int{})
	steps = changes.recurring(order, polls)
	for _, s := range untargeted { // some steps go to another key with each order
		same := func(other Step) bool { return s.call.covers(other.call) }
		if count(steps, same) < count(untargeted, same) && !slices.ContainsFunc(steps, s.isSighting) {
			s.Name = s.call.name
			steps = append(steps, s)
		}
	}
	slices.SortStableFunc(steps, func(a, b Step) int { return cmp.Compare(a.at, b.at) })
	for i, s := range steps {
		steps[i].Name, steps[i].Former = s.call.title(), s.call.name
		if at := slices.IndexFunc(untargeted, s.isSighting); at >= 0 {
			steps[i].Former = untargeted[at].Name
		}
	}
	labels := map[string]int{}
	number(steps, labels)
	statements = statementsBetween(steps, others.recurring(order, nil))
	number(statements, labels)
	return steps, statements
}

// idleWrites returns the changes that the processes made between the orders, and that are no step. Those that came
// during each order too can be broken, unless they only announce something or pass on a job of a timer. unbroken has
// the labels of the others.
func (p probed) idleWrites(words vocabulary, polls map[call]bool, steps, statements []Step) (idle []Step, unbroken []string) {
	p = p.mapped(func(s *sighting) bool {
		s.target = words.pattern(s.target)
		return s.shape == "" && !s.empty && s.process != OrderCommand
	})
	known := slices.Clone(steps)
	for _, s := range slices.Concat(p.idle...) {
		if slices.ContainsFunc(known, func(step Step) bool { return step.call.covers(s.call) }) {
			continue
		}
		step := Step{
			Process: s.process, Service: s.service, Name: s.title(), Detail: "also when idle", SQL: s.step.SQL,
			NoReply: s.step.NoReply, call: s.call, idle: true, polled: polls[call{service: s.service, name: s.name}],
		}
		known = append(known, step)
		isMessage := s.step.Takes || s.step.Task != "" || strings.HasSuffix(s.name, "PUBLISH") || !step.InDatabase() && s.service != application.Redis
		if isMessage || slices.ContainsFunc(p.busy, func(seen []sighting) bool { return times(seen, s.call) == 0 }) {
			unbroken = append(unbroken, step.Label())
		} else {
			idle = append(idle, step)
		}
	}
	number(idle, countTitles(slices.Concat(steps, statements)))
	return idle, slices.Compact(slices.Sorted(slices.Values(unbroken)))
}

// dropped returns the labels of the changes that some order had, and that are no step. What also happens between the
// orders is left to [probed.idleWrites].
func (p probed) dropped(words vocabulary, steps []Step) (labels []string) {
	p = p.mapped(func(s *sighting) bool {
		s.target = words.pattern(s.target)
		return s.shape == "" && !s.empty && s.service != TheMailServer
	})
	idle := slices.Concat(p.idle...)
	for _, seen := range p.busy {
		unseen := slices.Clone(steps)
		var further []Step
		for _, s := range seen {
			at := slices.IndexFunc(unseen, func(step Step) bool { return step.call == s.call })
			if at < 0 {
				at = slices.IndexFunc(unseen, func(step Step) bool { return step.call.covers(s.call) })
			}
			if at >= 0 {
				unseen = slices.Delete(unseen, at, at+1)
			} else if times(idle, s.call) == 0 {
				further = append(further, Step{Process: s.process, Name: s.title()})
			}
		}
		number(further, countTitles(steps))
		for _, s := range further {
			labels = append(labels, s.Label())
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(labels)))
}

// countTitles counts steps by their labels, without the numbers that tell equal ones apart.
func countTitles(steps []Step) map[string]int {
	labels := map[string]int{}
	for _, s := range steps {
		labels[Step{Process: s.Process, Name: s.call.title()}.Label()]++
	}
	return labels
}

// typicalOrder returns the index of the order that gives all steps and statements their positions. It has the most of
// the recurring calls with the customer's address, and the fewest further ones, such as the reads of a cold cache.
// Of equal orders it is the last.
func typicalOrder(changes, statements probed, polls map[call]bool) (order int) {
	untargeted := changes.mapped(func(s *sighting) bool { s.target = ""; return true })
	own := func(steps []Step) int { return count(steps, func(s Step) bool { return s.own }) }
	var best []int
	for i := range changes.busy {
		seen := count(slices.Concat(changes.busy[i], statements.busy[i]), func(s sighting) bool { return s.own })
		score := []int{own(untargeted.recurring(i, polls)), own(statements.recurring(i, nil)), -seen}
		if slices.Compare(score, best) >= 0 {
			order, best = i, score
		}
	}
	return order
}

// statementsBetween keeps the first and the last of equal statements, as those of a loop, and says where each stands.
func statementsBetween(steps, all []Step) (kept []Step) {
	for i, s := range all {
		s.Name, s.Detail = s.call.title(), ""
		s.After = count(steps, func(step Step) bool { return step.at <= s.at })
		inTheMiddle := s.nth > 0 && slices.ContainsFunc(all[i+1:], func(later Step) bool { return later.call == s.call })
		beforeTheOrder := s.After == 0 && len(steps) > 0 && s.Process != steps[0].Process
		if !inTheMiddle && !beforeTheOrder {
			kept = append(kept, s)
		}
	}
	return kept
}

func (s Step) isSighting(other Step) bool { return s.at == other.at && s.call.name == other.call.name }

// title is the name of a call with its queue, task or table.
func (c call) title() string {
	target := strings.TrimRight(c.target, ":")
	if first, _, _ := strings.Cut(c.writes, ", "); c.name == "COMMIT" {
		target = first[strings.LastIndexByte(first, ' ')+1:]
	}
	if strings.Trim(target, "*") == "" {
		return c.name
	}
	return c.name + " " + target
}

// number tells apart the steps of a process that have the same name. labels counts those so far.
func number(steps []Step, labels map[string]int) {
	for i, s := range steps {
		if labels[s.Label()]++; labels[s.Label()] > 1 {
			steps[i].Name += fmt.Sprintf(" #%d", labels[s.Label()])
		}
	}
}

// recurring returns the calls of one order that each order had, and those with the customer's address that one
// order lacks. It leaves out polling, and what also happens between the orders, such as heartbeats.
func (p probed) recurring(order int, polls map[call]bool) (steps []Step) {
	last := slices.SortedStableFunc(slices.Values(p.busy[order]), func(a, b sighting) int { return cmp.Compare(a.at, b.at) })
	before := map[call]int{}
	for _, s := range last {
		nth, other := before[s.call], s.call
		before[s.call]++
		other.empty = !s.empty
		resting := count(p.idle, func(seen []sighting) bool { return times(seen, s.call) > 0 })
		lacking := count(p.busy, func(seen []sighting) bool { return times(seen, s.call) <= nth })
		switch {
		case lacking > 1, lacking == 1 && !s.own:
		case !s.own && 2*resting > len(p.idle), s.empty && (resting > 0 || times(last, other) > 0):
		default:
			polled := polls[call{service: s.service, name: s.name}] || slices.ContainsFunc(slices.Concat(p.busy, p.idle), func(seen []sighting) bool { return times(seen, other) > 0 })
			steps = append(steps, Step{
				Process: s.process, Service: s.service, Name: s.name, Detail: cmp.Or(s.writes, s.step.About), SQL: s.step.SQL,
				Takes: s.step.Takes, NoReply: s.step.NoReply, call: s.call, nth: nth, at: s.at, own: s.own, job: s.step.Job, polled: polled,
				refusable: s.step.Refusable,
			})
		}
	}
	return steps
}

// covers reports whether another call is the same. One without a target covers all targets.
func (c call) covers(other call) bool {
	if c.target == "" {
		other.target = ""
	}
	return c == other
}

func times(seen []sighting, c call) int {
	return count(seen, func(s sighting) bool { return c.covers(s.call) })
}

func count[T any](all []T, is func(T) bool) (n int) {
	for _, v := range all {
		if is(v) {
			n++
		}
	}
	return n
}
