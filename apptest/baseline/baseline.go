// Package baseline reads and writes mailproof-baseline.yaml, the findings that an application's maintainers accept.
package baseline

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sort"
	"strings"

	"go.yaml.in/yaml/v3"

	"mailproof/apptest/record"
	"mailproof/internal/spelling"
)

// Name is that of the file, which lies beside the application's.
const Name = "mailproof-baseline.yaml"

const (
	mostBytes = 1 << 20
	header    = `# Findings that "mailproof test" accepts. Any other fails, and so does one of these under another fault or at another step.
# "mailproof test --update-baseline" writes this file again. It keeps each reason, but no comment.
`
)

// File is a baseline.
type File struct {
	// Complete is true if a test has written it whose faults neither --quick nor --only had limited. Earlier releases did not note that.
	Complete bool           `yaml:"complete,omitempty"`
	Findings []record.Known `yaml:"findings"`
}

// Write replaces the file in one step.
func Write(path string, file File) error {
	text := bytes.NewBufferString(header)
	out := yaml.NewEncoder(text)
	out.SetIndent(2)
	if err := errors.Join(out.Encode(file), out.Close()); err != nil {
		return err
	}
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	if err := os.WriteFile(path+".next", text.Bytes(), 0o644); err != nil {
		return fmt.Errorf("writing the baseline: %w", err)
	}
	return os.Rename(path+".next", path)
}

// Read returns nil if the file does not exist. ids and faults are those that an entry may have.
func Read(path string, ids, faults []string) (*File, error) {
	switch info, err := os.Stat(path); {
	case errors.Is(err, os.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular() || info.Size() > mostBytes:
		return nil, fmt.Errorf("%s must be a file of at most %d MiB", path, mostBytes>>20)
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	file, err := reader{ids, faults}.file(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return &file, nil
}

type reader struct{ ids, faults []string }

func (r reader) file(data []byte) (file File, err error) {
	root, err := parse(data)
	if err != nil {
		return file, syntaxError(data, err)
	}
	if empty(root) {
		return file, nil
	}
	top, err := fields(root, "findings", "complete")
	if err != nil {
		return file, err
	}
	if v := top["complete"]; !empty(v) && v.Decode(&file.Complete) != nil {
		return file, at(v, "complete takes true or false")
	}
	list := top["findings"]
	if empty(list) {
		return file, nil
	}
	if list.Kind != yaml.SequenceNode {
		return file, at(list, `findings takes a list: begin each entry with "- id:"`)
	}
	for _, n := range list.Content {
		k, err := r.entry(n)
		if err != nil {
			return file, err
		}
		file.Findings = append(file.Findings, k)
	}
	return file, nil
}

func (r reader) entry(n *yaml.Node) (k record.Known, err error) {
	values, err := fields(n, "id", "place", "faults", "steps", "finding", "reason")
	if err != nil {
		return k, err
	}
	for name, into := range map[string]*string{"id": &k.ID, "place": &k.Place, "finding": &k.Finding, "reason": &k.Reason} {
		if v := values[name]; !empty(v) && v.Decode(into) != nil {
			return k, at(v, "%s takes one text: put it in quotes", name)
		}
	}
	if !slices.Contains(r.ids, k.ID) {
		return k, at(cmp.Or(values["id"], n), "id %.80q is none of %s", k.ID, strings.Join(r.ids, ", "))
	}
	if v := values["steps"]; !empty(v) && v.Decode(&k.Steps) != nil {
		return k, at(v, `steps takes a list of names, such as steps: ["COMMIT"]`)
	}
	list := values["faults"]
	if empty(list) || list.Kind != yaml.SequenceNode || len(list.Content) == 0 || len(list.Content) > 2*len(r.faults) {
		return k, at(cmp.Or(list, n), "%s needs a list of faults, such as faults: [reply-lost]", k.ID)
	}
	for _, item := range list.Content {
		fault := cmp.Or(item.Alias, item).Value
		if !slices.Contains(r.faults, fault) {
			return k, at(item, "%s", UnknownFault(fault, r.faults))
		}
		k.Faults = append(k.Faults, fault)
	}
	return k, nil
}

// UnknownFault is the message about a name that is none of the known ones.
func UnknownFault(name string, known []string) string {
	if meant := spelling.Nearest(name, slices.Values(known)); meant != "" {
		return fmt.Sprintf("fault %.80q does not exist; did you mean %q?", name, meant)
	}
	return fmt.Sprintf("fault %.80q is none of %s", name, strings.Join(known, ", "))
}

// fields returns the values of a mapping that may have these names.
func fields(n *yaml.Node, names ...string) (map[string]*yaml.Node, error) {
	if n.Kind != yaml.MappingNode {
		return nil, at(n, "expected %q", names[0]+": …")
	}
	values := map[string]*yaml.Node{}
	for pair := range slices.Chunk(n.Content, 2) {
		switch name := pair[0].Value; {
		case !slices.Contains(names, name):
			return nil, at(pair[0], "field %.80q is none of %s", name, strings.Join(names, ", "))
		case values[name] != nil:
			return nil, at(pair[0], "%s is there twice", name)
		default:
			values[name] = cmp.Or(pair[1].Alias, pair[1])
		}
	}
	return values, nil
}

func empty(n *yaml.Node) bool { return n == nil || n.ShortTag() == "!!null" }

func at(n *yaml.Node, format string, values ...any) error {
	return fmt.Errorf("line %d: %s", n.Line, fmt.Sprintf(format, values...))
}

// parse returns the only document, nil if there is none.
func parse(data []byte) (root *yaml.Node, err error) {
	for in := yaml.NewDecoder(bytes.NewReader(data)); ; {
		var document yaml.Node
		switch err := in.Decode(&document); {
		case errors.Is(err, io.EOF):
			return root, nil
		case err != nil:
			return nil, err
		case empty(document.Content[0]):
		case root != nil:
			return nil, errors.New("a second document begins: remove the ---")
		default:
			root = document.Content[0]
		}
	}
}

var position = regexp.MustCompile(`^yaml: (line \d+: )?`)

// syntaxError names the line with which the error appears. The YAML package names none, or that of the enclosing block.
func syntaxError(data []byte, err error) error {
	lines := bytes.SplitAfter(data, []byte("\n"))
	if i := slices.IndexFunc(lines, func(line []byte) bool { return bytes.HasPrefix(line, []byte("<<<<<<<")) }); i >= 0 {
		return fmt.Errorf("line %d: a merge conflict is not resolved", i+1)
	}
	line := sort.Search(len(lines), func(n int) bool {
		_, early := parse(bytes.Join(lines[:n], nil))
		return early != nil && early.Error() == err.Error()
	})
	return fmt.Errorf(`line %d: %s; indent with spaces, and put a text with ": " in quotes`, line, position.ReplaceAllString(err.Error(), ""))
}
