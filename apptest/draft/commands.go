package draft

import (
	"cmp"
	"encoding/json"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
)

// started is one process that a command line starts.
type started struct {
	name, run string   // name is "" if no script or Procfile gives it one
	key       string   // the same for all spellings of its command
	inside    []string // the keys of what it starts itself, and cannot be taken out of it
}

// launch is what a command line does.
type launch struct {
	before    []string // commands that end before the processes start
	processes []started
}

func (l *launch) add(more launch) {
	l.before, l.processes = append(l.before, more.before...), append(l.processes, more.processes...)
}

func (l launch) keys() (keys []string) {
	for _, p := range l.processes {
		keys = append(append(keys, p.key), p.inside...)
	}
	return keys
}

// change rewrites each command.
func (l launch) change(to func(string) string) launch {
	for i := range l.before {
		l.before[i] = to(l.before[i])
	}
	for i := range l.processes {
		l.processes[i].run = to(l.processes[i].run)
	}
	return l
}

// commandReader follows command lines through scripts and process managers. It runs nothing.
type commandReader struct {
	*draft
	scripts map[string]string // of package.json
	open    []string          // the lines that are being followed
	called  map[string]bool   // the scripts that got arguments
	count   int
}

func (d *draft) commandReader() *commandReader {
	var project struct{ Scripts map[string]string }
	_ = json.Unmarshal([]byte(d.read("package.json")), &project) // without it there are no scripts
	return &commandReader{draft: d, scripts: project.Scripts, called: map[string]bool{}}
}

// mostCommands limits the lines that are followed: scripts can call each other without end.
const mostCommands = 2000

var (
	shellWord     = regexp.MustCompile(`(?:\d?>&\d?|&>|\\.|"(?:\\.|[^"\\])*"|'[^']*'|\$\([^)]*\)|[^\s;&|()])+|&&|\|\||[;&|()]`)
	shellOperator = regexp.MustCompile(`^[;&|()]+$`)
	shellVariable = regexp.MustCompile(`^\w+=`)
	// changesShell matches commands on which the later ones of their line depend.
	changesShell = regexp.MustCompile(`^(cd|export|source|\.|set|ulimit|\w+=\S*$)( |$)`)
	// wrapper matches what may stand before a command.
	wrapper = regexp.MustCompile(`^(exec|env|cross-env|nohup|npx|bundle|then|do|else|\{)$`)
	// incidental matches the words that two spellings of one command may differ in.
	incidental = regexp.MustCompile(`^((NODE_\w+|DEBUG|PORT)=.*|node|nodemon|--(enable-source-maps|max-old-space-size|env-file|inspect).*)$`)
	extension  = regexp.MustCompile(`\.[cm]?[jt]s$`)
)

// commandsOf splits a line at the shell's operators.
func commandsOf(line string) (commands, operators []string) {
	start := 0
	for _, at := range append(shellWord.FindAllStringIndex(line, -1), []int{len(line), len(line)}) {
		word := line[at[0]:at[1]]
		if word != "" && !shellOperator.MatchString(word) {
			continue
		}
		if command := strings.TrimSpace(line[start:at[0]]); command != "" && command != "wait" && command != "wait -n" {
			commands, operators = append(commands, command), append(operators, word)
		}
		start = at[1]
	}
	return commands, operators[:max(0, len(operators)-1)]
}

func unquoted(word string) string {
	if len(word) < 2 || word[0] != word[len(word)-1] || !strings.Contains(`"'`, word[:1]) {
		return word
	}
	return strings.ReplaceAll(word[1:len(word)-1], `\"`, `"`)
}

func keyOf(words []string) string {
	var kept []string
	for _, word := range words {
		if strings.HasPrefix(strings.TrimLeft(word, "12&"), ">") {
			break
		}
		if word != "" && !incidental.MatchString(word) {
			kept = append(kept, extension.ReplaceAllString(strings.TrimPrefix(unquoted(word), "./"), ""))
		}
	}
	return strings.Join(kept, " ")
}

// exporting gives variables to all commands of a line.
func exporting(variables, line string) string {
	switch {
	case variables == "":
		return line
	case strings.ContainsAny(line, ";&|("):
		return "export " + variables + " && " + line
	}
	return "env " + variables + " " + strings.TrimPrefix(strings.TrimPrefix(line, "exec "), "env ")
}

