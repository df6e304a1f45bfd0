package apptest

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"mailproof/fakes/ledger"
	"mailproof/harness/targets/application"
	"mailproof/harness/verify"
	"mailproof/reports"
)

const (
	format      = 1 // of both files
	learnedFile = "learned.json"
	recordFile  = "record.json"
)

// Settings are the parts of mailproof.yaml on which a verdict depends.
type Settings struct {
	Allow     application.Allow `json:"allow"`
	Quiet     time.Duration     `json:"quiet"`
	Within    time.Duration     `json:"within"`
	Expect    bool              `json:"expect"`
	SameEmail bool              `json:"same_email"`
	Processes bool              `json:"processes"`
}

func settingsOf(f application.File) Settings {
	return Settings{
		Allow: f.Allow, Quiet: f.Quiet, Within: f.Within, Expect: f.Expect != "", SameEmail: f.SameEmail != "",
		Processes: len(f.Processes) > 0 || f.Compose != "",
	}
}

// Learned is what the runs without a fault have shown.
type Learned struct {
	Format    int           `json:"format"`
	Seed      uint64        `json:"seed"`
	Settings  Settings      `json:"settings"`
	Emails    [][2]string   `json:"emails"`
	Transport string        `json:"transport"`
	Workload  time.Duration `json:"workload"`
	Scheduled int           `json:"scheduled"`
	Middle    string        `json:"middle"`
}

func (l Learned) tester() *tester {
	return &tester{settings: l.Settings, expected: set(l.Emails), transport: l.Transport, workload: l.Workload, scheduled: l.Scheduled, middle: l.Middle}
}

// Record is what was observed in one run.
type Record struct {
	Format         int                 `json:"format"`
	Fault          string              `json:"fault"`
	Text           string              `json:"text"`
	Command        string              `json:"command"`
	Seconds        float64             `json:"seconds"`
	Witness        string              `json:"witness"`
	Skipped        string              `json:"skipped"`
	Expected       [][2]string         `json:"expected"`
	Rows           []ledger.Attempt    `json:"rows"`
	Events         []application.Event `json:"events"`
	CutOff         time.Duration       `json:"cut_off"`
	WorkloadFailed string              `json:"workload_failed"`
	Pending        int                 `json:"pending"`
	IfLost         string              `json:"if_lost"`
	IfAvoidable    string              `json:"if_avoidable"`
}

func listed(emails map[email]bool) (out [][2]string) {
	for _, e := range missing(emails, nil) {
		out = append(out, [2]string{e.recipient, e.name})
	}
	return out
}

func set(emails [][2]string) map[email]bool {
	out := map[email]bool{}
	for _, e := range emails {
		out[email{e[0], e[1]}] = true
	}
	return out
}

// Conclude judges a whole test. What is wrong without any fault comes first, as the fault
// "no-fault".
func Conclude(l Learned, records []Record) reports.Application {
	result := reports.Application{Seed: l.Seed, Verdict: verify.Pass, Expected: len(l.Emails)}
	for _, record := range records {
		f := Judge(l, record)
		result.Faults = append(result.Faults, f)
		result.Verdict = verify.Worse(result.Verdict, f.Verdict)
	}
	return result
}

// Check repeats the verdict of the test that was saved in dir. The error wraps [os.ErrNotExist]
// if dir holds no records.
func Check(dir string) (reports.Application, error) {
	l, err := ReadLearned(dir)
	if err != nil {
		return reports.Application{}, err
	}
	var records []Record
	for _, f := range Faults() {
		switch record, err := ReadRecord(dir, f.Name); {
		case err == nil:
			records = append(records, record)
		case !errors.Is(err, os.ErrNotExist):
			return reports.Application{}, err
		}
	}
	return Conclude(l, records), nil
}

// ReadLearned reads what [Learn] has saved.
func ReadLearned(dir string) (l Learned, err error) {
	err = read(filepath.Join(dir, learnedFile), &l)
	return l, err
}

// ReadRecord reads what [RunFault] has saved.
func ReadRecord(dir, fault string) (r Record, err error) {
	err = read(filepath.Join(dir, fault, recordFile), &r)
	return r, err
}

func read(path string, into any) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(data, into); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

func save(path string, value any) error {
	data, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return os.WriteFile(path, data, 0o644)
}
