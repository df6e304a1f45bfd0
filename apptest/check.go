package apptest

import (
	"cmp"
	"errors"
	"os"
	"slices"

	"mailproof/apptest/judge"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
	"mailproof/apptest/trial"
)

// Check repeats the verdict of the test that was saved in dir. The error wraps [os.ErrNotExist]
// if dir holds no records.
func Check(dir string) (result.Application, error) {
	l, err := record.ReadLearned(dir)
	if err != nil {
		return result.Application{}, err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return result.Application{}, err
	}
	var records []record.Record
	for _, e := range slices.DeleteFunc(entries, func(e os.DirEntry) bool { return !e.IsDir() }) {
		switch r, err := record.ReadRecord(dir, e.Name()); {
		case errors.Is(err, os.ErrNotExist):
		case err != nil:
			return result.Application{}, err
		case r.Fault == e.Name(): // not a run that was put aside and repeated
			records = append(records, r)
		}
	}
	place := func(r record.Record) int {
		return slices.IndexFunc(Faults(), func(f trial.Fault) bool { return f.Name == r.Fault })
	}
	slices.SortStableFunc(records, func(a, b record.Record) int { return cmp.Compare(place(a), place(b)) })
	return judge.Conclude(l, records), nil
}
