//go:build linux

package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jedib0t/go-pretty/v6/text"
	"github.com/spf13/cobra"
	"golang.org/x/term"

	"mailproof/harness/infra/provider"
	"mailproof/harness/runner"
	"mailproof/harness/runner/queue"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/internal/visible"
	"mailproof/reports"
	"mailproof/scenarios/search"
)

const (
	// A log names a new step after announceAfter of silence, and any step after aliveEvery.
	announceAfter, aliveEvery = 10 * time.Second, 30 * time.Second
	// verboseEvery is the pause between two lines about one phase of a variant.
	verboseEvery = 15 * time.Second
	redrawEvery  = 500 * time.Millisecond
)

// screen is what is known of where the output goes.
type screen struct {
	live    bool // a terminal that can redraw a line
	colours bool
	width   int // 0: unbounded
	height  int // 0: unbounded
}

func terminal(out io.Writer) screen {
	f, ok := out.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		return screen{}
	}
	width, height, err := term.GetSize(int(f.Fd()))
	if err != nil || width < 20 {
		width = 80
	}
	dumb := os.Getenv("TERM") == "dumb" || os.Getenv("CI") != ""
	return screen{live: !dumb, colours: !dumb && os.Getenv("NO_COLOR") == "", width: width, height: height}
}

func (s screen) paint(v verify.Verdict) string {
	word := strings.ToUpper(string(v))
	if !s.colours {
		return word
	}
	colour := text.FgYellow
	switch v {
	case verify.Pass:
		colour = text.FgGreen
	case verify.Fail, verify.HarnessError:
		colour = text.FgRed
	}
	return text.Colors{colour, text.Bold}.Sprint(word)
}

// fit wraps a line to the terminal's width. Without a terminal the line is not wrapped, so that
// grep finds it.
func (s screen) fit(line string) string {
	if s.width <= 0 || text.StringWidthWithoutEscSequences(line) <= s.width {
		return line
	}
	first, rest, _ := strings.Cut(text.WrapSoft(line, s.width), "\n")
	rest = strings.Join(strings.Fields(rest), " ")
	return strings.TrimRight(first, " ") + "\n  " + strings.ReplaceAll(trimmedLines(text.WrapSoft(rest, s.width-2)), "\n", "\n  ")
}

func trimmedLines(s string) string {
	all := strings.Split(s, "\n")
	for i := range all {
		all[i] = strings.TrimRight(all[i], " ")
	}
	return strings.Join(all, "\n")
}

func verboseFlag(cmd *cobra.Command, verbose *bool) {
	cmd.Flags().BoolVar(verbose, "verbose", false, "print each step as it happens, and every variant at the end")
}

// progress prints a line for each finished variant. Below these, a terminal shows what goes on now. A
// log gets that only after a silence.
type progress struct {
	out     io.Writer
	screen  screen
	verbose bool
	began   time.Time
	// end removes the live lines, and nothing is drawn after it.
	end func()

	mu          sync.Mutex
	interrupted <-chan struct{}
	doing       func() string // the current step
	announced   bool          // the log has named it
	printed     time.Time
	servers     map[string]string // that are not ready, and their state
	running     []*variantProgress
	done, total int         // variants
	orderedLeft int         // variants of the ordered experiment
	ordered     summary.Run // its results so far
	search      searchProgress
	drawn       int // live lines on the screen
}

type variantProgress struct {
	id             string // "kill-mid-send/at-most-once"
	status         runner.Status
	began, printed time.Time
}

func newProgress(out io.Writer, chosen []runner.Scenario) *progress {
	p := &progress{out: out, screen: terminal(out), began: time.Now(), printed: time.Now(), servers: map[string]string{}}
	for _, s := range chosen {
		p.total += len(s.Variants)
		if reports.IsOrdered(s.Name) {
			p.orderedLeft += len(s.Variants)
		}
	}
	p.doing, p.end = p.starting, func() {}
	return p
}

