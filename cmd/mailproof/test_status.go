//go:build linux

package main

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"mailproof/internal/visible"
)

const (
	// A log gets the status after minSilence without a line if it has changed, and otherwise after maxSilence.
	minSilence = 10 * time.Second
	maxSilence = time.Minute
	// maxStatusLines fits any terminal: lines that have scrolled out cannot be replaced.
	maxStatusLines = 7
)

// testStatus prints lines, and what the test is waiting for: on a terminal below the last line, in a log after
// a silence. Calls may overlap.
type testStatus struct {
	out    io.Writer
	screen screen
	began  time.Time

	mu      sync.Mutex
	awaited []string
	shown   int       // lines on the terminal that are to be replaced
	printed time.Time // the last line
	logged  string    // the gist of the last status in a log
	timer   *time.Timer
}

// line prints text that is safe for a terminal.
func (s *testStatus) line(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.print(text)
}

// await shows text until the next call, or until clear.
func (s *testStatus) await(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.awaited = strings.Split(visible.Text(text), "\n"); len(s.awaited) > maxStatusLines {
		s.awaited = append(s.awaited[:maxStatusLines-1], fmt.Sprintf("and %d more", len(s.awaited)-maxStatusLines+1))
	}
	s.refresh()
}

func (s *testStatus) clear() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.awaited = nil
	s.erase()
}

// refresh shows the status if that is due, and plans its own next call. Like print and erase, it needs s.mu.
func (s *testStatus) refresh() {
	if s.awaited == nil {
		return
	}
	lines := append([]string{fmt.Sprintf("after %.0f s, %s", time.Since(s.began).Seconds(), s.awaited[0])}, s.awaited[1:]...)
	if s.screen.live {
		s.erase()
		for i, line := range lines {
			lines[i] = fmt.Sprintf("%.*s", max(0, s.screen.width-3), strings.ReplaceAll(line, "\t", " "))
		}
		_, _ = fmt.Fprint(s.out, strings.Join(lines, "\n  "))
		s.shown = len(lines)
	} else {
		silence := time.Since(s.printed)
		changed := gist(s.awaited) != s.logged
		if silence >= maxSilence || (changed && silence >= minSilence) {
			s.print("  (" + strings.Join(lines, "; ") + ")")
			s.logged = gist(s.awaited)
		}
	}
	if s.timer != nil {
		s.timer.Stop()
	}
	s.timer = time.AfterFunc(time.Second, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.refresh()
	})
}

// gist is a status without what changes all the time: counts, the times after a comma, and the stage of each parallel run.
func gist(status []string) string {
	head, _, _ := strings.Cut(status[0], ",")
	parts := []string{noteNumbers.ReplaceAllString(head, "#")}
	for _, line := range status[1:] {
		run, _, _ := strings.Cut(line, ":")
		parts = append(parts, run)
	}
	return strings.Join(parts, "\n")
}

func (s *testStatus) print(text string) {
	s.erase()
	_, _ = fmt.Fprintln(s.out, text) // the report is in files too
	s.printed = time.Now()
}

func (s *testStatus) erase() {
	if s.shown > 0 {
		_, _ = fmt.Fprint(s.out, "\r\x1b[K"+strings.Repeat("\x1b[A\x1b[K", s.shown-1))
		s.shown = 0
	}
}
