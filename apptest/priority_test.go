package apptest

import (
	"cmp"
	"hash/crc32"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/fixture"
	"mailproof/apptest/judge"
	"mailproof/apptest/trial"
	"mailproof/harness/verify"
)

// samples is what the saved records of some sample applications show. A record has only the faults that its test
// chose, so other faults may show a defect too.
type samples struct {
	shownBy map[string][]string  // the faults of each defect; a defect is a file and the id of a finding
	seconds map[string][]float64 // of each fault's runs, in both halves
}

// faultAndSeed ends the name of a record whose case runs with several seeds.
var faultAndSeed = regexp.MustCompile(`\.[a-z-]+\.\d$`)

const sampleFolder = "cases/testdata/cases"

// sampleName is the folder of a record's application, and after a dot its file, if it has several.
func sampleName(path string) string {
	return faultAndSeed.ReplaceAllString(strings.TrimSuffix(filepath.Base(path), ".json.gz"), "")
}

// readHalves splits the applications by a checksum of their folder's name, so that a new one moves no other.
// It leaves out the defects that need no fault, which each test finds.
func readHalves(t *testing.T) (chosenOn, measuredOn samples) {
	t.Helper()
	paths, err := filepath.Glob("judge/testdata/records/*.json.gz")
	require.NoError(t, err)
	var halves [2]samples
	seconds := map[string][]float64{} // half of the records has too few runs of most faults
	for i := range halves {
		halves[i] = samples{shownBy: map[string][]string{}, seconds: seconds}
	}
	for _, path := range paths {
		file := sampleName(path)
		folder, _, _ := strings.Cut(file, ".")
		if _, err := os.Stat(filepath.Join(sampleFolder, folder)); err != nil {
			continue // a record of something else, such as a search
		}
		half, saved := halves[crc32.ChecksumIEEE([]byte(folder))%2], fixture.ReadCase(t, path)
		for _, f := range judge.Conclude(saved.Learned, saved.Records).Faults {
			if f.Name == facts.NoFault || f.Verdict == verify.SkippedRun {
				continue
			}
			seconds[f.Name] = append(seconds[f.Name], f.Seconds)
			for _, c := range f.Causes {
				if defect := file + " " + c.ID; c.Verdict == verify.Fail {
					half.shownBy[defect] = append(half.shownBy[defect], f.Name)
				}
			}
		}
	}
	return halves[0], halves[1]
}

// median is the time of a fault. For one that has not run, it is that of all runs.
func (s samples) median(fault string) float64 {
	all := s.seconds[fault]
	if len(all) == 0 {
		all = slices.Concat(slices.Collect(maps.Values(s.seconds))...)
	}
	return slices.Sorted(slices.Values(all))[len(all)/2]
}

// missedBy lists the defects that none of the faults has shown.
func (s samples) missedBy(faults ...string) (missed []string) {
	for defect, shownBy := range s.shownBy {
		if !slices.ContainsFunc(shownBy, func(name string) bool { return slices.Contains(faults, name) }) {
			missed = append(missed, defect)
		}
	}
	slices.Sort(missed)
	return missed
}

// timeShare is the part of a whole test that the faults take, for a file without cancel, flood and the like.
func (s samples) timeShare(faults []string) float64 {
	var part, whole float64
	for _, f := range FaultsOf(application.File{}) {
		whole += s.median(f.Name)
		if slices.Contains(faults, f.Name) {
			part += s.median(f.Name)
		}
	}
	return part / whole
}

// derive is the method behind the priorities of package faults. Of faults that show nothing new, those that show most at all come first, and
// then the shortest.
func (s samples) derive() (quick, others []string) {
	var order []string
	for left := faultNames(Faults()); len(left) > 0; {
		missed := len(s.missedBy(order...))
		gain := func(fault string) float64 {
			return float64(missed-len(s.missedBy(append(slices.Clone(order), fault)...))) / s.median(fault)
		}
		alone := func(fault string) float64 { return float64(len(s.shownBy)-len(s.missedBy(fault))) / s.median(fault) }
		best := slices.MaxFunc(left, func(a, b string) int {
			return cmp.Or(cmp.Compare(gain(a), gain(b)), cmp.Compare(alone(a), alone(b)), cmp.Compare(s.median(b), s.median(a)))
		})
		order = append(order, best)
		left = slices.DeleteFunc(left, func(name string) bool { return name == best })
	}
	n := 0
	for s.timeShare(order[:n+1]) <= 0.25 {
		n++
	}
	return order[:n], order[n:]
}

var quickFaults = facts.Filter(faultNames(byPriority(Faults())), IsQuick)

func faultNames(faults []trial.Fault) []string {
	return facts.Map(faults, func(f trial.Fault) string { return f.Name })
}

func TestLongNightlyQuickFaultsFindMoreThanTheirShareOfTheTime(t *testing.T) {
	if testing.Short() {
		t.Skip("judges all saved records: make test-long")
	}
	chosenOn, measuredOn := readHalves(t)
	quick, others := chosenOn.derive()
	t.Logf("derived from today's records:\nquick: %q\nothers: %q", quick, others)
	for name, half := range map[string]samples{"chosen on": chosenOn, "measured on": measuredOn} {
		missed, all := half.missedBy(quickFaults...), len(half.shownBy)
		found, time := all-len(missed), half.timeShare(quickFaults)
		t.Logf("the half that it is %s: quickFaults shows %d of %d defects in %.0f %% of the time. Not shown:\n%s",
			name, found, all, 100*time, strings.Join(missed, "\n"))
		require.Less(t, time, 1.0/3, name)
		require.Greater(t, float64(found)/float64(all), time, name)
	}
}