// watch keeps the display up to date until end is called.
func (p *progress) watch(ctx context.Context, verbose bool) *progress {
	p.verbose, p.interrupted = verbose, ctx.Done()
	quit := make(chan struct{})
	var ticking sync.WaitGroup
	ticking.Go(func() {
		for tick := time.Tick(redrawEvery); ; {
			select {
			case <-tick:
				p.refresh()
			case <-quit:
				return
			}
		}
	})
	p.end = sync.OnceFunc(func() {
		close(quit)
		ticking.Wait()
		_, _ = p.Write(nil)
	})
	return p
}

func variantID(scenario, policy string) string { return scenario + "/" + policy }

// step says what the program does from now on.
func (p *progress) step(text string) { p.changingStep(func() string { return text }) }

// changingStep is a step whose text is made each time that it is shown.
func (p *progress) changingStep(text func() string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.doing, p.announced = text, p.verbose
	p.detailLocked("%s", text())
}

// starting is the step in which servers start and the system is built.
func (p *progress) starting() string {
	var building string
	var names []string
	for _, name := range slices.Sorted(maps.Keys(p.servers)) {
		if p.servers[name] == "building" {
			building = "building the " + name + "; "
		} else {
			names = append(names, name)
		}
	}
	switch {
	case len(names) > 0:
		return building + "starting " + strings.Join(names, ", ")
	case building != "":
		return strings.TrimSuffix(building, "; ")
	default:
		return "preparing the servers"
	}
}

// follow begins the step in which the jobs of a queue run.
func (p *progress) follow(q *queue.Queue) {
	p.changingStep(func() string {
		var parts []string
		if p.total > 0 {
			parts = append(parts, fmt.Sprintf("%d of %d variants", p.done, p.total))
		}
		if text := p.search.String(); text != "" {
			parts = append(parts, text)
		}
		return timeLeft(max(q.Left(), time.Until(p.search.until))) + "; done: " + strings.Join(parts, ", ")
	})
}

// searchUntil says until when the search starts new schedules.
func (p *progress) searchUntil(end time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.search = searchProgress{until: end}
}

// Search comes before and after each schedule.
func (p *progress) Search(now search.Progress) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now.Last != p.search.Last {
		p.detailLocked("undecided %s", visible.Text(now.Last))
	}
	if now.Schedules != p.search.Schedules {
		p.detailLocked("%d schedules, %d emails, %d faults; %d of %d moments visited", now.Schedules, now.Emails, now.Faults, now.Visited, now.Of)
	}
	p.search.Progress = now
}

// Server shows the state of a server that is starting.
func (p *progress) Server(server, state string) {
	if server == provider.Containers { // it announces its images, whose pull may take minutes
		p.line("%s %s", server, state)
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.servers[server] = state; strings.HasPrefix(state, "ready") {
		delete(p.servers, server)
	}
	p.detailLocked("%s %s", server, state)
}

func (p *progress) Begin(_, _ int, s runner.Scenario, v runner.Variant) {
	p.mu.Lock()
	defer p.mu.Unlock()
	id := variantID(s.Name, v.Name())
	p.running = append(p.running, &variantProgress{id: id, began: time.Now(), status: runner.Status{Phase: "start"}})
	p.detailLocked("%s: %s", id, s.Title)
}

// Status comes a few times per second.
func (p *progress) Status(s runner.Status) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, r := range p.running {
		if r.id != variantID(s.Scenario, s.Policy) {
			continue
		}
		if p.verbose && (s.Phase != r.status.Phase || time.Since(r.printed) >= verboseEvery) {
			r.printed = time.Now()
			p.lineLocked("%s: %s", r.id, visible.Text(describe(s, true)))
		}
		if s.Provisional != nil && r.status.Provisional == nil {
			p.lineLocked("%s", provisionalLine(*s.Provisional))
		}
		r.status = s
	}
}

