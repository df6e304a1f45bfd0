package judge

import (
	"cmp"
	"fmt"
	"slices"

	"mailproof/apptest/facts"
	"mailproof/apptest/record"
	"mailproof/harness/verify"
)

// atRandom is the fault that strikes somewhere else with each seed.
const atRandom = "killed-at-random"

// describes reports whether an entry has the id and the place of a cause. A place that is not known fits any.
func describes(k record.Known, c cause) bool { return k.ID == string(c.id) && samePlace(k, c) }

// covers is [describes], but an id that the cause had in an earlier release fits too.
func covers(k record.Known, c cause) bool {
	return describes(k, c) || (slices.Contains(c.formerIDs, defect(k.ID)) && samePlace(k, c))
}

// hasSymptom reports whether an entry has the symptom of a cause under this very fault, and its place. Only a run
// that has broken no step or service may leave the place open.
func hasSymptom(k record.Known, c cause, r *facts.Record) bool {
	everywhere := slices.Contains(k.Faults, facts.NoFault) && c.id == repeated // a race that needs no fault
	ownFault := slices.Contains(k.Faults, r.FaultName()) || everywhere
	openPlace := c.place == "" && r.Breaks == nil
	ownPlace := k.Place == "" || k.Place == c.place || openPlace
	return c.id.hasSymptomOf(defect(k.ID)) && ownFault && ownPlace
}

func samePlace(k record.Known, c cause) bool {
	return k.Place == c.place || k.Place == "" || c.place == ""
}

// accepts also compares the fault, unless chance decides: a defect that needs no fault can show in any run.
func accepts(k record.Known, c cause, r *facts.Record) bool {
	ofSingleOrder := r.Fault == facts.SingleOrder || slices.Equal(k.Faults, []string{facts.SingleOrder})
	if ofSingleOrder && c.id == lostWithoutFault { // that is no chance, and says nothing about the other runs
		return covers(k, c) && slices.Contains(k.Faults, r.FaultName())
	}
	anyFault := r.Fault == atRandom || c.id == lostWithoutFault || slices.Contains(k.Faults, facts.NoFault)
	if covers(k, c) && (anyFault || slices.Contains(k.Faults, r.FaultName())) {
		return true
	}
	return hasSymptom(k, c, r)
}

func (j *judgement) knownAs(f finding) *record.Known {
	for i, k := range j.Baseline {
		if !accepts(k, f.cause, j.Record) {
			continue
		}
		span := j.span(f)
		if len(k.Steps) == 0 || len(span) == 0 || slices.ContainsFunc(span, func(c facts.Case) bool { return lists(k, c) }) {
			return &j.Baseline[i]
		}
	}
	return nil
}

// lists reports whether an entry has the step of a case, under its name or that of earlier releases.
func lists(k record.Known, c facts.Case) bool {
	return slices.Contains(k.Steps, c.StepName()) || slices.Contains(k.Steps, c.FormerName())
}

// span returns the consecutive steps of a process at which a finding shows, nil if it belongs to no step. A harmless
// step separates two defects. A single step cannot identify one, because runs learn slightly different steps.
func (j *judgement) span(f finding) (steps []facts.Case) {
	r, reached := j.Run, false
	ofOneEmail := f.place != "" && f.mail != nil && f.id != sendingStops
	if !ofOneEmail || len(r.Orders) == 0 || !slices.Contains(facts.StepFaults, r.Fault) {
		return nil
	}
	own := facts.Filter(r.Cases, func(c facts.Case) bool { return c.Process() == f.place })
	slices.SortStableFunc(own, facts.ByPosition)
	for _, c := range own {
		same := func(g finding) bool { // a step may be broken in two ways
			return g.id == f.id && g.mail != nil && slices.ContainsFunc(own, func(o facts.Case) bool { return o.Label == c.Label && o.Met(g.mail.Recipient) })
		}
		switch {
		case slices.ContainsFunc(j.findings, same):
			steps, reached = append(steps, c), reached || same(f)
		case c.AtStatement():
		case reached:
			return steps
		default:
			steps = nil
		}
	}
	if !reached {
		return nil
	}
	return steps
}

// test is the judgements of all runs, first those without a fault.
type test struct {
	Learned
	model *facts.Model
	runs  []*judgement
	// single is the run with a single order, nil if it shows nothing.
	single *judgement
	// faults has the first run of each fault.
	faults []*judgement
}

func judgeAll(m *facts.Model, l Learned, records []Record) test {
	t := test{Learned: l, model: m}
	for _, r := range l.Runs {
		t.runs = append(t.runs, judgeRun(m, facts.Record(r).Unswept()))
	}
	t.single = judgeSingleOrder(m, l)
	if t.single != nil {
		t.runs = append(t.runs, t.single)
	}
	for _, r := range facts.RecordsOf(records) {
		first := judgeFault(m, r)
		t.faults, t.runs = append(t.faults, first), append(t.runs, first.parts()...)
	}
	for _, j := range t.runs {
		j.beside = t.runs
	}
	return t
}

// cleared reports whether a fault was tried in full, and has not shown an entry.
func (t test) cleared(k record.Known, fault string) bool {
	return t.tried(k, fault) && !slices.ContainsFunc(t.runs, func(j *judgement) bool { return j.FaultName() == fault && j.shows(k, describes) })
}

