package draft

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"

	"mailproof/apptest/application"
)

// findProcesses takes a Procfile at its word, and else the usual commands of the framework.
func (d *draft) findProcesses() {
	switch {
	case d.has("manage.py"):
		d.prepare = d.python() + " manage.py migrate"
		d.web(d.python() + " manage.py runserver --noreload 127.0.0.1:$PORT")
		if d.celeryApp != "" {
			d.processes["worker"] = fmt.Sprintf("%s -m celery -A %s worker --concurrency 2", d.python(), d.celeryApp)
		}
	case d.has("artisan"):
		d.prepare = "php artisan migrate --force"
		d.web("php artisan serve --no-reload --port=$PORT")
		if queue := d.values["QUEUE_CONNECTION"]; queue != "" && queue != "sync" {
			d.processes["worker"] = "php artisan queue:work"
		}
	case d.has("bin/rails"):
		d.rails()
	case d.uses(`spring-boot[\w-]*`):
		d.env["SERVER_PORT"] = "$PORT"
		d.doubts = append(d.doubts, `Build the application first, then name it in processes: web: {run: java -jar target/app.jar, ready: "http://127.0.0.1:$PORT/"}`)
	case d.has("go.mod"):
		d.goProgram()
	case !d.has("composer.json") && !d.has("Gemfile") && d.read("Procfile") == "": // beside the first two, package.json builds the pages
		d.scripts()
	}
	if procfile := d.read("Procfile"); procfile != "" {
		d.procfile(procfile)
	}
}

func (d *draft) web(run string) { d.processes["web"], d.serves = run, "web" }

func (d *draft) procfile(text string) {
	clear(d.processes)
	entries, before := procfileEntries(text)
	if len(before) > 0 {
		d.prepare = before[len(before)-1]
	}
	r, launches := d.commandReader(), map[string]launch{}
	for _, e := range entries {
		launches[e.name] = r.entry(e)
	}
	// A process that has a line of its own keeps it.
	order := slices.Sorted(maps.Keys(launches))
	slices.SortStableFunc(order, func(a, b string) int { return len(launches[a].processes) - len(launches[b].processes) })
	d.serves = d.startOnce(launches, order, "web")
}

// procfileEntries returns the processes of a Procfile, and the commands that run once.
func procfileEntries(text string) (entries []started, before []string) {
	for line := range strings.Lines(text) {
		name, run, _ := strings.Cut(line, ":")
		switch run = strings.TrimSpace(run); {
		case run == "" || !application.IsProcessName(name) || name == "console":
		case name == "release" || name == "postdeploy" || name == "migrate":
			before = append(before, run)
		default:
			entries = append(entries, started{name: name, run: run})
		}
	}
	return entries, before
}

var (
	serverWord = regexp.MustCompile(`web|serve|api|http|PORT|[gu]\w+corn|puma|next`)
	workerWord = regexp.MustCompile(`work|job|queue|consum|cron|sidekiq|celery|clock|schedul`)
	notInName  = regexp.MustCompile(`[^a-zA-Z0-9_]+`)
)

// serverOf guesses which of the processes listens on a port.
func serverOf(processes []started) started {
	rank := func(p started) int {
		switch text := p.name + " " + p.key; {
		case workerWord.MatchString(text):
			return 2
		case serverWord.MatchString(text):
			return 0
		}
		return 1
	}
	return slices.MinFunc(processes, func(a, b started) int { return rank(a) - rank(b) })
}

// startOnce adds each process of the launches once. It returns the name of the server among those of main.
func (d *draft) startOnce(launches map[string]launch, order []string, main string) string {
	var server started
	if all := launches[main].processes; len(all) > 0 {
		server = serverOf(all)
	}
	names, parents := map[string]string{}, map[string]string{} // by key
	for _, from := range order {
		for _, p := range launches[from].processes {
			for _, key := range p.inside {
				if key != p.key && key != server.key && parents[p.key] == "" {
					parents[key] = from
				}
			}
		}
	}
	for _, from := range order {
		had := len(d.processes)
		for _, p := range launches[from].processes {
			if p.key == server.key {
				p.name = cmp.Or(p.name, main)
			}
			switch {
			case names[p.key] != "":
			case parents[p.key] != "":
				names[p.key] = parents[p.key]
				d.doubts = append(d.doubts, fmt.Sprintf("%q also starts %q, so that is not in processes. Name each of its programs there instead, and faults can break them one by one.", parents[p.key], p.run))
			default:
				names[p.key] = d.freeName(p)
				d.processes[names[p.key]] = p.run
			}
		}
		for _, command := range launches[from].before {
			if len(d.processes) > had && !slices.Contains(strings.Split(d.prepare, " && "), command) {
				d.prepare = strings.TrimPrefix(d.prepare+" && "+command, " && ")
			}
		}
	}
	return names[server.key]
}