func (p *progress) Done(r summary.Scenario) {
	p.mu.Lock()
	defer p.mu.Unlock()
	id := variantID(r.Name, r.Policy)
	p.running = slices.DeleteFunc(p.running, func(v *variantProgress) bool { return v.id == id })
	switch {
	case r.First != nil && r.Dir == "":
		p.lineLocked("%s has no verdict in a parallel run, and will run again alone", id)
		p.detailLocked("%s", visible.Text(reports.FirstRun(r)))
	case r.Verdict == verify.Undecided && r.Evidence == "":
		p.lineLocked("%s was interrupted", id)
	default:
		p.done++
		p.lineLocked("[%d/%d] %s %s, %.0f s: %s", p.done, p.total, p.screen.paint(r.Verdict), id, r.Seconds, reports.VariantLine(r))
		p.showOrdered(r)
	}
}

// showOrdered prints the verdict of the ordered experiment after its last variant, unless the last screen follows.
func (p *progress) showOrdered(r summary.Scenario) {
	if !reports.IsOrdered(r.Name) {
		return
	}
	p.ordered.Scenarios = append(p.ordered.Scenarios, r)
	p.ordered.Verdict = verify.Worse(cmp.Or(p.ordered.Verdict, verify.Pass), r.Verdict)
	p.orderedLeft--
	isLast := p.done == p.total && p.search.GroupsLeft == 0
	clauses := reports.Clauses(p.ordered)
	if p.orderedLeft > 0 || isLast || len(clauses) == 0 {
		return
	}
	p.lineLocked("%s the ordered experiment; further faults follow", p.screen.paint(p.ordered.Verdict))
	for _, c := range clauses {
		p.lineLocked("%s", c)
	}
}

func (p *progress) refresh() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.screen.live {
		p.draw()
		return
	}
	if silent := time.Since(p.printed); silent < announceAfter || p.announced && silent < aliveEvery {
		return
	}
	text := p.doing()
	if n := len(p.running) + len(p.search.Running); len(p.running) > 0 {
		oldest := p.running[0]
		text += fmt.Sprintf("; %d running, first %s: %s", n, oldest.id, visible.Text(describe(oldest.status, false)))
	} else if n > 0 {
		text += "; running: " + strings.Join(p.search.Running, ", ")
	}
	p.announced = true
	p.lineLocked("%s", text)
}

func (p *progress) line(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lineLocked(format, args...)
}

// detailLocked prints a line under --verbose.
func (p *progress) detailLocked(format string, args ...any) {
	if p.verbose {
		p.lineLocked(format, args...)
	}
}

func (p *progress) lineLocked(format string, args ...any) {
	p.printed = time.Now()
	_, _ = fmt.Fprintf(p.out, "%s%5s  %s\n", p.erase(), minutes(time.Since(p.began)), fmt.Sprintf(format, args...))
}

// Write prints whole lines above the live ones.
func (p *progress) Write(lines []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.printed = time.Now()
	_, _ = io.WriteString(p.out, p.erase())
	return p.out.Write(lines)
}

// draw replaces the live lines. They are cut to the terminal's size, because a line that wraps or scrolls
// away cannot be erased.
func (p *progress) draw() {
	if now := terminal(p.out); now.live {
		p.screen = now
	}
	lines, names := []string{fmt.Sprintf("%5s  %s", minutes(time.Since(p.began)), p.doing())}, 0
	for _, r := range p.running {
		names = max(names, len(r.id))
	}
	for _, r := range p.running {
		lines = append(lines, fmt.Sprintf("       %-*s %5s  %s", names, r.id, minutes(time.Since(r.began)), describe(r.status, false)))
	}
	for _, schedule := range p.search.Running {
		lines = append(lines, "       "+schedule)
	}
	if p.screen.height > 0 {
		lines = lines[:min(len(lines), p.screen.height)]
	}
	for i, line := range lines {
		lines[i] = text.Snip(line, p.screen.width-1, "…")
	}
	_, _ = io.WriteString(p.out, p.erase()+strings.Join(lines, "\n"))
	p.drawn = len(lines)
}

// erase returns the codes that remove the live lines.
func (p *progress) erase() string {
	drawn := p.drawn
	p.drawn = 0
	select {
	case <-p.interrupted: // the message about Ctrl-C stands below them, and must stay
		p.interrupted, drawn = nil, 0
	default:
	}
	if drawn == 0 {
		return ""
	}
	return "\r" + strings.Repeat("\x1b[A", drawn-1) + "\x1b[J"
}
