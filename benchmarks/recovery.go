package benchmarks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"mailproof/harness/evidence"
)

// recoverySection reads the evidence of earlier chaos runs.
func (r *runner) recoverySection(context.Context) error {
	if len(r.cfg.From) == 0 && len(r.cfg.Only) > 0 {
		r.say("recovery: nothing to read; name the folder of a chaos run with --from")
	}
	var errs []error
	for _, dir := range r.cfg.From {
		files, err := filepath.Glob(filepath.Join(dir, "*", evidence.FileName))
		if err != nil {
			return fmt.Errorf("--from %s: %w", dir, err)
		}
		for _, f := range files {
			h, err := evidence.Load(f)
			if err != nil {
				errs = append(errs, err)
				continue
			}
			r.result.Recovery = append(r.result.Recovery, recoveryOf(h, filepath.Base(filepath.Dir(f)))...)
		}
	}
	slices.SortStableFunc(r.result.Recovery, func(a, b RecoveryGap) int { return cmp.Compare(a.Variant, b.Variant) })
	return errors.Join(errs...)
}

// gap is a stretch without a delivery while a confirmed email waited.
type gap struct{ from, to int64 }

// recoveryOf returns the longest gap around each fault of one variant; nothing if no
// email was delivered at all. Only the variant's folder tells "idempotent-http" from "idempotent".
func recoveryOf(h *evidence.History, folder string) []RecoveryGap {
	gaps, delivered := gapsOf(h)
	if h.Meta == nil || delivered == 0 {
		return nil
	}
	faults := slices.DeleteFunc(slices.Clone(h.Faults), func(f evidence.Fault) bool {
		return f.Outcome != evidence.Installed || f.Start == 0
	})
	firstFault := h.End
	for _, f := range faults {
		firstFault = min(firstFault, f.Start)
	}
	baseline := longest(gaps, func(g gap) bool { return g.to <= firstFault })
	variant := h.Meta.Policy
	if rest, ok := strings.CutPrefix(folder, h.Meta.Scenario+"-"+variant); ok {
		variant += rest
	}
	var out []RecoveryGap
	for _, f := range faults {
		during := longest(gaps, func(g gap) bool { return g.to >= f.Start && g.from <= max(f.Start, f.End) })
		out = append(out, RecoveryGap{
			Variant: h.Meta.Scenario + "/" + variant, Fault: f.Name, Injections: f.Count, Delivered: delivered,
			BaselineMillis: baseline, FaultMillis: during,
		})
	}
	return out
}

// longest of the gaps that count, in milliseconds.
func longest(gaps []gap, counts func(gap) bool) float64 {
	var top int64
	for _, g := range gaps {
		if counts(g) {
			top = max(top, g.to-g.from)
		}
	}
	return float64(top) / float64(time.Millisecond)
}

// gapsOf returns the gaps of a run and the number of delivered emails. A gap begins
// with a delivery after which emails still wait, or with a confirmation when none
// waited before. An email that was never delivered is left out.
func gapsOf(h *evidence.History) (gaps []gap, delivered int) {
	first := map[string]int64{} // key → its first delivery
	for _, a := range h.Attempts {
		if a.Stored && a.Key != "" {
			at := max(a.DotAt, a.From)
			if known, ok := first[a.Key]; !ok || at < known {
				first[a.Key] = at
			}
		}
	}
	type event struct {
		at      int64
		waiting int // +1 for a confirmation, −1 for a delivery
	}
	var events []event
	for _, op := range h.Ops {
		at, ok := first[op.Key]
		if op.Name != "confirm" || !ok {
			continue
		}
		delete(first, op.Key) // a repeated confirmation counts once
		delivered++
		events = append(events, event{min(op.Intended, at), 1}, event{at, -1})
	}
	slices.SortStableFunc(events, func(a, b event) int { return cmp.Compare(a.at, b.at) })
	waiting, since := 0, int64(0)
	for _, e := range events {
		if e.waiting < 0 {
			gaps = append(gaps, gap{since, e.at})
		}
		if e.waiting < 0 || waiting == 0 {
			since = e.at
		}
		waiting += e.waiting
	}
	return gaps, delivered
}
