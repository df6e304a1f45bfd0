//go:build linux

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"mailproof/apptest/result"
	"mailproof/fakes/cli"
	"mailproof/harness/verify"
	"mailproof/internal/visible"
)

// demoBug is a bug of the buggy shop, and the fault that shows it.
type demoBug struct {
	fault            string
	breaks, bug, fix string
	shown            func(result.Fault) bool
}

var demoBugs = []demoBug{{
	fault:  "rejected-after-dot",
	breaks: `The mail server replies to some emails with "try again later".`,
	bug:    "when the ticket fails, the shop repeats the whole order.",
	fix:    "the shop repeats only the email that failed.",
	shown:  func(f result.Fault) bool { return f.Avoidable > 0 },
}, {
	fault:  "killed-before-storing",
	breaks: "The shop is killed while it sends, and is started again.",
	bug:    "the shop marks an order as done before it sends the emails.",
	fix:    "the shop marks an email after the mail server has accepted it.",
	shown:  func(f result.Fault) bool { return f.Lost > 0 },
}}

// in returns the run of the bug's fault, and false if the test ended before it.
func (b demoBug) in(res result.Application) (result.Fault, bool) {
	i := slices.IndexFunc(res.Faults, func(f result.Fault) bool { return f.Name == b.fault })
	if i < 0 {
		return result.Fault{}, false
	}
	return res.Faults[i], true
}

func (b demoBug) found(res result.Application) bool {
	f, _ := b.in(res)
	return f.Verdict == verify.Fail && b.shown(f)
}

// demoScreen tells a newcomer what the two tests have found. It names a bug only under the evidence for it.
type demoScreen struct{ *testScreen }

func (s demoScreen) introduce(orders int) {
	s.say(fmt.Sprintf(`A small shop sends a receipt and a ticket for each order (orders: up to %d).
mailproof runs it with a fake mail server, breaks something at the worst
moment, and counts what the customers receive. No email leaves this machine.

1. The buggy shop (the test takes about 20 s)`, orders))
}

func (s demoScreen) buggy(res result.Application) {
	s.faults(res, func(b demoBug, f result.Fault) {
		if b.found(res) {
			s.indented(6, "The bug: "+b.bug)
		}
	})
}

func (s demoScreen) fixed(res result.Application) {
	s.say("\n2. The fixed shop, with the same faults")
	s.faults(res, func(b demoBug, f result.Fault) {
		if f.Verdict == verify.Pass {
			s.indented(6, "The fix: "+b.fix)
		}
	})
}

// faults prints each run: what broke, what the customers received, and one timeline.
func (s demoScreen) faults(res result.Application, explain func(demoBug, result.Fault)) {
	for _, b := range demoBugs {
		f, ran := b.in(res)
		if !ran {
			s.line("\n" + s.screen.paint(res.Verdict) + "  " + visible.Text(res.Headline()))
			return
		}
		s.line("\n" + s.screen.paint(f.Verdict) + "  " + b.breaks)
		s.indented(6, received(f))
		if groups := f.Groups(); len(groups) > 0 {
			s.indented(8, fmt.Sprintf("%q to %s:", groups[0].Name, groups[0].Recipient))
			for _, step := range groups[0].Steps() {
				s.indented(8, fmt.Sprintf("%9s  %s", step.When(), step.What()))
			}
		}
		explain(b, f)
	}
}

// received says what the customers got in a run.
func received(f result.Fault) string {
	if f.Verdict != verify.Pass && f.Verdict != verify.Fail {
		return f.Said()
	}
	said := []string{fmt.Sprintf("%d of %d emails arrived", f.Arrived, f.Expected)}
	if f.Lost > 0 {
		said = append(said, fmt.Sprintf("%d did not", f.Lost))
	}
	switch twice := f.Avoidable + f.Unavoidable; {
	case twice > 0:
		said = append(said, fmt.Sprintf("%d of them twice", twice))
	case f.Verdict == verify.Pass:
		said = append(said, "each once")
	}
	return strings.Join(said, ", ") + "."
}

// conclude names the reports in dir. Its error says that the results are not those of the two shops.
func (s demoScreen) conclude(buggy, fixed result.Application, dir, binary string) error {
	s.say("\n" + reportLine(filepath.Join(dir, buggyShop)) + "\n        " + filepath.Join(dir, fixedShop, "index.html"))
	if fixed.Verdict != verify.Pass || slices.ContainsFunc(demoBugs, func(b demoBug) bool { return !b.found(buggy) }) {
		return cli.Verdict{
			Code: verify.Undecided.ExitCode(),
			Text: "The buggy shop should fail twice, and the fixed one should pass. The reports say what happened instead.",
		}
	}
	s.say(fmt.Sprintf(`
Next, test your own application, in any language. In its folder, run:
  %[1]s init    writes mailproof.yaml; add the command that places an order
  %[1]s test    runs it with these two faults, and many more`, fromAnyFolder(binary)))
	return nil
}

// fromAnyFolder is the program, which is quoted for a shell, as it is typed in another folder.
func fromAnyFolder(binary string) string {
	if here, err := os.Getwd(); err == nil && strings.Contains(binary, "/") && !filepath.IsAbs(strings.TrimPrefix(binary, "'")) {
		return shellWord(here) + "/" + strings.TrimPrefix(binary, "./")
	}
	return binary
}
