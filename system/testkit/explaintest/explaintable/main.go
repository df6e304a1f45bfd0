// Command explaintable writes a Markdown table of the query plans that tests saved in the
// file PLANS_OUT:
//
//	PLANS_OUT=plans.jsonl go test -run TestNoStatementScansTheTable ./system/...
//	go run ./system/testkit/explaintest/explaintable plans.jsonl | go run ./internal/docgen/measured docs/contributing/statement-plans.md
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"mailproof/system/testkit/explaintest"
)

func main() {
	if err := run(os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "explaintable:", err)
		os.Exit(1)
	}
}

const head = "The large tables have %d rows.\n"

func run(files []string, w io.Writer) error {
	var looks []explaintest.Look
	for _, f := range files {
		more, err := read(f)
		if err != nil {
			return err
		}
		looks = append(looks, more...)
	}
	if len(looks) == 0 {
		return fmt.Errorf("no looks in %v", files)
	}
	most := slices.MaxFunc(looks, func(a, b explaintest.Look) int { return a.Rows - b.Rows })
	if _, err := fmt.Fprintf(w, head, most.Rows); err != nil {
		return err
	}
	var stores []string
	for _, l := range looks {
		if !slices.Contains(stores, l.Store) {
			stores = append(stores, l.Store)
		}
	}
	slices.Sort(stores)
	for _, s := range stores {
		if err := table(w, s, looks); err != nil {
			return err
		}
	}
	return nil
}

func read(file string) ([]explaintest.Look, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var looks []explaintest.Look
	for sc := bufio.NewScanner(f); ; {
		if !sc.Scan() {
			return looks, sc.Err()
		}
		var l explaintest.Look
		if err := json.Unmarshal(sc.Bytes(), &l); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		looks = append(looks, l)
	}
}

// table writes the plans of one store. Two equal plans share a line.
func table(w io.Writer, store string, looks []explaintest.Look) error {
	var of []explaintest.Look
	for _, l := range looks {
		if l.Store == store {
			of = append(of, l)
		}
	}
	var b strings.Builder
	fmt.Fprintf(&b, "\n## system/%s\n\n| statement | plan | reads by | rows | filtered | pages | ms |\n|---|---|---|--:|--:|--:|--:|\n", store)
	for i := 0; i < len(of); i++ {
		l := of[i]
		if i+1 < len(of) && of[i+1].Statement == l.Statement && slices.Equal(of[i+1].Nodes, l.Nodes) && of[i+1].Examined == l.Examined {
			l.Plan, l.Buffers = "both", max(l.Buffers, of[i+1].Buffers)
			l.Millis = max(l.Millis, of[i+1].Millis)
			i++
		}
		nodes := strings.Join(l.Nodes, ", ")
		if nodes == "" {
			nodes = "–"
		}
		fmt.Fprintf(&b, "| %s | %s | %s | %d | %d | %d | %.2f |\n", l.Statement, l.Plan, nodes, l.Examined, l.Removed, l.Buffers, l.Millis)
	}
	_, err := io.WriteString(w, b.String())
	return err
}
