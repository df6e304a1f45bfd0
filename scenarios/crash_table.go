package scenarios

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"mailproof/harness/evidence"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/internal/plural"
	"mailproof/reports"
)

// CrashCell is one cell of the crash table, as a run shows it.
type CrashCell struct {
	Point  CrashPoint
	Policy string
	Act    string // kill, pause
	// Verdict of the cell: what was found of its emails, invalid if the process
	// was not seen at the point.
	Verdict verify.Verdict
	Hits    int // how often the process was killed or paused there
	Mails   int
	Extra   int // duplicates: attempts that stored an email again
	States  map[string]int
	// Found are the findings of its emails, and why it is invalid.
	Found []string
}

func (c CrashCell) key() string { return c.Policy + " " + faultOf(c.Point, c.Act) }

// CrashTable is the cells of one or more runs; of several runs of a cell the
// last counts.
type CrashTable struct {
	cells map[string]CrashCell
	// Runs are the runs that it was made from, in the order of reading.
	Runs []summary.Run
	// Loose are findings that belong to no cell, so they fail the whole table. The last run of each
	// variant counts.
	Loose []string
	// excused are those of Loose that a busy machine can explain.
	excused map[string]bool
}

// Add evaluates the run in the folder again from its evidence, and takes its cells.
func (t *CrashTable) Add(dir string) error {
	sum, err := EvaluateAgain(dir)
	if err != nil {
		return err
	}
	t.Runs = append(t.Runs, sum)
	for _, sc := range sum.Scenarios {
		if !strings.HasPrefix(sc.Name, "crash-") || sc.Dir == "" {
			continue
		}
		h, err := evidence.Load(filepath.Join(dir, sc.Dir, evidence.FileName))
		if err != nil {
			return err
		}
		t.add(h, sc)
	}
	return nil
}

func (t *CrashTable) add(h *evidence.History, sc summary.Scenario) {
	if t.cells == nil {
		t.cells = map[string]CrashCell{}
		t.excused = map[string]bool{}
	}
	of := sc.Name + "/" + sc.Policy + ": "
	t.Loose = slices.DeleteFunc(t.Loose, func(text string) bool { return strings.HasPrefix(text, of) })
	cells := crashCellsOf(h, sc.Findings)
	owned := map[string]bool{}
	// Evidence that is not whole proves nothing of any cell.
	broken := slices.ContainsFunc(sc.Findings, func(f verify.Finding) bool { return f.Verdict == verify.HarnessError })
	for _, c := range cells {
		if broken {
			c.Verdict = verify.Worse(c.Verdict, verify.HarnessError)
		}
		t.cells[c.key()] = c
		for _, text := range c.Found {
			owned[text] = true
		}
	}
	for _, f := range sc.Findings {
		if text := findingLine(f); !owned[text] {
			t.Loose = append(t.Loose, of+text)
			t.excused[of+text] = f.Verdict == verify.Invalid && sc.Machine != ""
		}
	}
}

func findingLine(f verify.Finding) string {
	return strings.TrimSpace(fmt.Sprintf("%s %s %s: %s", f.Verdict, f.Invariant, f.Key, f.Text))
}

// crashCellsOf reads the cells from one history and what was found of it.
func crashCellsOf(h *evidence.History, findings []verify.Finding) []CrashCell {
	points := map[string]CrashPoint{}
	for _, p := range CrashPoints() {
		for _, act := range []string{actKill, actPause} {
			points[faultOf(p, act)] = p
		}
	}
	var cells []CrashCell
	owner := map[string]int{} // email → its cell
	for _, f := range h.Faults {
		p, ok := points[crashPointToday(f.Name)]
		if !ok {
			continue
		}
		c := CrashCell{
			Point: p, Policy: h.Meta.Policy, Act: f.Name[strings.LastIndexByte(f.Name, ' ')+1:], Verdict: verify.Pass,
			Hits: f.Count, Mails: len(f.Keys), States: map[string]int{},
		}
		if f.Outcome != evidence.Installed || f.Witness == "" || f.Count == 0 {
			c.Verdict = verify.Invalid
			c.Found = append(c.Found, "the process was not seen there: "+cmp.Or(f.Reason, "no witness"))
		}
		for _, k := range f.Keys {
			owner[k] = len(cells)
		}
		cells = append(cells, c)
	}
	countCopies(h, owner, cells)
	for _, f := range findings {
		i, ok := owner[f.Key]
		if !ok {
			i = slices.IndexFunc(cells, func(c CrashCell) bool { return strings.Contains(f.Text, "fault "+faultOf(c.Point, c.Act)+" ") })
			if i < 0 {
				continue
			}
		}
		cells[i].Verdict = verify.Worse(cells[i].Verdict, f.Verdict)
		cells[i].Found = append(cells[i].Found, findingLine(f))
	}
	return cells
}

