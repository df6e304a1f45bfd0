package record

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// LogLine stands for the lines of one log that differ only in numbers, ids and addresses.
type LogLine struct {
	File  string `json:"file"` // in the folder of the run
	Text  string `json:"text"` // of the first one, shortened
	Count int    `json:"count"`
	// IsError is true if it has a word such as "error" or "failed".
	IsError bool `json:"is_error,omitempty"`
	// Informational is true if its level is info or lower. Older records lack it.
	Informational bool `json:"informational,omitempty"`
}

// Limits of the shapes of a run, and of the characters of a line.
const maxLogShapes, maxLogLine = 2000, 240

var (
	colourCode = regexp.MustCompile(`\x1b\[[\d;]*m`)
	// stackTrace matches the lines around an error's message in Python, Node.js, Java, PHP, Ruby and Go.
	stackTrace = regexp.MustCompile(`^(\s|Traceback |During handling |The above exception |Stack trace:|\[stacktrace\]|#\d+ |goroutine \d|\S+:\d+:in )`)
	anyWord    = regexp.MustCompile(`\pL{3}`)
	errorWord  = regexp.MustCompile(`(?i)error|exception|fatal|panic|fail|violat|duplicate|cannot|can't|could not|no such|not found`)
	// logLevel matches the level of a line in logfmt, in JSON, or as a word in capitals.
	logLevel = regexp.MustCompile(`(?i:\b(?:level|lvl|severity|levelname)"?\s*[=:]\s*"?([a-z]+))|\b(TRACE|DEBUG|INFO|NOTICE|WARN|WARNING|ERROR|CRITICAL|FATAL)\b`)
)

// newLogLine has the count 0.
func newLogLine(file, line string) LogLine {
	l := LogLine{File: file, Text: shortLine(line), IsError: errorWord.MatchString(line)}
	if m := logLevel.FindStringSubmatch(line); m != nil {
		l.Informational = slices.Contains([]string{"trace", "debug", "info"}, strings.ToLower(m[1]+m[2]))
	}
	return l
}

// shapedLine is a line with its shape, and with its position among the lines of all logs.
type shapedLine struct {
	LogLine
	line     string // in full
	shape    string
	position int
}

// countLines returns the most frequent first. Among equals an error comes first, and then the later one: the last
// exception of a chain.
func countLines(logs map[string]string) (all []shapedLine) {
	for _, file := range slices.Sorted(maps.Keys(logs)) {
		index := map[string]int{}
		for line := range strings.Lines(colourCode.ReplaceAllString(logs[file], "")) {
			shape := shapeOfLine(line)
			if shape == "" {
				continue
			}
			if _, seen := index[shape]; !seen {
				index[shape] = len(all)
				all = append(all, shapedLine{newLogLine(file, line), line, shape, len(all)})
			}
			all[index[shape]].Count++
		}
	}
	weight := func(l shapedLine) int {
		if l.IsError {
			return 2*l.Count + 1
		}
		return 2 * l.Count
	}
	slices.SortFunc(all, func(a, b shapedLine) int { return cmp.Or(weight(b)-weight(a), b.position-a.position) })
	return all
}

// shortLine cuts the middle of a long line, because the message may follow a long prefix. It keeps the first
// addresses of that part, which say whom the line is about.
func shortLine(line string) string {
	runes := []rune(strings.TrimSpace(line))
	if len(runes) <= maxLogLine {
		return string(runes)
	}
	const maxKept = 3
	head := string(runes[:maxLogLine*2/3])
	tail := string(runes[len(runes)-maxLogLine/3:])
	shown := addresses(head + " " + tail)
	cut := slices.DeleteFunc(addresses(line), func(a string) bool { return slices.Contains(shown, a) || len(a) > maxLogLine })
	return strings.Join(slices.Concat([]string{head}, cut[:min(len(cut), maxKept)], []string{tail}), " … ")
}

// LogShapes returns the shapes of the most frequent lines of some logs, which are by name.
func LogShapes(logs map[string]string) (shapes []string) {
	lines := countLines(logs)
	for _, l := range lines[:min(len(lines), maxLogShapes)] {
		shapes = append(shapes, l.shape)
	}
	return shapes
}

// NewLogLine returns the most frequent line that no fault-free run has logged, nil if there is none.
func NewLogLine(logs map[string]string, faultFree []Record) *LogLine {
	usual := usualLinesOf(faultFree)
	for _, l := range countLines(logs) {
		if !usual.has(l.line, l.shape) {
			return &l.LogLine
		}
	}
	return nil
}

// Output is the whole lines that a log had gained at an instant.
type Output struct {
	File    string
	Process string // that writes it, "" if that is not known
	At      int64
	Text    string
}

// Logged is a line of a log, with those of its Shape that came at the same time.
type Logged struct {
	LogLine `json:",inline"`
	Process string `json:"process,omitempty"` // "" if it is not known who writes the file
	At      int64  `json:"at"`
	Shape   string `json:"shape"`
}

// Limits of the entries of a run, and of those of one shape in one file. The last entry of a shape counts all further lines.
const maxLogged, maxLoggedOfShape = 2000, 100

// NewLines returns the lines whose fixed words no fault-free run has logged. The outputs must be in the order of time.
func NewLines(outputs []Output, faultFree []Record) (all []Logged) {
	usual := usualLinesOf(faultFree)
	entries := map[[2]string][]int{} // the indexes of each file and shape
	for _, out := range outputs {
		for line := range strings.Lines(colourCode.ReplaceAllString(out.Text, "")) {
			shape := shapeOfLine(line)
			if shape == "" || usual.has(line, shape) {
				continue
			}
			key := [2]string{out.File, shape}
			own := entries[key]
			full := len(own) == maxLoggedOfShape || len(all) == maxLogged
			if len(own) > 0 {
				last := &all[own[len(own)-1]]
				sameAddresses := slices.Equal(addresses(last.Text), addresses(shortLine(line)))
				if full || last.At == out.At && sameAddresses {
					last.Count++
					continue
				}
			}
			if !full {
				entries[key] = append(own, len(all))
				text := newLogLine(out.File, line)
				text.Count = 1
				all = append(all, Logged{LogLine: text, Process: out.Process, At: out.At, Shape: hash(shape)})
			}
		}
	}
	return all
}
