package setup

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// versionedServers have a package that stands for the distribution's default version, which may be too old.
var versionedServers = []struct {
	name      string
	minMajor  int
	ofVersion string // the format of the name of one version's package
	remedy    string
}{
	{Postgres, MinPostgres, "postgresql-%d", `Add PostgreSQL's apt repository (https://wiki.postgresql.org/wiki/Apt) and run "apt-get update", ` +
		"or set " + postgresVariable + " to a folder with a newer bin/postgres"},
	{Java, MinJava, "openjdk-%d-jre-headless", "Install a newer Java, and set JAVA_HOME to its folder"},
}

// newEnough replaces each package whose server [Locate] would reject with that of a newer version. If apt has none,
// whyNot says what to do instead. Without package lists, nothing is known, and nothing changes.
func (m *machine) newEnough(ctx context.Context, packages []string) (chosen []string, whyNot string) {
	chosen = slices.Clone(packages)
	for _, server := range versionedServers {
		at := slices.Index(packages, packageOf[server.name])
		if at < 0 {
			continue
		}
		installed, candidate := m.majorVersions(ctx, packages[at])
		major := candidate
		if installed > 0 { // it is never upgraded
			major = installed
		}
		if candidate == 0 || major >= server.minMajor {
			continue
		}
		chosen[at] = fmt.Sprintf(server.ofVersion, max(candidate, server.minMajor))
		if _, newer := m.majorVersions(ctx, chosen[at]); newer == 0 {
			return packages, fmt.Sprintf("apt offers version %d of the %s, and %d or newer is needed, so setup installs nothing.\n%s",
				major, server.name, server.minMajor, server.remedy)
		}
	}
	return chosen, ""
}

// newEnoughFix returns the item's advice, corrected if it would install a server that is too old.
func (m *machine) newEnoughFix(ctx context.Context, item Item) []string {
	if !m.debian || !slices.Equal(item.Fix, installAdvice(item.Name)) {
		return item.Fix
	}
	defaultPackage := packageOf[item.Name]
	chosen, whyNot := m.newEnough(ctx, []string{defaultPackage})
	if whyNot != "" {
		return strings.Split("# "+strings.ReplaceAll(whyNot, "\n", "\n# "), "\n")
	}
	return []string{strings.Replace(item.Fix[0], defaultPackage, chosen[0], 1)}
}

// These read 14 in "14+238", and 11 in "2:1.11-72build2".
var (
	installedMajor = regexp.MustCompile(`Installed: (?:\d+:)?(?:1\.)?(\d+)`)
	candidateMajor = regexp.MustCompile(`Candidate: (?:\d+:)?(?:1\.)?(\d+)`)
	// packageSource is missing if apt knows a package only because it is installed.
	packageSource = regexp.MustCompile(`(?m) Packages$`)
)

// majorVersions returns those of the installed package and of the one in apt's lists; 0 if there is none.
func (m *machine) majorVersions(ctx context.Context, name string) (installed, candidate int) {
	// Without the option, an unknown name is a regular expression, which finds other packages.
	policy := m.text(ctx, "apt-cache", "-o", "APT::Cmd::Pattern-Only=true", "policy", name)
	if match := installedMajor.FindStringSubmatch(policy); match != nil {
		installed, _ = strconv.Atoi(match[1])
	}
	if match := candidateMajor.FindStringSubmatch(policy); match != nil && packageSource.MatchString(policy) {
		candidate, _ = strconv.Atoi(match[1])
	}
	return installed, candidate
}
