// Command plansummary sums up the query plans that the tests of "make plans" saved, with a line for each package:
//
//	go run ./reports/internal/plansummary < plans.jsonl | go run ./internal/docgen/measured docs/contributing/statement-plans.md
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"os"
	"slices"
	"strings"
)

func main() {
	log.SetFlags(0)
	text, err := summary(os.Stdin)
	if err != nil {
		log.Fatalf("plansummary: %v", err)
	}
	fmt.Print(text)
}

// call is the part of a saved plan (explaintest.Look) that the summary needs.
type call struct {
	Store     string `json:"store"`
	Statement string `json:"statement"`
	Rows      int    `json:"rows"` // of the large tables
	Examined  int64  `json:"examined"`
}

// store is what is known about the statements of one package.
type store struct {
	statements map[string]bool
	largest    call // that examined the most rows
}

func summary(plans io.Reader) (string, error) {
	stores := map[string]*store{}
	tableRows := 0
	for decoder := json.NewDecoder(plans); ; {
		var look call
		err := decoder.Decode(&look)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return "", fmt.Errorf("reading the plans: %w", err)
		}
		s := stores[look.Store]
		if s == nil {
			s = &store{statements: map[string]bool{}, largest: look}
			stores[look.Store] = s
		}
		s.statements[look.Statement] = true
		if look.Examined > s.largest.Examined {
			s.largest = look
		}
		tableRows = max(tableRows, look.Rows)
	}
	if len(stores) == 0 {
		return "", errors.New("no plans on standard input")
	}
	var text strings.Builder
	fmt.Fprintf(&text, "The large tables have %d rows.\n\n", tableRows)
	text.WriteString("| package | statements | most rows read | by the statement |\n|---|--:|--:|---|\n")
	for _, name := range slices.Sorted(maps.Keys(stores)) {
		s := stores[name]
		fmt.Fprintf(&text, "| system/%s | %d | %d | `%s` |\n", name, len(s.statements), s.largest.Examined, s.largest.Statement)
	}
	return text.String(), nil
}
