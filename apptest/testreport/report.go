// Package testreport writes the result of "mailproof test" as a page, as Markdown, as JUnit and as JSON. It decides
// nothing: each verdict and each finding comes from package result.
package testreport

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"mailproof/apptest/result"
	"mailproof/reports"
)

// Write puts summary.json, summary.md, junit.xml and index.html into the folder of a test.
func Write(dir string, a result.Application) error {
	a = withLogs(dir, a)
	for name, render := range map[string]func(result.Application) ([]byte, error){
		"summary.json": func(a result.Application) ([]byte, error) { return reports.IndentedJSON(a) },
		"summary.md":   markdownOf,
		"junit.xml":    junitOf,
		"index.html":   pageOf,
	} {
		body, err := render(a)
		if err == nil {
			err = reports.ReplaceFile(filepath.Join(dir, name), body)
		}
		if err != nil {
			return fmt.Errorf("report %s: %w", name, err)
		}
	}
	return nil
}

// Remarks are the notes of a test, and what a search has done.
func Remarks(a result.Application) []string {
	remarks := slices.Clone(a.Notes)
	if a.Search != nil && reports.SearchLine(a.Search) != "" {
		remarks = append(remarks, result.Sentence(reports.SearchLine(a.Search)))
	}
	if a.Search != nil && a.Search.Story != "" {
		remarks = append(remarks, "The schedule is "+a.Search.Story+".")
	}
	return remarks
}

// mostLogs limits the links of a fault.
const mostLogs = 30

// withLogs lists for each fault the logs that its run has left below dir, without the empty ones.
func withLogs(dir string, a result.Application) result.Application {
	a.Faults = slices.Clone(a.Faults)
	for i, f := range a.Faults {
		folders := []string{f.Name}
		if f.Name == "no-fault" {
			folders = []string{"no-fault-1", "no-fault-2"}
		}
		var logs []string
		for _, folder := range folders {
			logs = append(logs, reports.LogsIn(os.DirFS(dir), folder)...)
		}
		// Those of the processes come before what the application wrote itself.
		slices.SortStableFunc(logs, func(a, b string) int { return strings.Count(a, "/") - strings.Count(b, "/") })
		a.Faults[i].Logs = logs[:min(len(logs), mostLogs)]
	}
	return a
}