// follow takes a line apart where that keeps its meaning. Otherwise it is one process.
func (r *commandReader) follow(line string) (l launch) {
	commands, operators := commandsOf(line)
	if r.count++; r.count > mostCommands || len(commands) == 0 || slices.Contains(r.open, line) {
		return launch{processes: []started{{run: line, key: line}}}
	}
	r.open = append(r.open, line)
	defer func() { r.open = r.open[:len(r.open)-1] }()
	if len(commands) == 1 {
		return r.command(commands[0])
	}
	setup := 0
	for setup < len(operators) && (operators[setup] == "&&" || operators[setup] == ";") {
		setup++
	}
	l.before = slices.Clone(commands[:setup])
	for _, command := range commands[setup:] {
		l.add(r.follow(command))
	}
	context := slices.DeleteFunc(slices.Clone(commands), func(c string) bool { return !changesShell.MatchString(c) })
	parallel := !slices.ContainsFunc(operators[setup:], func(o string) bool { return o != "&" })
	switch {
	case len(l.processes) == 1:
		p := l.processes[0]
		return launch{processes: []started{{name: p.name, run: line, key: keyOf(append(context, p.key)), inside: p.inside}}}
	case parallel && len(context) == 0:
		return l
	}
	return launch{processes: []started{{run: line, key: line, inside: l.keys()}}}
}

// command follows a line without operators.
func (r *commandReader) command(line string) launch {
	var variables []string
	words := shellWord.FindAllString(line, -1)
	for ; len(words) > 1 && (shellVariable.MatchString(words[0]) || wrapper.MatchString(words[0])); words = words[1:] {
		if shellVariable.MatchString(words[0]) {
			variables = append(variables, words[0])
		}
	}
	l := r.launcher(words)
	switch len(l.processes) {
	case 0:
		return launch{processes: []started{{run: line, key: keyOf(append(variables, words...)), inside: r.inside(words)}}}
	case 1: // ROLE=worker npm start
		l.processes[0].key = keyOf(append(slices.Clone(variables), l.processes[0].key))
	}
	return l.change(func(run string) string { return exporting(strings.Join(variables, " "), run) })
}

// valueFlag matches the options of the launchers that take a value.
var valueFlag = regexp.MustCompile(`^(-[ncpslmt]|--(names|name-separator|prefix(-colors|-length)?|success|max-(processes|parallel)|restart-(tries|after)|timestamp-format|hide|kill-(signal|timeout)|default-input-target|teardown))$`)

// launcher follows a command that only starts others. It returns nothing for any other.
func (r *commandReader) launcher(words []string) (l launch) {
	var args []string
	for _, word := range words[1:] {
		args = append(args, unquoted(word))
	}
	switch tool := path.Base(words[0]); tool {
	case "npm", "yarn", "pnpm", "bun", "node":
		rest := slices.DeleteFunc(slices.Clone(args), func(a string) bool {
			return slices.Contains([]string{"run", "run-script", "--run", "-s", "--silent"}, a)
		})
		if len(rest) == 1 && r.scripts[rest[0]] != "" && (tool != "node" || args[0] == "--run") {
			return r.script(rest[0])
		}
		if len(rest) > 1 && r.scripts[rest[0]] != "" && tool != "node" && (tool != "npm" || rest[1] == "--") { // with arguments
			r.called[rest[0]] = true
			return launch{processes: []started{{name: rest[0], run: strings.Join(words, " "), key: keyOf(rest)}}}
		}
	case "sh", "bash":
		if len(args) == 2 && args[0] == "-c" && (tool == "sh" || !strings.ContainsAny(args[1], "[{<") && !strings.Contains(args[1], "source ")) {
			return r.follow(args[1])
		}
	case "concurrently", "conc", "parallelshell":
		return r.concurrently(args)
	case "npm-run-all", "npm-run-all2", "run-p", "run-s":
		return r.runAll(args, tool == "run-p")
	case "foreman", "nf", "honcho", "forego", "goreman", "overmind", "hivemind":
		return r.foreman(args)
	}
	return l
}

var (
	scriptShorthand = regexp.MustCompile(`^(?:npm|yarn|pnpm|bun|node):([^\s(]+)(?:\(!(.+)\))?( .*)?$`)
	needsNoPath     = regexp.MustCompile(`^(env (\w+=\S* )+)?(node|npm) ([^;&|]|>&)*$|node_modules/\.bin`)
)

func (r *commandReader) concurrently(args []string) (l launch) {
	for i, arg := range args {
		switch short := scriptShorthand.FindStringSubmatch(arg); {
		case arg == "" || arg[0] == '-' || i > 0 && valueFlag.MatchString(args[i-1]):
		case short == nil:
			l.add(r.follow(arg))
		default:
			for _, name := range r.matching(short[1], ".*") {
				if excluded, _ := regexp.MatchString(short[2], name); short[2] == "" || !excluded {
					l.add(r.follow("npm run " + name + short[3]))
				}
			}
		}
	}
	return l
}

