package logtail

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// entry is a file that a rotation has made of the log.
type entry struct {
	path string
	info fs.FileInfo
	// suffix is the number or date that the rotation has added to the name.
	suffix string
	// compression is the extension of a compressed file, such as ".gz".
	compression string
}

var (
	// rotatedSuffix matches ".1", ".2.gz", "-20270104" and ".20270104-032000.gz".
	rotatedSuffix = regexp.MustCompile(`^[._-](\d+(?:[._T:-]\d+)*)(\.(?:gz|bz2|xz|zst|lz4|lzma|Z|zip))?$`)
	numberSuffix  = regexp.MustCompile(`^\d{1,4}$`)
	dateSuffix    = regexp.MustCompile(`^20\d\d-?(0[1-9]|1[0-2])-?(0[1-9]|[12]\d|3[01])`)
)

// number returns the 2 of "mail.log.2.gz", or 0 if the name has a date.
func (e entry) number() int {
	if !numberSuffix.MatchString(e.suffix) {
		return 0
	}
	n, _ := strconv.Atoi(e.suffix) // it has only digits
	return n
}

func (e entry) isUnchanged(other entry) bool {
	return e.path == other.path && os.SameFile(e.info, other.info) && e.info.Size() == other.info.Size()
}

// listRotated returns the rotated files beside the log, the oldest first.
func listRotated(path string) ([]entry, error) {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	folder := filepath.Dir(path)
	names, err := os.ReadDir(folder)
	if err != nil {
		return nil, err
	}
	var entries []entry
	for _, name := range names {
		rest, isSibling := strings.CutPrefix(name.Name(), filepath.Base(path))
		if !isSibling {
			continue
		}
		match := rotatedSuffix.FindStringSubmatch(rest)
		if match == nil {
			continue
		}
		e := entry{path: filepath.Join(folder, name.Name()), suffix: match[1], compression: match[2]}
		// While a file is being compressed, only the original is whole. ReadDir has sorted the original first.
		isOriginal := func(other entry) bool { return other.path+e.compression == e.path }
		if slices.ContainsFunc(entries, isOriginal) {
			continue
		}
		e.info, err = os.Stat(e.path)
		if err != nil {
			return nil, err
		}
		if e.info.Mode().IsRegular() {
			entries = append(entries, e)
		}
	}
	slices.SortStableFunc(entries, oldestFirst(entries))
	return entries, nil
}

// oldestFirst prefers the names to the modification times, which copying a file changes.
func oldestFirst(entries []entry) func(a, b entry) int {
	allMatch := func(suffix *regexp.Regexp) bool {
		return !slices.ContainsFunc(entries, func(e entry) bool { return !suffix.MatchString(e.suffix) })
	}
	switch {
	case allMatch(numberSuffix):
		return func(a, b entry) int { return cmp.Compare(b.number(), a.number()) }
	case allMatch(dateSuffix):
		withoutDashes := strings.NewReplacer("-", "").Replace
		return func(a, b entry) int { return cmp.Compare(withoutDashes(a.suffix), withoutDashes(b.suffix)) }
	}
	return func(a, b entry) int { return a.info.ModTime().Compare(b.info.ModTime()) }
}
