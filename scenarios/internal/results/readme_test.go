package main

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/internal/committed"
)

// tableRow has the cells of a Markdown table's row, by their headings.
type tableRow map[string]string

func firstTable(page string) (rows []tableRow) {
	table := regexp.MustCompile(`(?m)(^\|.*\n)+`).FindString(page)
	lines := strings.Split(strings.TrimSpace(table), "\n")
	headings := strings.Split(lines[0], "|")
	for _, line := range lines[2:] {
		row := tableRow{}
		for i, cell := range strings.Split(line, "|") {
			row[strings.TrimSpace(headings[i])] = strings.TrimSpace(cell)
		}
		rows = append(rows, row)
	}
	return rows
}

func wholeNumber(t *testing.T, text string) int {
	t.Helper()
	n, err := strconv.Atoi(strings.ReplaceAll(text, ",", ""))
	require.NoError(t, err)
	return n
}

// allArrivedOnce reports whether count is the number of emails that arrived exactly once in a run, and that had to.
func (r tableRow) allArrivedOnce(t *testing.T, count string) bool {
	t.Helper()
	if cell, ok := r["arrived exactly once"]; ok {
		return cell == count+" of "+count
	}
	// A page without that column only bounds the count, which leaves out the tickets that were cancelled too late.
	tickets := wholeNumber(t, count) - wholeNumber(t, r["marketing emails delivered"])
	return tickets > 0 && tickets <= wholeNumber(t, r["tickets delivered"])
}

// One paragraph of the README has the policy, the count of emails and the p95 of one run that has passed.
func TestTheReadmeQuotesARecordedRunOfTheCombinedTest(t *testing.T) {
	t.Parallel()
	runs := firstTable(committed.Text(t, "docs/results.md"))
	counts := regexp.MustCompile(`\b\d+,\d{3}\b`)
	for paragraph := range strings.SplitSeq(committed.Text(t, "README.md"), "\n\n") {
		for _, run := range runs {
			hasP95 := regexp.MustCompile(`[ *]` + regexp.QuoteMeta(run["tickets' p95"])).MatchString(paragraph)
			hasCount := slices.ContainsFunc(counts.FindAllString(paragraph, -1), func(count string) bool {
				return run.allArrivedOnce(t, count)
			})
			if run["verdict"] == "**pass**" && strings.Contains(paragraph, run["policy"]) && hasP95 && hasCount {
				return
			}
		}
	}
	t.Errorf("copy the policy, the count of emails and the p95 of one of these runs into README.md, and git add it: %v", runs)
}
