package ran

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"mailproof/harness/summary"
)

// Blocks is a build with a counter for each block of statements.
type Blocks struct {
	Build
	files []countedFile
}

type countedFile struct {
	File
	lines  []string
	blocks []block // in order of position
}

// block is statements that run together.
type block struct {
	counter, statements              int
	line, column, endLine, endColumn int
	// heading is the line of the counter, such as that of the block's "if" or "case". The block itself
	// begins only at its first statement.
	heading int
}

// CountBlocks writes the overlay of such a build into dir.
func CountBlocks(ctx context.Context, source Source, dir string) (*Blocks, error) {
	tool, err := goCommand(ctx, "tool", "-n", "cover")
	if err != nil {
		return nil, err
	}
	b, replaced, n := &Blocks{}, map[string][]byte{}, 0
	for _, file := range source.Files {
		path := filepath.Join(source.Root, file.Path)
		original, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		annotated, err := output(exec.CommandContext(ctx, strings.TrimSpace(string(tool)), "-mode=set", "-var="+Name, path))
		if err != nil {
			return nil, err
		}
		text, blocks, err := shareCounters(annotated, n)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file.Path, err)
		}
		if len(blocks) > 0 {
			replaced[file.Path], n = text, n+len(blocks)
			b.files = append(b.files, countedFile{file, strings.Split(string(original), "\n"), blocks})
		}
	}
	b.Build, err = NewBuild(source.Root, dir, replaced, n)
	return b, err
}

// What "go tool cover" writes: a counter in each block, and at the end a table of the blocks.
var (
	counterPattern    = regexp.MustCompile(Name + `\.Count\[\d+\]`)
	positionPattern   = regexp.MustCompile(`(\d+), (\d+), (0x[0-9a-f]+), // \[\d+\]`)
	statementsPattern = regexp.MustCompile(`(?m)^\s+(\d+), // \d+$`)
)

// shareCounters takes the table off an annotated file, and numbers its counters from first on.
func shareCounters(annotated []byte, first int) (text []byte, blocks []block, err error) {
	text, table, ok := bytes.Cut(annotated, []byte("\nvar "+Name+" = struct {"))
	positions, statements := positionPattern.FindAllSubmatch(table, -1), statementsPattern.FindAllSubmatch(table, -1)
	if !ok || len(statements) != len(positions) || len(counterPattern.FindAll(text, -1)) != len(positions) {
		return nil, nil, fmt.Errorf("the output of %q is not as in Go 1.27", "go tool cover")
	}
	for i, p := range positions {
		columns := number(p[3])
		blocks = append(blocks, block{
			counter: first + i, statements: number(statements[i][1]),
			line: number(p[1]), column: columns & 0xffff, endLine: number(p[2]), endColumn: columns >> 16,
		})
	}
	for line, code := range bytes.Split(text, []byte("\n")) { // a "//line" directive comes before line 1
		for _, counter := range counterPattern.FindAll(code, -1) {
			blocks[counterIndex(counter)].heading = line
		}
	}
	slices.SortFunc(blocks, func(a, b block) int { return cmp.Or(a.line-b.line, a.column-b.column) })
	return counterPattern.ReplaceAllFunc(text, func(counter []byte) []byte {
		return fmt.Appendf(nil, "%s.Count[%d]", Name, first+counterIndex(counter))
	}), blocks, nil
}

func counterIndex(counter []byte) int { return number(counter[len(Name+".Count[") : len(counter)-1]) }

// number reads what a pattern has matched as a number.
func number(digits []byte) int {
	n, _ := strconv.ParseInt(string(digits), 0, 64)
	return int(n)
}

// Report returns what has run so far, and the same as a profile for "go tool cover".
func (b *Blocks) Report() (code *summary.Code, profile []byte, err error) {
	counters, err := b.Counters()
	if err != nil {
		return nil, nil, fmt.Errorf("counters of the services: %w", err)
	}
	code, profile = &summary.Code{}, []byte("mode: set\n")
	for _, f := range b.files {
		at := slices.IndexFunc(code.Packages, func(p summary.CodePackage) bool { return p.Name == f.Package() })
		if at < 0 {
			at, code.Packages = len(code.Packages), append(code.Packages, summary.CodePackage{Name: f.Package(), OnPath: f.OnPath()})
		}
		p := &code.Packages[at]
		p.NotRun = append(p.NotRun, f.notRun(counters)...)
		for _, k := range f.blocks {
			p.Statements, p.Ran = p.Statements+k.statements, p.Ran+k.statements*int(counters[k.counter])
			profile = fmt.Appendf(profile, "%s%s:%d.%d,%d.%d %d %d\n", module, f.Path, k.line, k.column, k.endLine, k.endColumn, k.statements, counters[k.counter])
		}
	}
	return code, profile, nil
}

// notRun returns the branches that did not run. A branch includes the blocks that are indented below its first line.
func (f countedFile) notRun(counters []byte) (branches []summary.Branch) {
	open := false // the last block belongs to the last branch
	for _, k := range f.blocks {
		switch last := len(branches) - 1; {
		case counters[k.counter] != 0:
			open = false
		case open && f.indentation(k.heading) > f.indentation(branches[last].Line):
			branches[last].Statements += k.statements
		case k.statements > 0:
			open = true
			branches = append(branches, summary.Branch{
				File: f.Path, Line: k.heading, Func: f.function(k.heading), Text: strings.TrimSpace(f.lines[k.heading-1]), Statements: k.statements,
			})
		}
	}
	return branches
}

func (f countedFile) indentation(line int) int {
	return len(f.lines[line-1]) - len(strings.TrimLeft(f.lines[line-1], "\t"))
}

var declarationPattern = regexp.MustCompile(`^(?:func|var) (?:\(.*?\) )?(\w+)`)

// function names the declaration that a line is in.
func (f countedFile) function(line int) string {
	for _, text := range slices.Backward(f.lines[:line]) {
		if name := declarationPattern.FindStringSubmatch(text); name != nil {
			return name[1]
		}
	}
	return ""
}
