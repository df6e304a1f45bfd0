//go:build linux

package main

import (
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"mailproof/harness/mutants"
	"mailproof/harness/runner"
	"mailproof/internal/committed"
	"mailproof/scenarios"
)

const repository = "../.."

// measuredPage matches the files that a target of the Makefile rewrites with the user's own results.
var measuredPage = regexp.MustCompile(`^docs/(results|benchmarks/m06-notification(-details)?|harness/crash-table|test/engines|` +
	`contributing/statement-plans|fakes/smtp-clients|fakes/sdks)\.(md|json|svg)$`)

// read returns a file of the repository, and a measured page as git has it.
func read(t *testing.T, name string) string {
	t.Helper()
	if measuredPage.MatchString(name) {
		return committed.Text(t, name)
	}
	body, err := os.ReadFile(filepath.Join(repository, name))
	require.NoError(t, err)
	return string(body)
}

// pages are the Markdown files of the repository, except test data.
func pages(t *testing.T) []string {
	t.Helper()
	return slices.DeleteFunc(markdownFiles(t), func(name string) bool { return strings.Contains(name, "testdata/") })
}

func markdownFiles(t *testing.T) []string {
	t.Helper()
	return gitFiles(t, "*.md")
}

func gitFiles(t *testing.T, pathspecs ...string) []string {
	t.Helper()
	args := append([]string{"ls-files", "--cached", "--others", "--exclude-standard"}, pathspecs...)
	cmd := exec.CommandContext(t.Context(), "git", args...)
	cmd.Dir = repository
	out, err := cmd.Output()
	if err != nil {
		t.Skipf("not a git checkout: %v", err)
	}
	return strings.Fields(string(out))
}

var (
	linkPattern    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	headingPattern = regexp.MustCompile(`(?m)^#+ +(.+)$`)
	notInAnchor    = regexp.MustCompile(`[^\p{L}\p{N}\s_-]`)
	fencePattern   = regexp.MustCompile("(?ms)^```.*?^```")
)

// links of a page: paths from the repository's root, with the anchor.
func links(page, text string) (found []string) {
	for _, m := range linkPattern.FindAllStringSubmatch(fencePattern.ReplaceAllString(text, ""), -1) {
		to, anchor, _ := strings.Cut(m[1], "#")
		switch {
		case strings.Contains(to, ":"):
			continue // another site
		case to == "":
			to = page
		default:
			to = path.Join(path.Dir(page), to)
		}
		found = append(found, to+"#"+anchor)
	}
	return found
}

// anchors of a page's headings, as GitHub makes them.
func anchors(text string) (found []string) {
	for _, m := range headingPattern.FindAllStringSubmatch(fencePattern.ReplaceAllString(text, ""), -1) {
		plain := notInAnchor.ReplaceAllString(strings.ToLower(linkPattern.ReplaceAllString(m[1], "")), "")
		found = append(found, strings.ReplaceAll(plain, " ", "-"))
	}
	return found
}

func TestEveryLinkLeadsSomewhere(t *testing.T) {
	t.Parallel()
	for _, page := range pages(t) {
		for _, link := range links(page, read(t, page)) {
			to, anchor, _ := strings.Cut(link, "#")
			if _, err := os.Stat(filepath.Join(repository, to)); err != nil {
				t.Errorf("%s: there is no %s", page, to)
			} else if anchor != "" && !slices.Contains(anchors(read(t, to)), anchor) {
				t.Errorf("%s: %s has no heading #%s", page, to, anchor)
			}
		}
	}
}

// Every page below docs/ is reached from its first one, by links alone.
func TestEveryPageIsReached(t *testing.T) {
	t.Parallel()
	reached := map[string]bool{}
	var follow func(page string)
	follow = func(page string) {
		if reached[page] || !strings.HasSuffix(page, ".md") {
			return
		}
		reached[page] = true
		for _, link := range links(page, read(t, page)) {
			to, _, _ := strings.Cut(link, "#")
			follow(to)
		}
	}
	require.Contains(t, links("README.md", read(t, "README.md")), "docs/README.md#", "the first page leads to it")
	follow("docs/README.md")
	for _, page := range pages(t) {
		if strings.HasPrefix(page, "docs/") && !reached[page] {
			t.Errorf("no page leads to %s", page)
		}
	}
}

