package runner

import (
	"context"
	"fmt"
	"slices"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/verify"
	"mailproof/harness/verify/scenariocheck"
)

// ownSchedule is the name under which a schedule runs that is no built-in scenario.
const ownSchedule = "schedule"

// atState lets fault number n of a schedule wait for [Scheduled.When] after its preparation. If the state does not
// come, the fault begins all the same, and both its witness and a warning say so.
func (s *states) atState(o faults.Outage, n int, f Scheduled) faults.Outage {
	if f.When == "" {
		return o
	}
	missed := fmt.Sprintf("no email became %s within %.0f s", f.When, whenBound.Seconds())
	var came bool
	prepare := o.Prepare
	o.Prepare = func(ctx context.Context) error {
		if err := prepare(ctx); err != nil {
			return err
		}
		came = s.await(ctx, f.When)
		return ctx.Err()
	}
	inject := o.Inject
	o.Inject = func(ctx context.Context) (faults.Witness, error) {
		if came {
			return inject(ctx)
		}
		s.warn(fmt.Sprintf("fault %d (%s): %s, so the fault began without one", n, f.Name, missed))
		w, err := inject(ctx)
		if w.Text != "" {
			w.Text += "; " + missed
		}
		return w, err
	}
	return o
}

func (s *states) warn(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.missed = append(s.missed, text)
}

// warnings name the faults whose state never came.
func (s *states) warnings() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(slices.Values(s.missed))
}

// lateFaultWarnings name the faults that began after the last email had ended. A fault after the last customer is
// not late as long as an email waits for its retry.
func lateFaultWarnings(e *verify.Evidence) (all []string) {
	began, _, hasFaults := e.Phase("faults")
	ended, ok := lastEmailEnd(e)
	if !hasFaults || !ok {
		return nil
	}
	for _, f := range e.Faults {
		if f.Start > ended {
			all = append(all, fmt.Sprintf("the fault %s met no email in progress: the fault began at %.1f s, and the last email had ended at %.1f s",
				f.Name, evidence.Seconds(f.Start-began), evidence.Seconds(ended-began)))
		}
	}
	return all
}

// lastEmailEnd returns the time of the last attempt or change of state. ok is false if there was no email, or if one
// never ended.
func lastEmailEnd(e *verify.Evidence) (end int64, ok bool) {
	for _, m := range e.Mails.All {
		asked := verify.FirstAcknowledged(m)
		if asked != nil && scenariocheck.BookedForReader(e.History, asked.Intended) {
			continue
		}
		if asked != nil && verify.IsUnfinished(m.State()) {
			return 0, false
		}
		for _, a := range m.Attempts {
			end = max(end, a.To)
		}
		for _, tr := range m.Transitions {
			if tr.From != tr.To {
				end = max(end, tr.At)
			}
		}
	}
	return end, end > 0
}
