package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const imported = `package p; import ("time"; "math/rand/v2"; mq "example.test/amqp"); const limit = 9`

// fileWith returns a Go file whose third line begins the statements.
func fileWith(statements string) string { return imported + "\nfunc f() {\n" + statements + "\n}\n" }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestIdioms(t *testing.T) {
	for statement, want := range map[string]string{
		"if n = g(); n > 0 {}":               ifAdvice,
		"if n, err = g(); err != nil {}":     ifAdvice,
		"if r.open = false; err != nil {}":   ifAdvice,
		"if r.err = g(); r.err != nil {}":    ifAdvice,
		"if seen[k] = true; done {}":         ifAdvice,
		"if *p = 1; done {}":                 ifAdvice,
		"if n++; n > 3 {}":                   ifAdvice,
		"if n += 2; n > 3 {}":                ifAdvice,
		"if done {} else if n = 1; again {}": ifAdvice,
		"go func() { if n = 1; again {} }()": ifAdvice,
		"a, b, c := 1, 2, 3":                 valuesAdvice,
		"r.a, r.b, r.c = g(), g(), nil":      valuesAdvice,
		"var a, b, c = 1, 2, 3":              valuesAdvice,
		"const a, b, c = 1, 2, 3":            valuesAdvice,
		"if a, b, c := 1, 2, 3; a > b+c {}":  valuesAdvice,
		"for a, b, c := 1, 2, 3; a < b; {}":  valuesAdvice,
		"a, b := g(), 1":                     pairAdvice,
		"a, b = r.a, r.b":                    pairAdvice,
		"r.a, r.b = a, b+1":                  pairAdvice,
		"s[i], s[j] = s[j], s[i]":            pairAdvice,
		"var a, b = n, T{}":                  pairAdvice,
		"a, b := &limit, <-c":                pairAdvice,
		"a, b := time.Now(), 0":              pairAdvice,
		"a, b := math.x, amqp.y":             pairAdvice,
		"for i, n := 0, len(s); i < n; {}":   pairAdvice,
		"if a && b || c {}":                  mixedAdvice,
		"return a || b && c":                 mixedAdvice,
		"g(a && b || c || d && e || f)":      mixedAdvice,
		"ok := x && (a || b || c && d)":      mixedAdvice,
		"if (a && b) || c {}":                "",
		"if a && (b || c) && !(d || e) {}":   "",
		"if g(a && b) || c {}":               "",
		"r.a, r.b = a, nil":                  "",
		`a, b := -1, "x"`:                    "",
		"a, b := 2*time.Second, -(limit+1)":  "",
		"a, b := rand.N, mq.Persistent":      "",
		"if err = g(); err != nil {}":        "",
		"if _, err = g(); err != nil {}":     "",
		"if n, err := g(); err != nil {}":    "",
		"if n > 0 { n = 0 }":                 "",
		"a, b = b, a":                        "",
		"a, b, c, err := g()":                "",
		"var a, b, c int":                    "",
		"// a, b, c := 1, 2, 3":              "",
		`s := "if n = 1; n > 0 { a, b, c }"`: "",
	} {
		found, err := findBreaches("p.go", []byte(fileWith(statement)))
		must(t, err)
		got := ""
		for _, b := range found {
			got += b.advice
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", statement, got, want)
		}
	}
}

func TestOnlyNewStatementsAreRefused(t *testing.T) {
	const old, removed = "a, b, c := 1, 2, 3\nif a = 4; b > c {}", ""
	for name, c := range map[string]struct {
		files map[string]string
		want  []string
	}{
		"unchanged":                {},
		"indented":                 {files: map[string]string{"old.go": "for {\n\t" + old + "\n}"}},
		"moved to another file":    {files: map[string]string{"old.go": "g()", "sub/new.go": old}},
		"file renamed":             {files: map[string]string{"old.go": removed, "new.go": old}},
		"tests":                    {files: map[string]string{"new_test.go": old, "sub/testdata/new.go": old}},
		"moved to another package": {files: map[string]string{"old.go": removed, "sub/new.go": strings.Replace(old, "b > c", "b > mq.C", 1)}},
		"field in place of a name": {map[string]string{"old.go": strings.Replace(old, "b > c", "b > s.c", 1)}, []string{"old.go:4"}},
		"copied":                   {map[string]string{"a copy.go": old, "old.go": "g()\n" + old}, []string{"a copy.go:3", "a copy.go:4"}},
		"value changed":            {map[string]string{"old.go": strings.Replace(old, "3", "5", 1)}, []string{"old.go:3"}},
		"condition changed":        {map[string]string{"old.go": strings.Replace(old, ">", "<", 1)}, []string{"old.go:4"}},
		"added to an old file":     {map[string]string{"old.go": old + "\nx, y, z := 1, 2, 3"}, []string{"old.go:5"}},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			run := func(args ...string) {
				_, err := git(root, append([]string{"-c", "user.name=test", "-c", "user.email=test@example.test", "-c", "commit.gpgsign=false"}, args...)...)
				must(t, err)
			}
			must(t, os.WriteFile(filepath.Join(root, "old.go"), []byte(fileWith(old)), 0o644))
			run("init")
			run("add", ".")
			run("commit", "--no-verify", "-m", "old")
			for file, statements := range c.files {
				path := filepath.Join(root, file)
				must(t, os.MkdirAll(filepath.Dir(path), 0o755))
				must(t, os.WriteFile(path, []byte(fileWith(statements)), 0o644))
				if statements == removed {
					must(t, os.Remove(path))
				}
			}
			for _, state := range []string{"untracked", "added"} {
				breaches, err := newBreaches(root, "HEAD")
				must(t, err)
				var got []string
				for _, b := range breaches {
					got = append(got, fmt.Sprintf("%s:%d", b.file, b.line))
				}
				if !slices.Equal(got, c.want) {
					t.Errorf("%s: got %q, want %q", state, got, c.want)
				}
				run("add", ".")
			}
		})
	}
}
