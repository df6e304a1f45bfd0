//go:build failpoint

// Package failpoint, tagged build: see failpoint.go.
package failpoint

import (
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// EnvVar is the variable that arms points.
const EnvVar = "FAILPOINTS"

// hitsSuffix names the pipe, next to the file of armed points, that receives a line before each action.
const hitsSuffix = ".hits"

type action struct {
	verb  string
	pause time.Duration
	at    int // the hit that triggers the action, from 1
	value any // of "set": an int or a time.Duration
}

// table is read from the environment once. It is global so that callers of At pass only a name, and
// it exists in tagged builds only.
var table = sync.OnceValues(func() (map[string]action, error) { return parse(os.Getenv(EnvVar)) })

// hitCounts start at zero whenever the list of armed points changes.
var hitCounts = struct {
	sync.Mutex
	spec string
	n    map[string]int
}{n: map[string]int{}}

// At marks a crash point and does what it was armed with.
func At(name string) {
	spec, hits := os.Getenv(EnvVar), ""
	armed, err := table()
	if path, ok := strings.CutPrefix(spec, "@"); ok {
		spec, hits = read(path), path+hitsSuffix
		armed, err = parse(spec)
	}
	if err != nil {
		return // Check reports an invalid environment; an invalid file arms nothing
	}
	n := count(spec, name)
	if a, ok := armed[name]; ok && n == a.at {
		a.do(name, hits)
	}
}

// Value returns the value that the environment sets for a constant, or else the constant. It panics if the two differ
// in type, because the test would otherwise run with a value that it did not ask for.
func Value[T int | time.Duration](name string, constant T) T {
	armed, _ := table() // Check reports an invalid environment
	return valueIn(armed, name, constant)
}

func valueIn[T int | time.Duration](armed map[string]action, name string, constant T) T {
	set := armed[name].value
	if set == nil {
		return constant
	}
	value, ok := set.(T)
	if !ok {
		panic(fmt.Sprintf("%s: %s is set to %v, and must be like %v", EnvVar, name, set, constant))
	}
	return value
}

// count returns the number of this hit, from 1. At calls it for unarmed points too, so that it
// notices every change of the list.
func count(spec, name string) int {
	hitCounts.Lock()
	defer hitCounts.Unlock()
	if spec != hitCounts.spec {
		hitCounts.spec, hitCounts.n = spec, map[string]int{}
	}
	hitCounts.n[name]++
	return hitCounts.n[name]
}

// read returns the list of armed points, which is empty if the file is missing.
func read(path string) string {
	body, err := os.ReadFile(path)
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(body))
}

// Check reports whether the environment can be read.
func Check() error {
	if strings.HasPrefix(os.Getenv(EnvVar), "@") {
		return nil
	}
	_, err := table()
	return err
}

// report writes the witness that the point was reached: a line on stderr and, if points are armed
// by a file, into the pipe. It runs before the action, which may kill the process.
func (a action) report(name, hits string) {
	fmt.Fprintf(os.Stderr, "failpoint %s: %s at hit %d\n", name, a.verb, a.at)
	if hits == "" {
		return
	}
	// Without a reader the open fails at once, and the harness sees no hit.
	pipe, err := os.OpenFile(hits, os.O_WRONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		fmt.Fprintf(os.Stderr, "failpoint %s: hit not reported to the harness: %v\n", name, err)
		return
	}
	defer pipe.Close()
	fmt.Fprintf(pipe, "%s %s %d %d\n", name, a.verb, a.at, os.Getpid())
}

func (a action) do(name, hits string) {
	a.report(name, hits)
	switch a.verb {
	case "kill":
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
		select {} // the signal is on its way: nothing after the point may run
	case "stop":
		// The calling thread may run on for a moment after the signal is sent;
		// only being continued proves that it was stopped.
		continued := make(chan os.Signal, 1)
		signal.Notify(continued, syscall.SIGCONT)
		defer signal.Stop(continued)
		_ = syscall.Kill(os.Getpid(), syscall.SIGSTOP)
		<-continued
	case "sleep":
		time.Sleep(a.pause)
	}
}

func parse(s string) (map[string]action, error) {
	out := map[string]action{}
	for _, part := range strings.Split(s, ";") {
		part = strings.TrimSpace(part)
		if part == "" {
			continue
		}
		name, what, ok := strings.Cut(part, "=")
		if !ok || name == "" {
			return nil, fmt.Errorf("%s: %q is not name=action", EnvVar, part)
		}
		a, err := parseAction(what)
		if err != nil {
			return nil, fmt.Errorf("%s: %s: %w", EnvVar, name, err)
		}
		out[name] = a
	}
	return out, nil
}

func parseAction(what string) (action, error) {
	a := action{at: 1}
	verb, count, counted := strings.Cut(what, "@")
	if counted {
		n, err := strconv.Atoi(count)
		if err != nil || n < 1 {
			return a, fmt.Errorf("hit %q is not a number from 1 on", count)
		}
		a.at = n
	}
	verb, arg, _ := strings.Cut(verb, ":")
	a.verb = verb
	switch verb {
	case "kill", "stop":
		if arg != "" {
			return a, fmt.Errorf("%s takes no argument", verb)
		}
		return a, nil
	case "sleep":
		d, err := time.ParseDuration(arg)
		if err != nil {
			return a, fmt.Errorf("sleep: %w", err)
		}
		a.pause = d
		return a, nil
	case "set":
		var err error
		a.value, err = parseValue(arg)
		return a, err
	default:
		return a, fmt.Errorf("action %q is not kill, stop or sleep:<duration>, and not set:<value>", verb)
	}
}

func parseValue(text string) (any, error) {
	if n, err := strconv.Atoi(text); err == nil && n > 0 {
		return n, nil
	}
	if d, err := time.ParseDuration(text); err == nil && d > 0 {
		return d, nil
	}
	return nil, fmt.Errorf("set: %q is no positive number or duration", text)
}
