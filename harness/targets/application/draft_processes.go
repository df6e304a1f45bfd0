package application

import (
	"encoding/json"
	"io/fs"
	"maps"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
)

// findProcesses takes a Procfile at its word, and else the usual commands of the framework.
func (d *draft) findProcesses() {
	switch {
	case d.has("manage.py"):
		d.prepare = d.python() + " manage.py migrate"
		d.web(d.python() + " manage.py runserver --noreload 127.0.0.1:$PORT")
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
	case !d.has("composer.json") && !d.has("Gemfile"): // there, package.json builds the pages
		d.scripts()
	}
	if procfile := d.read("Procfile"); procfile != "" {
		d.procfile(procfile)
	}
}

func (d *draft) web(run string) { d.processes["web"], d.serves = run, "web" }

func (d *draft) procfile(text string) {
	clear(d.processes)
	d.serves = ""
	for line := range strings.Lines(text) {
		name, run, _ := strings.Cut(line, ":")
		switch run = strings.TrimSpace(run); {
		case run == "" || !processName.MatchString(name) || name == "console":
		case name == "release" || name == "postdeploy" || name == "migrate": // these run once
			d.prepare = run
		case name == "web":
			d.web(run)
		default:
			d.processes[name] = run
		}
	}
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
	if len(names) != 1 || names[0] != "." && !processName.MatchString(path.Base(names[0])) {
		return
	}
	folder := strings.TrimSuffix("./"+names[0], "/.")
	d.processes["app"] = `go build -o "$RUN_DIR/app" ` + folder + ` && exec "$RUN_DIR/app"` // "go run" does not pass SIGTERM on
}

var (
	workerScript = regexp.MustCompile(`^(start[:-])?workers?([:-][\w-]+)?$`)
	toolScript   = regexp.MustCompile(`dev|watch|build|test|debug|lint`)
	// notTheServer builds pages, or starts a daemon that no fault would reach.
	notTheServer = regexp.MustCompile(`react-scripts|\bng |vite|webpack|expo |pm2 |forever `)
)

// scripts reads package.json.
func (d *draft) scripts() {
	var project struct{ Scripts map[string]string }
	if json.Unmarshal([]byte(d.read("package.json")), &project) != nil {
		return
	}
	for script, run := range project.Scripts {
		if script != "start" && (!workerScript.MatchString(script) || toolScript.MatchString(script)) || notTheServer.MatchString(run) {
			continue
		}
		// npm does not pass SIGTERM on to what its shell has started.
		if !strings.HasPrefix(run, "node ") || strings.ContainsAny(run, ";&|") || project.Scripts["pre"+script] != "" {
			run = "npm run " + script
		}
		d.processes[strings.ReplaceAll(script, ":", "-")] = run
	}
	if d.processes["start"] != "" && (strings.Contains(strings.Join(d.lines["PORT"], "\n"), "env") || d.uses(`next|nuxt`)) {
		d.serves = "start"
	}
}