func countCopies(h *evidence.History, owner map[string]int, cells []CrashCell) {
	copies := map[string]int{}
	for _, a := range h.Attempts {
		if i, ok := owner[a.Key]; ok && a.Stored {
			if copies[a.Key]++; copies[a.Key] > 1 {
				cells[i].Extra++
			}
		}
	}
	if h.Final == nil {
		return
	}
	for _, row := range h.Final.Rows {
		if i, ok := owner[row.Key]; ok {
			cells[i].States[row.State]++
		}
	}
}

// Cells in the order of the table.
func (t *CrashTable) Cells() []CrashCell {
	var all []CrashCell
	for _, p := range CrashPoints() {
		for _, act := range []string{actKill, actPause} {
			for _, policy := range crashPolicies {
				if c, ok := t.cells[policy+" "+faultOf(p, act)]; ok {
					all = append(all, c)
				}
			}
		}
	}
	return all
}

var crashPolicies = []string{"at-least-once", "at-most-once", "idempotent"}

// Has reports whether the table holds a green cell there: what a resumed run
// need not make again.
func (t *CrashTable) Has(policy string, p CrashPoint, act string) bool {
	c, ok := t.cells[policy+" "+faultOf(p, act)]
	return ok && c.Verdict == verify.Pass
}

// Verdict of the whole: a cell that was not run makes it invalid.
func (t *CrashTable) Verdict() verify.Verdict {
	worst := verify.Pass
	for _, p := range CrashPoints() {
		for _, act := range []string{actKill, actPause} {
			for _, policy := range crashPolicies {
				if !p.under(policy) {
					continue
				}
				c, ok := t.cells[policy+" "+faultOf(p, act)]
				if !ok {
					c.Verdict = verify.Invalid
				}
				worst = verify.Worse(worst, c.Verdict)
			}
		}
	}
	for _, text := range t.Loose {
		if !t.excused[text] {
			return verify.Fail
		}
		worst = verify.Worse(worst, verify.Invalid)
	}
	return worst
}

// Markdown is the table for people: a summary, the matrix, and what was found.
func (t *CrashTable) Markdown() string {
	cells := t.Cells()
	var b strings.Builder
	b.WriteString("# The crash table\n\n" + crashIntro + "\n")
	t.writeSummary(&b, cells)
	t.writeMatrix(&b)
	t.writeElsewhere(&b)
	t.writeFound(&b, cells)
	return b.String()
}

const crashIntro = `A *crash point* is a place between two steps on the way of an email. At each one, a process is lost, and then every email is
checked. ` + "`make crash-table`" + ` writes this page.

- **kill:** the process gets SIGKILL at the crash point, and is started again.
- **pause:** the process gets SIGSTOP at the crash point. It resumes after its lease or session has expired and another process has
  taken over. It must do no harm.

A *cell* is one kill or one pause at one crash point, under one policy. Each crash point has both cells for each of its policies.
**The last column names only the cells that had duplicates, did not pass or were not run.** All other cells passed without a duplicate.

- Two bookingd and two notifyd processes run. For each cell, at least six bookings or requests are sent, until the chosen process reaches
  the crash point.
- A cell is ` + "`invalid`" + ` if there is no proof that the process was there.
- Every duplicate needs a cause that the policy allows, and the general checks of all scenarios apply too.
- Crash points exist only in a build with the tag ` + "`failpoint`" + `, not in the release build. At the steps of an SMTP session, the fake
  mail server pauses the session instead.
- To run one cell again: ` + "`bin/mailproof crash-table --point CRASH_POINT --policy POLICY --act ACT`" + `.
`

func (t *CrashTable) writeSummary(b *strings.Builder, cells []CrashCell) {
	planned, green, hits, mails, extra := 0, 0, 0, 0, 0
	for _, p := range CrashPoints() {
		for _, policy := range crashPolicies {
			if p.under(policy) {
				planned += 2
			}
		}
	}
	for _, c := range cells {
		if c.Verdict == verify.Pass {
			green++
		}
		hits, mails, extra = hits+c.Hits, mails+c.Mails, extra+c.Extra
	}
	fmt.Fprintf(b, "**%d of %d cells passed**, at %d crash points. Processes were killed or paused %d times, while %d emails were on their way. There were %d duplicates; in every passed cell, their cause is known.\n\n",
		green, planned, len(CrashPoints()), hits, mails, extra)
	writeFinalStates(b, cells)
	for _, r := range t.Runs {
		fmt.Fprintf(b, "- run of %.0f s on %s by %s, seed %d: Postgres %s, RabbitMQ %s ×3, Kafka %s; `%s`\n",
			r.Seconds, reports.RunDate(r.RunID), cmp.Or(r.Program, "an earlier release"), r.Seed, r.Versions.Postgres, r.Versions.RabbitMQ, r.Versions.Kafka, plainCommand(r.Command))
	}
	b.WriteString("\n")
}

