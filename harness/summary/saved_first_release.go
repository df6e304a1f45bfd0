package summary

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"mailproof/harness/evidence"
)

// OfFirstRelease reports whether the first release saved the run: its policies had other names.
func (s Run) OfFirstRelease() bool {
	return slices.ContainsFunc(s.Scenarios, func(sc Scenario) bool { return evidence.NameToday(sc.Policy) != sc.Policy })
}

// ReadFirstGate reads gate.json, the only place where the first release saved a gate's decision.
// It returns nil for a run that was no gate.
func ReadFirstGate(dir string) (*Gate, error) {
	path := filepath.Join(dir, "gate.json")
	body, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var file struct {
		Gate
		Criteria []struct {
			Criterion
			Cells []string `json:"cells"` // the variants
		} `json:"criteria"`
	}
	if err == nil {
		err = json.Unmarshal(body, &file)
	}
	if err == nil && len(file.Criteria) == 0 {
		err = errors.New("it holds no criterion")
	}
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", path, err)
	}
	for _, c := range file.Criteria {
		if len(c.Cells) > 0 { // the file has "variants" once its reports were written again
			c.Variants = c.Cells
		}
		file.Gate.Criteria = append(file.Gate.Criteria, c.Criterion)
	}
	return &file.Gate, nil
}
