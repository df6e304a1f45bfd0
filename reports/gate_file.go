package reports

import (
	"fmt"
	"path/filepath"

	"mailproof/harness/infra"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

// gateFile is gate.json: the gate of summary.json, without the run's variants.
type gateFile struct {
	summary.Gate
	Seed     uint64          `json:"seed"`
	Seconds  float64         `json:"seconds"`
	Versions infra.Versions  `json:"versions"`
	RunID    string          `json:"run_id"`
	Command  string          `json:"command"`
	Criteria []gateCriterion `json:"criteria"`
}

// gateCriterion writes its lists also when they are empty.
type gateCriterion struct {
	summary.Criterion
	Variants []string         `json:"variants"`
	Evidence []string         `json:"evidence"`
	Findings []verify.Finding `json:"findings"`
}

// writeGateFile writes gate.json, if the run was a gate.
func writeGateFile(dir string, s summary.Run) error {
	if s.Gate == nil {
		return nil
	}
	file := gateFile{Gate: *s.Gate, Seed: s.Seed, Seconds: s.Seconds, Versions: s.Versions, RunID: s.RunID, Command: s.Command}
	for _, c := range s.Gate.Criteria {
		file.Criteria = append(file.Criteria, gateCriterion{
			c, append([]string{}, c.Variants...), append([]string{}, c.Evidence...), append([]verify.Finding{}, c.Findings...),
		})
	}
	body, err := IndentedJSON(file)
	if err == nil {
		err = ReplaceFile(filepath.Join(dir, "gate.json"), body)
	}
	if err != nil {
		return fmt.Errorf("report gate.json: %w", err)
	}
	return nil
}
