package faults

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"mailproof/internal/sleep"
)

// Inputs hands inputs to the system that no client of it makes, one after the other.
type Inputs struct {
	*series[string] // where each input went
}

// NewInputs prepares count inputs, one per interval every. put makes the n-th input and returns
// its kind, such as "events". An error of put ends the fault.
func NewInputs(name string, every time.Duration, count int, put func(ctx context.Context, n int) (kind string, err error)) *Inputs {
	i := &Inputs{}
	i.series = newSeries[string](name, "inputs", count, func(ctx context.Context) error {
		began := time.Now()
		for n := range count {
			if !sleep.For(ctx, time.Until(began.Add(time.Duration(n+1)*every))) {
				return ctx.Err()
			}
			kind, err := put(ctx, n)
			if err != nil {
				return fmt.Errorf("input %d: %w", n+1, err)
			}
			i.add(kind)
		}
		return nil
	})
	return i
}

// Witness counts what was taken, by where it went. Whether the system continued is for the checks to
// say.
func (i *Inputs) Witness(context.Context) (Witness, error) {
	kinds, err := i.results("inputs")
	if len(kinds) == 0 {
		return Witness{}, err
	}
	counts := map[string]int{}
	for _, d := range kinds {
		counts[d]++
	}
	var text []string
	for _, d := range slices.Sorted(maps.Keys(counts)) {
		text = append(text, fmt.Sprintf("%d %s", counts[d], d))
	}
	return Witness{Text: strings.Join(text, ", "), Count: len(kinds)}, err
}
