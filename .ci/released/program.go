package main

import (
	"context"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// program is a built program. It is asked for its commands, flags and variables as a user asks:
// with --help and with the command "config".
type program struct{ name, file string }

// build puts the program where "make build" does. Without debug information, linking is faster.
func build(root, pkg string) (program, error) {
	file, err := filepath.Abs(filepath.Join(root, "bin", path.Base(pkg)))
	if err == nil {
		_, err = output(root, "go", "build", "-ldflags=-w", "-o", file, pkg)
	}
	return program{path.Base(pkg), file}, err
}

// says returns all that the program prints. Refusals are answers too, so errors do not count.
func (p program) says(env []string, args ...string) string {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, p.file, args...)
	cmd.Env = append([]string{}, env...)
	out, _ := cmd.CombinedOutput()
	return logTime.ReplaceAllString(string(out), "")
}

func (p program) help(words ...string) string {
	return p.says(nil, append(slices.Clone(words), "--help")...)
}

var (
	logTime       = regexp.MustCompile(`"time":"[^"]*"`)
	commandsBlock = regexp.MustCompile(`(?m)^(?:Available Commands|[A-Z][^\n]*):\n(?:  [a-z][\w-]* +[A-Z].*\n)+`)
	commandLine   = regexp.MustCompile(`(?m)^  ([a-z][\w-]*) `)
	flagLine      = regexp.MustCompile(`(?m)^  (?:(-\w), |    )(--[\w-]+)`)
	usageLine     = regexp.MustCompile(`(?m)^Usage:\n.*`)
)

// names returns what help and "config" show, and those of the known names that the program
// accepts although it does not show them.
func (p program) names(known []string) []string {
	names := p.shown(nil)
	if strings.Contains(p.help(), "config") {
		variable := regexp.MustCompile(`(?m)^\s*(` + p.prefix() + `\w+)`)
		for _, m := range variable.FindAllStringSubmatch(p.says(nil, "config"), -1) {
			names = append(names, "variable "+m[1])
		}
	}
	for _, line := range known {
		if name, own := strings.CutPrefix(line, p.name+" "); own && !slices.Contains(names, name) && p.accepts(strings.Fields(name)) {
			names = append(names, name)
		}
	}
	return names
}

func (p program) prefix() string { return strings.ToUpper(p.name) + "_" }

// shown returns the flags of a command, and the commands and flags below it.
func (p program) shown(command []string) (names []string) {
	_, help, _ := strings.Cut(p.help(command...), "Usage:\n")
	for _, m := range flagLine.FindAllStringSubmatch(help, -1) {
		for _, flag := range m[1:] {
			if flag != "" && m[2] != "--help" {
				names = append(names, "flag "+strings.Join(append(slices.Clone(command), flag), " "))
			}
		}
	}
	for _, m := range commandLine.FindAllStringSubmatch(strings.Join(commandsBlock.FindAllString(help, -1), ""), -1) {
		sub := append(slices.Clone(command), m[1])
		if m[1] != "help" && m[1] != "completion" && p.hasCommand(sub) {
			names = append(append(names, "command "+strings.Join(sub, " ")), p.shown(sub)...)
		}
	}
	return names
}

// accepts tries a name, which is given as its kind and its words.
func (p program) accepts(name []string) bool {
	words, last := name[1:len(name)-1], name[len(name)-1]
	switch name[0] {
	case "command":
		return p.hasCommand(name[1:])
	case "flag":
		// The first --help is the flag's value, if it takes one.
		answer := p.help(append(slices.Clone(words), last, "--help")...)
		return p.hasCommand(words) && !strings.Contains(answer, "unknown flag") && !strings.Contains(answer, "unknown shorthand flag")
	case "variable":
		return strings.HasPrefix(last, p.prefix()) && p.reads(last)
	}
	return false
}

// hasCommand tells a command from a mistake, which gets an error or the help of the command above.
func (p program) hasCommand(words []string) bool {
	if len(words) == 0 {
		return true
	}
	usage := usageLine.FindString(p.help(words...))
	return usage != "" && usage != usageLine.FindString(p.help(words[:len(words)-1]...))
}

// reads reports whether "config" treats a variable otherwise than one that does not exist. A
// program that is silent about unknown variables shows a known one by its value.
func (p program) reads(variable string) bool {
	stranger := variable + "_NO_SUCH"
	return p.says([]string{variable + "=1"}, "config") != strings.ReplaceAll(p.says([]string{stranger + "=1"}, "config"), stranger, variable)
}