func TestEachFolderHasAnIndexOfItsPages(t *testing.T) {
	t.Parallel()
	for _, page := range pages(t) {
		folder := path.Dir(page)
		if slices.Contains([]string{"docs/harness", "docs/test", "docs/fakes", "docs/system", "docs/contributing"}, folder) {
			index := folder + "/README.md"
			require.Contains(t, append(links(index, read(t, index)), index+"#"), page+"#", "add a line to %s", index)
		}
	}
}

var pagePattern = regexp.MustCompile(`\bdocs/[\w/-]+\.md(#[\w-]+)?`)

// Messages, help texts, alerts, scripts and comments name pages by their path from the repository's root.
func TestProgramsNameCurrentPages(t *testing.T) {
	t.Parallel()
	named := 0
	for _, file := range gitFiles(t, ":!*.md", ":!*_test.go", ":!*/testdata/*", ":!*/migrations/*") {
		for _, link := range pagePattern.FindAllString(read(t, file), -1) {
			named++
			page, anchor, _ := strings.Cut(link, "#")
			if _, err := os.Stat(filepath.Join(repository, page)); err != nil {
				t.Errorf("%s names %s, which is missing", file, page)
			} else if anchor != "" && !slices.Contains(anchors(read(t, page)), anchor) {
				t.Errorf("%s: %s has no heading #%s", file, page, anchor)
			}
		}
	}
	require.Positive(t, named)
}

func TestEveryAlertLinksToItsRunbookHeading(t *testing.T) {
	t.Parallel()
	var file struct {
		Groups []struct {
			Rules []struct {
				Alert       string
				Annotations struct{ Runbook string }
			}
		}
	}
	require.NoError(t, yaml.Unmarshal([]byte(read(t, "docs/operations/alerts.yml")), &file))
	require.NotEmpty(t, file.Groups)
	for _, group := range file.Groups {
		require.NotEmpty(t, group.Rules)
		for _, rule := range group.Rules {
			page, anchor, _ := strings.Cut(rule.Annotations.Runbook, "#")
			require.Equal(t, strings.ToLower(rule.Alert), anchor, "the runbook link must name the alert's own heading")
			require.Contains(t, anchors(read(t, page)), anchor, page)
		}
	}
}

func TestTroubleshootingQuotesRealMessages(t *testing.T) {
	t.Parallel()
	var source strings.Builder
	for _, dir := range []string{"apptest", "apptest/*", "apptest/snapshot", "apptest/application", "harness/infra/setup"} {
		files, err := filepath.Glob(filepath.Join(repository, dir, "*.go"))
		require.NoError(t, err)
		for _, file := range files {
			if !strings.HasSuffix(file, "_test.go") {
				source.WriteString(read(t, strings.TrimPrefix(file, repository)))
			}
		}
	}
	tables, _, _ := strings.Cut(read(t, "docs/test/troubleshooting.md"), "\n## Logs")
	firstCells := regexp.MustCompile(`(?m)^\|[^|]+`).FindAllString(tables, -1)
	messages := codePattern.FindAllStringSubmatch(strings.Join(firstCells, ""), -1)
	require.NotEmpty(t, messages)
	for _, m := range messages {
		if !strings.Contains(source.String(), m[1]) {
			t.Errorf("docs/test/troubleshooting.md quotes %q, which no message contains", m[1])
		}
	}
}

// requirementsPage names what shows each requirement.
const requirementsPage = "docs/contributing/requirements.md"

var requirementPattern = regexp.MustCompile(`^- \*\*([^*]+):\*\* .+?\. \((.+)\)$`)

func TestRequirementsNameWhatExists(t *testing.T) {
	t.Parallel()
	rows := 0
	for line := range strings.Lines(read(t, requirementsPage)) {
		if !strings.HasPrefix(line, "- ") {
			continue
		}
		m := requirementPattern.FindStringSubmatch(strings.TrimSpace(line))
		require.NotNil(t, m, "want an id, a sentence and its evidence: %s", line)
		rows++
		for _, missing := range unknownNames(t, m[2]) {
			t.Errorf("%s, %s: there is no %s", requirementsPage, m[1], missing)
		}
	}
	require.Greater(t, rows, 100)
}

