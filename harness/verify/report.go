package verify

import (
	"fmt"

	"mailproof/harness/evidence"
)

// Report collects what one check finds. Each finding names an email by its key, or the whole run by "".
//
// Each failure says whether a timeout or slowness can explain it, and in which span of time. There is no default:
//
//   - [Report.Breach]: nothing explains it, such as an email that is gone or a duplicate that the policy forbids;
//   - [Report.Missed]: a time limit was missed;
//   - [Report.Slowed]: it can follow from a timeout, such as a further claim or a late count;
//   - [Report.Behind]: it is a final state that more work could make right.
//
// No check looks at the machine. [MissedLimit] does that for the last three.
type Report struct {
	// Figures are shared by all checks of a run.
	Figures *Figures

	check    string
	slowness *slownessRules
	out      Outcome
}

// Looked counts n more pieces of evidence as evaluated.
func (r *Report) Looked(n int) { r.out.Looked += n }

// Measure adds a figure that is shown beside the verdict.
func (r *Report) Measure(name string, value float64, unit, note string) {
	r.Figures.Measured = append(r.Figures.Measured, Measurement{Name: name, Value: value, Unit: unit, Note: note})
}

// Breach reports a failure that no timeout and no slowness can explain.
func (r *Report) Breach(key, format string, args ...any) {
	f := r.finding(key, format, args...)
	f.Verdict = Fail
	r.add(f)
}

// Missed reports a time limit that began at from and was still missed at to.
func (r *Report) Missed(from, to int64, key, format string, args ...any) {
	r.add(r.slowness.machine.missed(r.finding(key, format, args...), from, to))
}

// Slowed reports a failure that slowness in the span can explain. The zero span means that the evidence rules
// slowness out.
func (r *Report) Slowed(during evidence.Span, key, format string, args ...any) {
	r.add(r.slowness.slowed(r.finding(key, format, args...), during))
}

// Behind reports a final state that more work could make right. That is no failure of a system which was still
// working, or which the scenario has left broken.
func (r *Report) Behind(key, format string, args ...any) {
	r.add(r.slowness.behind(r.finding(key, format, args...)))
}

// Find reports what is no failure of the system.
func (r *Report) Find(v Verdict, key, format string, args ...any) {
	r.add(NoFailure(r.finding(key, format, args...), v))
}

// HasFindings reports whether the check has reported anything yet.
func (r *Report) HasFindings() bool { return len(r.out.Findings) > 0 }

func (r *Report) skip(format string, args ...any) { r.out.Skipped = fmt.Sprintf(format, args...) }

func (r *Report) finding(key, format string, args ...any) Finding {
	return Finding{Invariant: r.check, Key: key, Text: fmt.Sprintf(format, args...)}
}

func (r *Report) add(f Finding) { r.out.Findings = append(r.out.Findings, f) }

// NoFailure returns the finding f with the verdict v. [Fail] is an error of the check, which has not said whether slowness
// can explain the finding.
func NoFailure(f Finding, v Verdict) Finding {
	f.Verdict = v
	if v == Fail {
		f.Verdict = HarnessError
		f.Text += "; the check must report this failure with breach, missed or slowed"
	}
	return f
}