// freeName names a process after its script, or else after its program.
func (d *draft) freeName(p started) string {
	program, _, _ := strings.Cut(p.key, " ")
	base := cmp.Or(strings.Trim(notInName.ReplaceAllString(cmp.Or(p.name, scheduler.FindString(p.key), path.Base(program)), "-"), "-_"), "process")
	name := base
	for n := 2; d.processes[name] != ""; n++ {
		name = fmt.Sprint(base, n)
	}
	return name
}

// python prefers that of the project.
func (d *draft) python() string {
	for _, own := range []string{".venv/bin/python", "venv/bin/python"} {
		if d.has(own) {
			return own
		}
	}
	if _, err := exec.LookPath("python"); err == nil {
		return "python"
	}
	return "python3"
}

var (
	celerySource = regexp.MustCompile(`Celery(\[.*\])?\(`)
	celeryFile   = regexp.MustCompile(`^(\w+/)+celery\w*\.py$`)
)

// noteCelery remembers the first module that creates a Celery application.
func (d *draft) noteCelery(file, text string) {
	if d.celeryApp == "" && celeryFile.MatchString(file) && celerySource.MatchString(text) {
		d.celeryApp = strings.ReplaceAll(strings.TrimSuffix(file, ".py"), "/", ".")
	}
}

func (d *draft) rails() {
	if d.has("config/database.yml") {
		d.prepare = "bin/rails db:prepare"
	}
	d.web("bin/rails server -p $PORT")
	for gem, run := range map[string]string{"sidekiq": "bundle exec sidekiq", "good_job": "bundle exec good_job start", "delayed_job_active_record": "bin/rails jobs:work"} {
		if d.uses(gem) {
			d.processes[gem] = run
		}
	}
}

var mainPackage = regexp.MustCompile(`(?m)^package main\b`)

// goProgram names the program of a module that has only one.
func (d *draft) goProgram() {
	top, _ := fs.Glob(d.files, "*.go")
	commands, _ := fs.Glob(d.files, "cmd/*/*.go")
	folders := map[string]bool{}
	for _, file := range append(top, commands...) {
		if mainPackage.MatchString(d.read(file)) {
			folders[path.Dir(file)] = true
		}
	}
	names := slices.Collect(maps.Keys(folders))
	if len(names) != 1 {
		return
	}
	if names[0] != "." && !application.IsProcessName(path.Base(names[0])) {
		return
	}
	folder := strings.TrimSuffix("./"+names[0], "/.")
	d.processes["app"] = `go build -o "$RUN_DIR/app" ` + folder + ` && exec "$RUN_DIR/app"` // "go run" does not pass SIGTERM on
}

var (
	workerScript = regexp.MustCompile(`^(start[:-])?workers?([:-][\w-]+)?$`)
	toolScript   = regexp.MustCompile(`dev|watch|build|test|debug|lint`)
	// notTheServer builds pages, or starts a daemon that no fault would reach.
	notTheServer = regexp.MustCompile(`react-scripts|\bng |vite|webpack|expo |pm2 |forever |^(tsc|tailwindcss|sass)\b`)
)

// scripts reads package.json.
func (d *draft) scripts() {
	r, launches := d.commandReader(), map[string]launch{}
	for _, name := range slices.Sorted(maps.Keys(r.scripts)) { // start comes first
		if r.scripts[name] == "" || name != "start" && (!workerScript.MatchString(name) || toolScript.MatchString(name) || r.called[name]) {
			continue
		}
		l := r.script(name)
		l.processes = slices.DeleteFunc(l.processes, func(p started) bool { return notTheServer.MatchString(p.key) })
		launches[name] = l
	}
	d.single = d.startOnce(launches, slices.Sorted(maps.Keys(launches)), "start")
	for _, name := range []string{"migrate:deploy", "db:migrate:deploy", "migrate:latest", "migrate:up", "migration:run", "db:migrate", "migrate"} {
		if r.scripts[name] != "" && !strings.Contains(d.prepare+r.scripts["prestart"]+r.scripts["start"], "migrat") { // only once
			d.prepare = strings.TrimPrefix(d.prepare+" && npm run "+name, " && ")
		}
	}
	if strings.Contains(strings.Join(d.lines["PORT"], "\n"), "env") || d.uses(`next|nuxt`) {
		d.serves = d.single
	}
}