// The check above finds what is not there, and only that.
func TestWhatRequirementsMayNotName(t *testing.T) {
	t.Parallel()
	for shown, want := range map[string][]string{
		"`lost-reply/at-most-once`, `ac1`, `lab-flag`, `crash-worker/idempotent`, `auto-ack`, invariant `nothing-lost`, `make lint`": nil,
		"delivery.TestLabC1, .TestLabC2, cmd/notifyd.TestOneEventIsOneMail, targets.TestEveryHopNamesTheMail, docs/adr/0009":         nil,
		"`t6.9`":                       {"scenario, cell, mutant, invariant or command t6.9"},
		"`lost-reply/soon`":            {"scenario, cell, mutant, invariant or command lost-reply/soon"},
		"`make coffee`":                {"scenario, cell, mutant, invariant or command make coffee"},
		"delivery.TestNothing":         {"test delivery.TestNothing"},
		"delivery.TestLabC1, .TestC9":  {"test delivery.TestC9"},
		"nowhere.TestLabC1":            {"package of nowhere.TestLabC1"},
		"docs/adr/0099, system/nobody": {"file docs/adr/0099", "file system/nobody"},
	} {
		require.Equal(t, want, unknownNames(t, shown), shown)
	}
}

var (
	codePattern = regexp.MustCompile("`([^`]+)`")
	testPattern = regexp.MustCompile(`([\w/]*)\.(Test\w+)`)
	filePattern = regexp.MustCompile(`(?:docs|system|harness)/[\w./-]+`)
	makePattern = regexp.MustCompile(`(?:^| )make ([\w-]+)$`)
)

// unknownNames lists what a cell names and nothing is called.
func unknownNames(t *testing.T, cell string) (missing []string) {
	t.Helper()
	for _, m := range codePattern.FindAllStringSubmatch(cell, -1) {
		if !known(t, m[1]) {
			missing = append(missing, "scenario, cell, mutant, invariant or command "+m[1])
		}
	}
	pkg := ""
	for _, m := range testPattern.FindAllStringSubmatch(cell, -1) {
		if m[1] != "" {
			pkg = m[1]
		}
		dir := packageDir(pkg)
		if dir == "" {
			missing = append(missing, "package of "+pkg+"."+m[2])
		} else if !hasTest(t, dir, m[2]) {
			missing = append(missing, "test "+pkg+"."+m[2])
		}
	}
	cell = testPattern.ReplaceAllString(linkPattern.ReplaceAllString(cell, ""), "")
	for _, name := range filePattern.FindAllString(cell, -1) {
		// "docs/adr/0009" is enough to find it.
		if found, err := filepath.Glob(filepath.Join(repository, name+"*")); err != nil || len(found) == 0 {
			missing = append(missing, "file "+name)
		}
	}
	return missing
}

var (
	allMutants   = sync.OnceValues(mutants.All)
	allScenarios = sync.OnceValue(func() []runner.Scenario { return scenarios.All(scenarios.Draw{}) })
)

// known reports whether a word in code is a name that a command takes.
func known(t *testing.T, name string) bool {
	t.Helper()
	if m := makePattern.FindStringSubmatch(name); m != nil {
		return strings.Contains(read(t, "Makefile"), "\n"+m[1]+":")
	}
	checks := read(t, "docs/reference/checks.md") // its rows are generated from the checks
	if strings.Contains(checks, "\n| `"+name+"`") || strings.Contains(checks, "(id `"+name+"`)") {
		return true
	}
	planted, err := allMutants()
	require.NoError(t, err)
	if slices.ContainsFunc(planted, func(m mutants.Mutant) bool { return m.Name == name }) {
		return true
	}
	_, err = scenarios.Select(allScenarios(), []string{name})
	return err == nil
}

// packageDir of a package as the page names it: below system/, below
// system/cmd/, or at the root; "" when there is none.
func packageDir(pkg string) string {
	for _, dir := range []string{"system/" + pkg, "system/cmd/" + pkg, "harness/" + pkg, pkg} {
		if info, err := os.Stat(filepath.Join(repository, dir)); err == nil && info.IsDir() {
			return dir
		}
	}
	return ""
}

func hasTest(t *testing.T, dir, test string) bool {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(repository, dir, "*_test.go"))
	require.NoError(t, err)
	return slices.ContainsFunc(files, func(file string) bool {
		body, err := os.ReadFile(file)
		require.NoError(t, err)
		return strings.Contains(string(body), "\nfunc "+test+"(")
	})
}
