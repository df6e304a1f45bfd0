//go:build linux

package main

import (
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jedib0t/go-pretty/v6/text"
	"golang.org/x/term"

	"mailproof/fakes/visible"
	"mailproof/harness/verify"
	"mailproof/reports"
	"mailproof/scenarios"
)

const (
	// plainEvery is the pause between two lines of a phase where there is no
	// terminal.
	plainEvery = 15 * time.Second
	// startExpected is how long the infrastructure takes to start on two cores.
	startExpected = 40 * time.Second
)

// screen is what is known of where the output goes.
type screen struct {
	live    bool // a terminal that can redraw a line
	colours bool
	width   int // 0: unbounded
}

func terminal(out io.Writer) screen {
	f, ok := out.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		return screen{}
	}
	width, _, err := term.GetSize(int(f.Fd()))
	if err != nil || width < 20 {
		width = 80
	}
	dumb := os.Getenv("TERM") == "dumb" || os.Getenv("CI") != ""
	return screen{live: !dumb, colours: !dumb && os.Getenv("NO_COLOR") == "", width: width}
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

// progress shows the progress of a run. In a terminal it redraws one line per running variant.
// Elsewhere it prints plain lines.
type progress struct {
	out    io.Writer
	screen screen
	after  time.Duration // how long the run goes on after its variants

	mu       sync.Mutex
	began    time.Time
	variants []*variantProgress
	drawn    int // live lines that stand on the screen
	servers  map[string]string
}

// variantProgress is a variant that was chosen, and how far it is.
type variantProgress struct {
	id       string // "kill-mid-send/at-most-once"
	scenario scenarios.Scenario
	place    string    // "[3/7] kill-mid-send at-most-once"
	began    time.Time // zero: not yet
	ended    bool
	phase    string
	printed  time.Time
	said     string // what its status says, for the live line
}

func newProgress(out io.Writer, chosen []scenarios.Scenario) *progress {
	p := &progress{out: out, screen: terminal(out), began: time.Now(), servers: map[string]string{}}
	for _, s := range chosen {
		for _, c := range s.Variants {
			p.variants = append(p.variants, &variantProgress{id: variantID(s.Name, c.Name()), scenario: s, place: s.Name + " " + c.Name()})
		}
	}
	return p
}

func variantID(scenario, policy string) string { return scenario + "/" + policy }

func (p *progress) start(seed uint64, dir, again string) {
	p.line("seed %d, evidence in %s", seed, dir)
	p.line("the same again: %s", again)
	p.line("about %s", rough(p.left()+startExpected))
}

// Server shows the state of a server that is starting.
func (p *progress) Server(server, state string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.servers[server] = state
	if p.screen.live && !strings.HasPrefix(state, "ready") {
		words := make([]string, 0, len(p.servers))
		for _, name := range slices.Sorted(maps.Keys(p.servers)) {
			words = append(words, name+" "+p.servers[name])
		}
		p.draw("starting  " + strings.Join(words, "  "))
		return
	}
	p.lineLocked("%s %s", server, state)
}

func (p *progress) Begin(i, n int, s scenarios.Scenario, c scenarios.Variant) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.find(variantID(s.Name, c.Name()))
	if r == nil {
		return
	}
	what := s.Title
	if !r.began.IsZero() {
		what = "again, alone"
	}
	r.place, r.began, r.ended = fmt.Sprintf("[%d/%d] %s %s", i, n, s.Name, c.Name()), time.Now(), false
	p.lineLocked("%s: %s", r.place, what)
}

// Status comes a few times per second.
func (p *progress) Status(s scenarios.Status) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.find(variantID(s.Scenario, s.Policy))
	if r == nil {
		return
	}
	r.said = describe(s)
	left := "about " + rough(p.left()) + " left"
	if p.screen.live {
		lines := []string{left}
		for _, r := range p.variants {
			if !r.began.IsZero() && !r.ended {
				lines = append(lines, r.place+"  "+r.said)
			}
		}
		p.draw(lines...)
		return
	}
	if s.Phase != r.phase || time.Since(r.printed) >= plainEvery {
		r.phase, r.printed = s.Phase, time.Now()
		p.lineLocked("%s  %s  %s", r.place, r.said, left)
	}
}

