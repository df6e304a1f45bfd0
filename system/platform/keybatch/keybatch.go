// Package keybatch divides a batch of events into rounds, each of which one statement can apply.
//
// A statement changes a row only once, so the events of a round share no key, and those of one key
// are in successive rounds. Events are idempotent, so a repeat is in no round. With the key as a
// letter, the batch a1 b1 a1 a2 c1 has the rounds [a1 b1 c1] and [a2].
package keybatch

// Plan holds positions in a batch.
type Plan struct {
	Rounds [][]int
	// Original has, for each event, the first one that is equal to it. That is the event itself unless it is a repeat.
	Original []int
}

// Of plans the rounds of a batch.
func Of[E comparable](events []E, keysOf func(E) []string) Plan {
	plan := Plan{Original: make([]int, len(events))}
	originals := make(map[E]int, len(events))
	nextRound := make(map[string]int, len(events))
	for i, event := range events {
		if original, isRepeat := originals[event]; isRepeat {
			plan.Original[i] = original
			continue
		}
		originals[event] = i
		plan.Original[i] = i

		keys := keysOf(event)
		round := 0
		for _, key := range keys {
			round = max(round, nextRound[key])
		}
		for _, key := range keys {
			nextRound[key] = round + 1
		}
		if round == len(plan.Rounds) {
			plan.Rounds = append(plan.Rounds, nil)
		}
		plan.Rounds[round] = append(plan.Rounds[round], i)
	}
	return plan
}

// Pick returns the events at the given positions.
func Pick[E any](events []E, positions []int) []E {
	picked := make([]E, len(positions))
	for i, position := range positions {
		picked[i] = events[position]
	}
	return picked
}
