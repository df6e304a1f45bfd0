package draft

import (
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"mailproof/apptest/application"
)

var (
	// constant is the left side of an assignment in code. With only a type, a name may be a field
	// of pydantic's settings, which reads the environment.
	constant = regexp.MustCompile(`^(?:[\w.]*config\[["']([A-Z]\w*)["']\]|(?:\w+ +)+([A-Z]\w*)(?::? *[\w.]+)?|([A-Z]\w*)) *:?=[^=]`)
	// ownSetting reads such a constant back.
	ownSetting = regexp.MustCompile(`(config\[|attr\(\s*settings, *)["']\w+["']`)
	// variable is a name as a string, as a member of the environment, or as a key of its schema.
	variable = regexp.MustCompile(`(?:["'${` + "`" + `]|(?i:env)\w*\.)([A-Z]\w*)|^([A-Z]\w*)(?::|,| = .*,$)`)
)

// noteUse remembers whether a line shows the names in it to be constants or variables of the environment.
func (d *draft) noteUse(file, line string, names []string) {
	if sourceFile.MatchString(file) {
		if found := constant.FindStringSubmatch(line); found != nil && !strings.HasSuffix(line, ",") {
			d.assigned[found[1]+found[2]+found[3]] = file
			line = line[len(found[0])-1:]
		}
		names = nil
		for _, found := range variable.FindAllStringSubmatch(ownSetting.ReplaceAllString(line, ""), -1) {
			names = append(names, found[1]+found[2])
		}
	}
	for _, name := range names {
		d.variables[name] = true
	}
}

// takeOutConstants turns the values of names that the code only assigns into comments.
func (d *draft) takeOutConstants() {
	guesses := map[string]string{}
	for name, value := range d.env {
		if d.assigned[name] != "" && !d.variables[name] {
			guesses[name] = value
			delete(d.env, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(guesses)) {
		if !slices.Contains(slices.Collect(maps.Values(d.env)), guesses[name]) { // else it is assigned from that variable
			d.guesses += fmt.Sprintf("  # %s: %s   # a constant in %q: set the variable that it comes from, or read one there\n", name, guesses[name], d.assigned[name])
		}
	}
}

// reaches reports whether a setting was found that leads the application to one of a server's variables.
func (d *draft) reaches(names ...string) bool {
	values := strings.Join(slices.Collect(maps.Values(d.env)), " ")
	return slices.ContainsFunc(names, func(name string) bool { return d.variables[name] || strings.Contains(values, "$"+name) })
}

// unreached has a comment for each server whose setting was not found.
func (d *draft) unreached(services []string) (comments string) {
	if !d.reaches("SMTP_HOST") {
		comments = "  # MAIL_SERVER: $SMTP_HOST:$SMTP_PORT   # no setting of a mail server was found: for SMTP, use the names that your application reads\n"
	}
	for _, service := range services {
		if !d.reaches(application.VariablesOf(service)...) {
			comments += fmt.Sprintf("  # No setting for %s was found. These are always set: $%s\n", service, strings.Join(application.VariablesOf(service), " $"))
		}
	}
	return comments
}

const severalDatabases = "The application knows several databases. If it needs postgres or mysql, add that to services, its variables to env, and its migration to prepare."

var (
	migrationFolder  = regexp.MustCompile(`(?i)(^|/)(migrations|db/migrat(e|ion)|alembic)$`)
	migrationCommand = regexp.MustCompile(`migrat|db:prepare|(alembic|db) upgrade`)
)

// noteGaps adds a comment for a migration without a database, and for a broker without a worker.
func (d *draft) noteGaps() {
	hasDatabase := slices.Contains(d.services, application.Postgres) || slices.Contains(d.services, application.MySQL)
	migrates := d.migrations || migrationCommand.MatchString(d.prepare)
	if migrates && !hasDatabase && !slices.Contains(d.doubts, severalDatabases) {
		d.doubts = append(d.doubts, "The application has migrations, but services has no database. Unless it uses a file such as SQLite, add postgres or mysql to services, and its variables to env.")
	}
	if d.hasBroker() && !d.hasWorker() {
		d.doubts = append(d.doubts, "The application may use a broker or a job queue, but no worker was found. If it queues its emails, add the worker to processes.")
	}
	for _, broker := range brokerSigns {
		seen := d.uses(broker.libraries) || broker.word.MatchString(strings.Join(d.names(), " ")+d.read(d.mainComposeFile()))
		if seen && !slices.Contains(d.services, broker.service) {
			d.doubts = append(d.doubts, fmt.Sprintf("The application may use %s, which this file leaves out. If it needs it, add %s to services, and %s to env.",
				broker.name, broker.service, broker.variables))
		}
	}
}

// brokerSigns show that an application uses a broker: a client library, or a word in a setting's name or in the compose file.
var brokerSigns = []struct {
	name, service, variables, libraries string
	word                                *regexp.Regexp
}{
	{"RabbitMQ", application.RabbitMQ, "$RABBITMQ_URL", `[\w-]*(amqp|rabbit)[\w-]*|(aio-)?pika|bunny|sneakers|lapin`, regexp.MustCompile(`(?i)rabbit|amqp`)},
	{"Kafka", application.Kafka, "$KAFKA_BROKERS and $KAFKA_TOPIC", `[\w-]*kafka[\w-]*|karafka|franz-go|sarama`, regexp.MustCompile(`(?i)kafka`)},
}

// mainComposeFile names the compose file without the one that changes it.
func (d *draft) mainComposeFile() string {
	file, _, _ := strings.Cut(d.composeFile(), ":")
	return file
}

func (d *draft) hasBroker() bool {
	hasService := slices.Contains(d.services, application.Redis) || slices.Contains(d.services, application.RabbitMQ)
	hasSetting := slices.ContainsFunc(d.names(), func(name string) bool { return strings.Contains(name, "BROKER") })
	return hasService || hasSetting || d.celeryApp != "" || d.uses(`celery|dramatiq|huey`)
}

func (d *draft) hasWorker() bool {
	for name, run := range d.processes {
		isOther := name == d.serves || scheduler.MatchString(name)
		if !isOther && workerWord.MatchString(name+" "+run) {
			return true
		}
	}
	return false
}

// nodeProgram guesses the program of a package without a start script.
func (d *draft) nodeProgram() string {
	var file struct{ Main string }
	if json.Unmarshal([]byte(d.read("package.json")), &file) != nil {
		return ""
	}
	for _, name := range []string{"server.js", path.Clean(file.Main), "index.js", "app.js"} {
		if plainPath.MatchString(name) && d.read(name) != "" {
			return "node " + name
		}
	}
	return ""
}

var plainPath = regexp.MustCompile(`^\w[\w./-]*$`)