func (t test) tried(k record.Known, fault string) (ran bool) {
	for _, j := range t.runs {
		r := j.Run
		if r.FaultName() != fault {
			continue
		}
		partly := r.Breaks != nil && (t.OnlyStep != "" || slices.ContainsFunc(r.AllCases(), func(c facts.Case) bool {
			elsewhere := c.Rejected && c.AtStep() && len(k.Steps) > 0 && !lists(k, c)
			return c.Untried != "" && !elsewhere && (k.Place == "" || k.Place == cmp.Or(c.Process(), c.Label))
		}))
		invalid, skipped := j.rule.verdict == verify.Invalid || j.has(verify.Invalid), j.rule.verdict == verify.SkippedRun || r.Skipped != ""
		if k.ID == string(retriesStop) && whyRetryUnshown(r) != "" {
			return false
		}
		if partly || invalid || skipped {
			return false
		}
		ran = true
	}
	return ran
}

func (j *judgement) shows(k record.Known, fits func(record.Known, cause) bool) bool {
	return slices.ContainsFunc(j.findings, func(f finding) bool { return fits(k, f.cause) })
}

func (j *judgement) showsSymptom(k record.Known) bool {
	return slices.ContainsFunc(j.findings, func(f finding) bool { return hasSymptom(k, f.cause, j.Record) })
}

// gone reports whether all faults of an entry have run, and no run has shown it.
func (t test) gone(k record.Known) bool {
	return !slices.ContainsFunc(k.Faults, func(fault string) bool { return !t.cleared(k, fault) }) &&
		!slices.ContainsFunc(t.runs, func(j *judgement) bool { return j.shows(k, covers) || j.showsSymptom(k) })
}

// byChance reports whether a test can miss an entry although its defect is still there.
func byChance(k record.Known) bool {
	rareLoss := k.ID == string(lostWithoutFault) && !slices.Equal(k.Faults, []string{facts.SingleOrder})
	return rareLoss || slices.Equal(k.Faults, []string{atRandom})
}

// goneNotes name the entries that no longer occur.
func (t test) goneNotes() (notes []string) {
	for _, k := range t.KnownFindings() {
		name := either(k.Place != "", k.ID+" in "+k.Place, k.ID)
		then := either(byChance(k), "It depends on chance: remove it yourself once it is fixed.", "--update-baseline removes it.")
		if t.gone(k) {
			notes = append(notes, fmt.Sprintf("The baseline's entry %s no longer occurs. %s", name, then))
		}
	}
	return notes
}

// Baseline returns the entries that accept the findings of a test, the most harmful first. Of l.Baseline it
// keeps the reasons, and what the test has not tried. It takes nothing from an invalid run.
func Baseline(l Learned, records []Record) []record.Known {
	old := l.KnownFindings()
	all := slices.Clone(old)
	l.Baseline = nil
	t := judgeAll(facts.ModelOf(l), l, records)
	for i, k := range all {
		all[i].Faults = slices.DeleteFunc(slices.Clone(k.Faults), func(fault string) bool { return !byChance(k) && t.cleared(k, fault) })
	}
	for _, placed := range []bool{true, false} { // so that a finding without a place joins one that has it
		for _, j := range t.runs {
			for _, group := range j.groups() {
				f := group[0]
				counts := j.rule.verdict != verify.Invalid && (f.verdict == verify.Fail || f.verdict == verify.Undecided)
				if counts && (f.place != "") == placed {
					all = j.enter(all, group, old)
				}
			}
		}
	}
	all = slices.DeleteFunc(all, func(k record.Known) bool { return len(k.Faults) == 0 })
	for i, k := range all {
		all[i].Steps = t.stepsOf(k)
	}
	slices.SortStableFunc(all, func(a, b record.Known) int {
		return cmp.Or(defect(a.ID).rank()-defect(b.ID).rank(), cmp.Compare(a.Place, b.Place))
	})
	return all
}

// stepsOf lists the steps that have shown an entry. It keeps the old ones unless all were tried.
func (t test) stepsOf(k record.Known) (steps []string) {
	untried := func(fault string) bool { return slices.Contains(facts.StepFaults, fault) && !t.tried(k, fault) }
	if slices.ContainsFunc(k.Faults, untried) {
		steps = slices.Clone(k.Steps)
	}
	for _, j := range t.runs {
		for _, f := range j.findings {
			if describes(k, f.cause) && j.rule.verdict != verify.Invalid {
				steps = union(steps, facts.Map(j.span(f), facts.Case.StepName)...)
			}
		}
	}
	slices.Sort(steps)
	return steps
}

// enter adds the run's fault to the entry of some findings. Of several, that is the one which has the fault, or else the
// last. A new entry takes the reason of an old one that it replaces.
func (j *judgement) enter(all []record.Known, group []finding, old []record.Known) []record.Known {
	c := group[0].cause
	fault := j.FaultName()
	at := -1
	for i, k := range all {
		if describes(k, c) && (at < 0 || !slices.Contains(all[at].Faults, fault)) {
			at = i
		}
	}
	if at < 0 {
		added := record.Known{ID: string(c.id)}
		if replaced, ok := facts.Find(old, func(k record.Known) bool { return covers(k, c) || hasSymptom(k, c, j.Record) }); ok {
			added.Reason = replaced.Reason
		}
		at, all = len(all), append(all, added)
	}
	k := &all[at]
	k.Place = cmp.Or(k.Place, c.place)
	k.Finding = cmp.Or(k.Finding, title(j.Run, group))
	k.Faults = union(k.Faults, fault)
	slices.Sort(k.Faults)
	return all
}