// runAll reads the arguments of npm-run-all: groups that run one after the other, of which the last goes on.
func (r *commandReader) runAll(args []string, parallel bool) (l launch) {
	var before, group []string
	for _, arg := range args {
		short := strings.HasPrefix(arg, "-") && !strings.HasPrefix(arg, "--")
		switch {
		case !parallel && (arg == "--parallel" || short && strings.Contains(arg, "p")), len(group) > 0 && (arg == "-p" || arg == "--parallel"):
			before, group, parallel = append(before, group...), nil, true
		case arg == "--serial" || arg == "--sequential" || arg == "-s" && len(group) > 0:
			parallel = false
		}
		pattern, rest, _ := strings.Cut(arg, " ")
		for _, name := range r.matching(pattern, "[^:]*") {
			if !parallel {
				before, group = append(before, group...), nil
			}
			group = append(group, strings.TrimSpace("npm run "+name+" "+rest))
		}
	}
	l.before = before
	for _, line := range group {
		l.add(r.follow(line))
	}
	return l
}

// matching lists the scripts that fit a pattern, in which * stands for star.
func (r *commandReader) matching(pattern, star string) []string {
	fits, err := regexp.Compile("^" + strings.NewReplacer(`\*\*`, ".*", `\*`, star).Replace(regexp.QuoteMeta(pattern)) + "$")
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r.scripts)), func(name string) bool {
		return err != nil || !fits.MatchString(name) || !scriptName.MatchString(name) || slices.Contains(r.open, r.scripts[name])
	})
}

// scriptName matches those that need no quotes.
var scriptName = regexp.MustCompile(`^\w[\w:./-]*$`)

func (r *commandReader) foreman(args []string) (l launch) {
	file := "Procfile"
	for _, arg := range args {
		if name := path.Clean(strings.TrimPrefix(arg, "--procfile=")); strings.Contains(name, "Procfile") {
			file = name
		}
	}
	entries, before := procfileEntries(r.read(file))
	chosen := func(e started) bool { return slices.Contains(strings.Split(strings.Join(args, ","), ","), e.name) }
	l.before = before
	for _, e := range entries {
		if (chosen(e) || !slices.ContainsFunc(entries, chosen)) && !slices.Contains(r.open, e.run) {
			l.add(r.entry(e))
		}
	}
	return l
}

// entry follows a line of a Procfile. One that starts one process stays as it is written.
func (r *commandReader) entry(e started) launch {
	l := r.follow(e.run)
	if len(l.processes) == 1 {
		l.before, l.processes[0].name, l.processes[0].run = nil, e.name, e.run
	}
	return l
}

// script follows a script of package.json. It avoids npm where it can: npm does not pass SIGTERM on to what its shell has started.
func (r *commandReader) script(name string) launch {
	l := r.follow(r.scripts[name])
	if r.scripts["pre"+name] != "" {
		l.before = slices.Insert(l.before, 0, "npm run pre"+name)
	}
	if len(l.processes) == 1 {
		p := l.processes[0]
		if p.name = name; !strings.HasPrefix(p.run, "node ") || strings.ContainsAny(p.run, ";&|") || len(l.before) > 0 {
			p.run = "npm run " + name
		}
		return launch{processes: []started{p}}
	}
	return l.change(func(run string) string {
		if needsNoPath.MatchString(run) {
			return run
		}
		return exporting(`PATH="$PWD/node_modules/.bin:$PATH"`, run)
	})
}

var (
	shellScript = regexp.MustCompile(`^#!.*sh\b`)
	// startsProgram finds a command in the configuration of supervisord or PM2, or in a program for Node.
	startsProgram = regexp.MustCompile(`^command *= *(.+)|(?:\bscript["']? *: *|\bfork\()["']?([^"',)\s]+)`)
)

// inside lists what a command starts through its arguments: a launcher behind another program, or a file of commands.
func (r *commandReader) inside(words []string) (keys []string) {
	for i, word := range words {
		if i > 0 {
			if l := r.launcher(words[i:]); len(l.processes) > 1 {
				return l.keys()
			}
		}
		file := path.Clean(unquoted(word))
		text := r.read(file)
		shell := strings.HasSuffix(file, ".sh") || shellScript.MatchString(text)
		for line := range strings.Lines(strings.ReplaceAll(text, "\\\n", " ")) {
			line = strings.TrimSpace(line)
			switch {
			case line == "" || comment.MatchString(line):
			case shell && i == len(words)-1: // with arguments, it may choose among its commands
				keys = append(keys, r.follow(line).keys()...)
			default:
				for _, found := range startsProgram.FindAllStringSubmatch(line, -1) {
					keys = append(keys, r.follow(cmp.Or(found[1], found[2])).keys()...)
				}
			}
		}
	}
	return keys
}