// writeFinalStates shows what each policy costs, such as the emails that at-most-once leaves UNKNOWN.
func writeFinalStates(b *strings.Builder, cells []CrashCell) {
	b.WriteString("Some crash points are on the path of an email that is cancelled, rejected or expired, or whose reply is lost. The emails ended in these states:\n\n")
	b.WriteString("| policy | final states |\n|---|---|\n")
	for _, policy := range crashPolicies {
		totals := map[string]int{}
		for _, c := range cells {
			if c.Policy != policy {
				continue
			}
			for state, n := range c.States {
				totals[state] += n
			}
		}
		var counts []string
		for _, state := range slices.Sorted(maps.Keys(totals)) {
			counts = append(counts, fmt.Sprintf("%d %s", totals[state], strings.ToUpper(state)))
		}
		fmt.Fprintf(b, "| %s | %s |\n", policy, cmp.Or(strings.Join(counts, ", "), "no emails"))
	}
	b.WriteString("\n")
}

// plainCommand replaces the program's folder by bin/.
func plainCommand(command string) string {
	program, rest, _ := strings.Cut(command, " ")
	return "bin/" + filepath.Base(program) + " " + rest
}

func (t *CrashTable) writeMatrix(b *strings.Builder) {
	group, begun := "", map[string]bool{}
	points := CrashPoints()
	for i, p := range points {
		if p.Group != group {
			group = p.Group
			more := ""
			if begun[group] {
				more = ", continued"
			}
			begun[group] = true
			fmt.Fprintf(b, "## %s%s\n\n| crash point | between | policies | duplicates and problems |\n|---|---|---|---|\n", groupTitle(group), more)
		}
		policies := slices.DeleteFunc(slices.Clone(crashPolicies), func(policy string) bool { return !p.under(policy) })
		fmt.Fprintf(b, "| `%s` | %s | %s | %s |\n", p.ID(), p.Between, strings.Join(policies, ", "), t.remarks(p, policies))
		if i+1 == len(points) || points[i+1].Group != group {
			b.WriteString("\n")
		}
	}
}

func groupTitle(group string) string {
	for _, s := range crashes(Draw{}) {
		if s.Name == "crash-"+group {
			return s.Name + ": " + strings.TrimPrefix(s.Title, crashTitle)
		}
	}
	return group
}

// remarks describes the cells of a crash point, except those that passed without a duplicate.
func (t *CrashTable) remarks(p CrashPoint, policies []string) string {
	const notRun = "*not run*"
	var remarks []string
	anyRan := false
	for _, policy := range policies {
		for _, act := range []string{actKill, actPause} {
			remark := notRun
			if c, ran := t.cells[policy+" "+faultOf(p, act)]; ran {
				anyRan = true
				remark = c.remark()
			}
			if remark != "" {
				remarks = append(remarks, fmt.Sprintf("%s under %s: %s", act, policy, remark))
			}
		}
	}
	if !anyRan {
		return notRun
	}
	return strings.Join(remarks, "; ")
}

func (c CrashCell) remark() string {
	var words []string
	if c.Verdict != verify.Pass {
		words = append(words, "**"+string(c.Verdict)+"**")
	}
	if c.Extra > 0 {
		words = append(words, plural.Count(c.Extra, "duplicate"))
	}
	return strings.Join(words, ", ")
}

func (t *CrashTable) writeElsewhere(b *strings.Builder) {
	others := elsewhere()
	if len(others) == 0 {
		return
	}
	b.WriteString("## Crash points that are not in the matrix\n\n")
	for _, name := range slices.Sorted(maps.Keys(others)) {
		fmt.Fprintf(b, "- `%s`: %s\n", name, others[name])
	}
	b.WriteString("\n")
}

func (t *CrashTable) writeFound(b *strings.Builder, cells []CrashCell) {
	if len(t.Loose) > 0 {
		b.WriteString("## Findings about the whole run\n\n")
		for _, text := range t.Loose {
			b.WriteString("- " + text + "\n")
		}
		b.WriteString("\n")
	}
	red := slices.DeleteFunc(slices.Clone(cells), func(c CrashCell) bool { return c.Verdict == verify.Pass })
	if len(red) == 0 {
		return
	}
	b.WriteString("## Cells that did not pass\n\n")
	for _, c := range red {
		fmt.Fprintf(b, "- `%s` %s under %s: %s\n", c.Point.ID(), c.Act, c.Policy, c.Verdict)
		for _, text := range c.Found {
			b.WriteString("  - " + strings.ReplaceAll(text, "\n", " ") + "\n")
		}
	}
	b.WriteString("\n")
}