func (p *progress) find(id string) *variantProgress {
	i := slices.IndexFunc(p.variants, func(c *variantProgress) bool { return c.id == id })
	if i < 0 {
		return nil
	}
	return p.variants[i]
}

func describe(s scenarios.Status) string {
	words := []string{s.Phase, fmt.Sprintf("%d/%d confirmed", s.Confirmed, s.Bookings), fmt.Sprintf("%d kept", s.Stored)}
	if s.Injections > 0 {
		words = append(words, fmt.Sprintf("%s %d/%d", s.Fault, s.Injected, s.Injections))
	}
	if n := len(s.Pending); n > 0 {
		key := slices.Min(slices.Collect(maps.Keys(s.Pending)))
		words = append(words, fmt.Sprintf("%d pending, %s: %s", n, key, s.Pending[key]))
	}
	return strings.Join(words, "  ")
}

// left is an estimate from what each variant takes on two cores.
func (p *progress) left() time.Duration {
	var shared, longest, alone, waits time.Duration
	for _, c := range p.variants {
		rest := c.left()
		switch s := c.scenario; {
		case s.Alone || s.Exclusive:
			alone += rest
		case s.Waits:
			waits = max(waits, rest)
		default:
			shared, longest = shared+rest, max(longest, rest)
		}
	}
	atOnce := min(variantsAtOnce, max(1, 1.3*scenarios.MachineCores()))
	return max(max(time.Duration(float64(shared)/atOnce), longest)+alone, waits, 5*time.Second) + p.after
}

func (c *variantProgress) left() time.Duration {
	switch {
	case c.ended:
		return 0
	case c.began.IsZero():
		return c.scenario.Expect
	default:
		return max(c.scenario.Expect-time.Since(c.began), 0)
	}
}

func (p *progress) Done(r reports.Scenario) {
	p.mu.Lock()
	defer p.mu.Unlock()
	place := r.Name + " " + r.Policy
	if c := p.find(variantID(r.Name, r.Policy)); c != nil {
		place, c.ended = c.place, true
	}
	if r.First != nil && r.Dir == "" {
		p.lineLocked("%s  will run again alone: %s", place, visible.Text(r.FirstRun()))
		return
	}
	c := r.Counts
	p.lineLocked("%s  %s in %.0f s: %d confirmed, %d delivered, %d duplicates, %d lost, %d unknown, %d dead",
		place, p.screen.paint(r.Verdict), r.Seconds, c.Confirmed, c.Delivered, c.Duplicates, c.Lost, c.Unknown, c.Dead)
}

func (p *progress) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.clear()
}

func (p *progress) line(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lineLocked(format, args...)
}

func (p *progress) lineLocked(format string, args ...any) {
	p.clear()
	if !p.screen.live {
		fmt.Fprintf(p.out, "%5.0fs  ", time.Since(p.began).Seconds())
	}
	fmt.Fprintf(p.out, format+"\n", args...)
}

// draw replaces the live lines, each cut to the terminal's width so that it never
// wraps.
func (p *progress) draw(lines ...string) {
	p.clear()
	for i, line := range lines {
		whole := []rune(line)
		lines[i] = string(whole[:min(len(whole), p.screen.width-1)])
	}
	fmt.Fprint(p.out, strings.Join(lines, "\n"))
	p.drawn = len(lines)
}

// clear goes up to the first live line and erases all below.
func (p *progress) clear() {
	if p.drawn > 0 {
		fmt.Fprint(p.out, "\r"+strings.Repeat("\x1b[A", p.drawn-1)+"\x1b[J")
		p.drawn = 0
	}
}

// rough rounds a duration to 5 s or to minutes.
func rough(d time.Duration) string {
	if d < 90*time.Second {
		return fmt.Sprintf("%d s", int(d.Round(5*time.Second).Seconds()))
	}
	return fmt.Sprintf("%d min", int((d + 30*time.Second).Minutes()))
}
