package cli

import (
	"fmt"
	"io"

	"mailproof/fakes/script"
	"mailproof/internal/textfile"
	"mailproof/internal/visible"
)

// The limits of the files that a user names. The last two hold a full ledger of 1,000,000 rows.
const (
	maxRules  = 16 << 20
	maxList   = 128 << 20
	maxLedger = 2048 << 20
)

// exitMistake is EX_USAGE of sysexits.h.
const exitMistake = 64

// mistake is an error in a flag, or in the file that it names.
func mistake(flag, value string, err error) error {
	return Verdict{exitMistake, visible.Text(fmt.Sprintf("%s %s: %v", flag, value, err))}
}

// readFile parses the file that a flag names.
func readFile[T any](flag, name string, limit int64, parse func(io.Reader) (T, error)) (parsed T, err error) {
	f, err := textfile.Open(name, limit)
	if err == nil {
		defer func() { _ = f.Close() }()
		parsed, err = parse(f)
	}
	if err != nil {
		return parsed, mistake(flag, name, err)
	}
	return parsed, nil
}

// rulesFile is the file of --rules.
type rulesFile struct {
	name string // "" for none
	script.File
}

func (f *rulesFile) read() (err error) {
	if f.name == "" {
		return nil
	}
	f.File, err = readFile("--rules", f.name, maxRules, func(r io.Reader) (script.File, error) {
		data, err := io.ReadAll(r)
		if err != nil {
			return script.File{}, err
		}
		return script.ParseFile(data)
	})
	return err
}

// explain adds the file and the line to a server's error about a rule.
func (f *rulesFile) explain(err error) error {
	if located := f.Locate(err); located != nil {
		return mistake("--rules", f.name, located)
	}
	return err
}
