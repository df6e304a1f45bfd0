// Package draft is "mailproof init": it guesses mailproof.yaml from the files of an application, and runs none of them.
package draft

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"mailproof/internal/textfile"
)

// Of looks at the application in dir and writes the file that fits it best, with comments. What
// the files do not show is left to the author, as the order always is. compose says whether
// "docker compose" works here.
func Of(dir string, compose bool) (string, error) {
	d := &draft{processes: map[string]string{}}
	if err := d.look(dir); err != nil {
		return "", err
	}
	if compose && d.composeFile() != "" {
		return d.composed(), nil
	}
	return d.text(), nil
}

// draft is what was found in an application's folder, and what follows from it.
type draft struct {
	files    fs.FS
	lines    map[string][]string // that name a setting, without comments
	values   map[string]string   // of settings, from files such as .env; never copied: they may be secret
	packages string              // the text of the files that list its libraries

	celeryApp  string   // the module that creates the Celery application
	engines    []string // the kinds of databases in Django's settings
	migrations bool     // a folder has some

	assigned  map[string]string // name → a source file that assigns it
	variables map[string]bool   // the names that may come from the environment

	env       map[string]string // variable → its value in the file
	guesses   string            // lines for env, as comments
	providers []string          // whose SDKs or host names it has
	services  []string
	doubts    []string // for the author
	prepare   string
	processes map[string]string
	serves    string // the process that listens on $PORT
	single    string // the one that may listen on a port of its own
}

// Limits of the search.
const (
	mostFiles = 5000
	mostBytes = 1 << 20
	mostLines = 20 // for each setting
)

// look reads the application's files, and draws the conclusions.
func (d *draft) look(dir string) error {
	d.files, d.lines, d.values, d.env = os.DirFS(dir), map[string][]string{}, map[string]string{}, map[string]string{}
	d.assigned, d.variables = map[string]string{}, map[string]bool{}
	if _, err := os.ReadDir(dir); err != nil {
		return fmt.Errorf("look at %s: %w", dir, err)
	}
	// The upper folders come first: their settings count, and a large project is not read whole.
	for folders, files := []string{"."}, 0; len(folders) > 0 && files < mostFiles; folders = folders[1:] {
		entries, _ := fs.ReadDir(d.files, folders[0]) // the data of a database may belong to another user
		for _, entry := range entries {
			name := path.Join(folders[0], entry.Name())
			switch {
			case entry.IsDir() && !foreignFolder.MatchString(entry.Name()) && !d.has(name+"/pyvenv.cfg"):
				folders = append(folders, name)
				d.migrations = d.migrations || migrationFolder.MatchString(name)
			case !entry.IsDir() && files < mostFiles && (packageFile.MatchString(name) || !foreignFile.MatchString(entry.Name())):
				files++
				d.note(name, d.read(name))
			}
		}
	}
	d.findMailServer()
	d.findProviders()
	d.findProcesses()
	d.findServices()
	d.takeOutConstants()
	d.noteGaps()
	return nil
}

var (
	// What these hold says nothing about how the application is run.
	foreignFolder = regexp.MustCompile(`^(\..*|node_modules|vendor|venv|site-packages|runs|tests?|__tests__|spec|e2e|docs?|examples?|dist|build|target|tmp|logs?|public|static|locales?|lang)$`)
	foreignFile   = regexp.MustCompile(`(?i)^mailproof\.|^phpunit|^test_|[._](test|testing|spec)(\.\w+)?$|[.-]lock(\.\w+)?$|\.(md|rst|txt|html?|html-\w+|svg|css|map|log|po|sum)$`)
	packageFile   = regexp.MustCompile(`(^|/)(requirements(/\w+)?\.txt|pyproject\.toml|Pipfile|package\.json|Gemfile|go\.mod|pom\.xml|build\.gradle(\.kts)?|composer\.json|mix\.exs|Cargo\.toml)$`)
	envFile       = regexp.MustCompile(`(^|/)(\.?env(\.[\w.]+)?|[\w-]+\.env)$`)
	sourceFile    = regexp.MustCompile(`\.([cm]?[jt]s|py|rb|go|php|java)$`)
	settingName   = regexp.MustCompile(`\b([A-Z][A-Z0-9]*(_[A-Z0-9]+)+|PORT)\b`)
	assignment    = regexp.MustCompile(`^(?:export +)?([A-Z][A-Z0-9_]*) *= *["']?([^"'\s]*)`)
	comment       = regexp.MustCompile(`^(#|//|/?\*|<!--)`)
)

func (d *draft) has(name string) bool {
	_, err := fs.Stat(d.files, name)
	return err == nil
}

// read returns a text file, or nothing.
func (d *draft) read(name string) string {
	if info, err := fs.Stat(d.files, name); err != nil || !info.Mode().IsRegular() || info.Size() > mostBytes {
		return ""
	}
	data, _ := fs.ReadFile(d.files, name)
	text := string(textfile.Decode(data))
	if strings.ContainsRune(text, 0) {
		return ""
	}
	return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)
}

// note remembers the settings and libraries that a file names.
func (d *draft) note(file, text string) {
	isEnv, isPackages := envFile.MatchString(file) && !sourceFile.MatchString(file), packageFile.MatchString(file)
	d.noteProviders(file, text)
	d.noteCelery(file, text)
	var packages strings.Builder
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if comment.MatchString(line) || len(line) > 1000 {
			continue
		}
		if isPackages && !strings.HasSuffix(line, "// indirect") {
			packages.WriteString(strings.ToLower(line) + "\n")
		}
		if _, engine, ok := strings.Cut(line, "django.db.backends."); ok && strings.Contains(line, "ENGINE") {
			d.engines = append(d.engines, kindOf(engine))
		}
		if isEnv {
			if set := assignment.FindStringSubmatch(line); set != nil && d.values[set[1]] == "" {
				d.values[set[1]] = set[2]
			}
		}
		if !strings.Contains(line, "_") && !strings.Contains(line, "PORT") {
			continue
		}
		names := settingName.FindAllString(line, -1)
		if len(names) > 0 {
			d.noteUse(file, line, names)
		}
		for _, name := range names {
			if len(d.lines[name]) < mostLines {
				d.lines[name] = append(d.lines[name], line)
			}
		}
	}
	d.packages += packages.String()
}

// said is the value of a setting, or else the lines that name it, which may hold a default.
func (d *draft) said(name string) string {
	if value := d.values[name]; value != "" {
		return value
	}
	return strings.Join(d.lines[name], "\n")
}

// uses reports whether the application has a library whose name fits a pattern.
func (d *draft) uses(pattern string) bool {
	return regexp.MustCompile(`(?m)(^|[^\w-])(` + pattern + `)($|[^\w-])`).MatchString(d.packages)
}

// composeFile names the compose file that Docker would take, and behind a colon the one that changes it.
func (d *draft) composeFile() string {
	names := []string{"compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml"}
	i := slices.IndexFunc(names, d.has)
	if i < 0 {
		return ""
	}
	for _, name := range names {
		if override := strings.Replace(name, ".", ".override.", 1); d.has(override) {
			return names[i] + ":" + override
		}
	}
	return names[i]
}
