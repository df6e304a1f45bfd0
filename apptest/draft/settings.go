package draft

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"mailproof/apptest/application"
)

var (
	mailSetting = regexp.MustCompile(`^((?:\w+_)?(?:SMTP|E?MAIL|MAILER)(?:_SERVER|_RELAY)?)_(HOST|HOSTNAME|SERVER|ADDRESS|ADDR|PORT|URL|URI|DSN)$`)
	// otherUse are words in the name of a setting that is not for sending, or not for a real run.
	otherUse = regexp.MustCompile(`(^|_)(FROM|TO|REPLY|SENDER|ADMIN|SUPPORT|CONTACT|IMAP|POP3?|INBOUND|INCOMING|LISTEN|BIND|FORWARD|TEST|DEV|DEFAULT|LOCAL|MOCK|FAKE|WEB|UI|API|HTTP)_`)
	// otherValue is an email address or a web address.
	otherValue = regexp.MustCompile(`\w@[\w-]+\.\w|https?://|url_options|asset_host`)
	withPort   = regexp.MustCompile(`^[\w.-]+:\d+$|["'][\w.-]+:\d+["']`)
	mailURL    = regexp.MustCompile(`\b(smtp|submission)[\w+]*://`)
)

func (d *draft) names() []string { return slices.Sorted(maps.Keys(d.lines)) }

// set gives a variable a value, unless each run does so anyway.
func (d *draft) set(name, value string) {
	if value != "$"+name {
		d.env[name] = value
	}
}

// findMailServer leads the settings of the mail server to the fake.
func (d *draft) findMailServer() {
	for _, name := range d.names() {
		if parts := mailSetting.FindStringSubmatch(name); parts != nil && !otherUse.MatchString(name) {
			if value := d.mailValue(name, parts[1], parts[2]); value != "" {
				d.env[name] = value
			}
		}
	}
	if d.uses(`spring-boot-starter-mail`) {
		d.env["SPRING_MAIL_HOST"], d.env["SPRING_MAIL_PORT"] = "$SMTP_HOST", "$SMTP_PORT"
	}
	// For development, frameworks write emails to a log.
	for _, name := range []string{"MAIL_MAILER", "MAIL_DRIVER"} {
		if slices.Contains([]string{"log", "array"}, d.values[name]) {
			d.env[name] = "smtp"
		}
	}
	for name, value := range d.values {
		if strings.HasPrefix(value, "django.core.mail.backends.") && !strings.Contains(value, ".smtp.") {
			d.env[name] = "django.core.mail.backends.smtp.EmailBackend"
		}
	}
}

// mailValue is the value for a setting that is called group_kind, "" if it is not about the mail server.
func (d *draft) mailValue(name, group, kind string) string {
	said, isSMTP := d.said(name), strings.Contains(name, "SMTP")
	hasPort, hasHost := d.lines[group+"_PORT"] != nil, d.lines[group+"_HOST"] != nil
	switch {
	case kind == "PORT" && d.values[name] == "465": // applications choose TLS by this number
		return "465"
	case kind == "PORT" && !slices.Contains([]string{"110", "143", "993", "995", "8025"}, d.values[name]):
		return "$SMTP_PORT"
	case kind == "PORT":
		return ""
	case mailURL.MatchString(said):
		return "smtp://$SMTP_HOST:$SMTP_PORT"
	case otherValue.MatchString(said):
		return ""
	case kind == "URL" || kind == "URI" || kind == "DSN":
		if !hasHost && (isSMTP || name == "MAILER_DSN" || name == "MAIL_URL" || name == "EMAIL_URL") {
			return "smtp://$SMTP_HOST:$SMTP_PORT"
		}
		return ""
	case !isSMTP && strings.HasPrefix(kind, "ADDR"):
		return ""
	case !isSMTP && !hasPort && !strings.Contains(strings.ToLower(said), "smtp") && (group == "MAILER" || d.namesSMTP()):
		return "" // the host in the links of emails
	case !hasPort && (kind == "ADDR" || withPort.MatchString(said)):
		return "$SMTP_HOST:$SMTP_PORT"
	}
	return "$SMTP_HOST"
}

func (d *draft) namesSMTP() bool {
	return slices.ContainsFunc(d.names(), func(name string) bool { return strings.Contains(name, "SMTP") && mailSetting.MatchString(name) })
}

// otherDatabase is one that mailproof does not start.
const otherDatabase = "other"

// kinds tell a service by a word: the scheme of a URL, an image, or the value of a setting.
var kinds = []struct {
	name string
	word *regexp.Regexp
}{
	{application.Postgres, regexp.MustCompile(`^(postg(res|is)|pg(sql|vector)?$|psql|timescale)`)},
	{application.MySQL, regexp.MustCompile(`^(mysql|mariadb|trilogy)`)},
	{application.Redis, regexp.MustCompile(`^(rediss?|valkey|redis-stack.*)$`)},
	{application.RabbitMQ, regexp.MustCompile(`^(amqps?|pyamqp|rabbitmq)$`)},
	{otherDatabase, regexp.MustCompile(`^(sqlite|file$|mongo(db|$)|mssql|sqlserver|sqlsrv|oracle|libsql|h2$|cockroach)`)},
}

func kindOf(word string) string {
	for _, kind := range kinds {
		if kind.word.MatchString(strings.ToLower(word)) {
			return kind.name
		}
	}
	return ""
}

var (
	urlSetting  = regexp.MustCompile(`(^|_)(DATABASE|DB|DATASOURCE|POSTGRES(QL)?|PG|MYSQL|MARIADB|REDIS|(CLOUD)?AMQP|RABBITMQ|BROKER)_(URL|URI|DSN)$`)
	partSetting = regexp.MustCompile(`^((?:\w+_)?(?:DB|DATABASE|SQL|POSTGRES|POSTGRESQL|PG|MYSQL|MARIADB))_(HOST|HOSTNAME|SERVER)$`)
	kindSetting = regexp.MustCompile(`^(DB|DATABASE)(_(CONNECTION|ENGINE|TYPE|DIALECT|CLIENT|DRIVER|ADAPTER))?$`)
	scheme      = regexp.MustCompile(`\b(jdbc:)?([a-z][a-z0-9]*)([+\w]*)(://|::memory:)|\b(file):`)
	adapter     = regexp.MustCompile(`(?m)^\s*(?:adapter: *|provider *= *")(\w+)`)
)

// bareScheme is one that code compares with. It says what the application knows, not what it uses.
var bareScheme = regexp.MustCompile(`[\w+:]+://["']`)

// schemesOf returns the services whose schemes stand beside a setting, each with its first scheme.
func (d *draft) schemesOf(name string) map[string]string {
	schemes := map[string]string{}
	for _, text := range []string{bareScheme.ReplaceAllString(d.said(name), ""), d.said(name)} {
		for _, found := range scheme.FindAllStringSubmatch(text, -1) {
			if kind := kindOf(found[2] + found[5]); kind != "" && schemes[kind] == "" {
				schemes[kind] = found[1] + found[2] + found[3]
			}
		}
		if len(schemes) > 0 {
			return schemes
		}
	}
	if strings.Contains(d.said(name), "@tcp(") {
		schemes[application.MySQL] = "tcp"
	}
	return schemes
}

// images lists the services in the compose file.
func (d *draft) images() (kinds []string) {
	file := d.mainComposeFile()
	var project struct {
		Services map[string]struct{ Image string }
	}
	if text := d.read(file); len(text) <= application.MostFileBytes {
		_ = yaml.Unmarshal([]byte(text), &project) // Compose says better what is wrong with it
	}
	for _, s := range project.Services {
		if image, _, _ := strings.Cut(path.Base(s.Image), ":"); !strings.Contains(image, "exporter") {
			kinds = append(kinds, kindOf(image))
		}
	}
	return kinds
}

// database returns the kinds of databases that the best evidence names.
func (d *draft) database() []string {
	var chosen, inValues, inCode, inFiles, inPackages []string
	for name, value := range d.values {
		if kindSetting.MatchString(name) {
			chosen = append(chosen, kindOf(value[strings.LastIndex(value, ".")+1:]))
		}
	}
	for _, name := range d.names() {
		switch kinds := slices.Collect(maps.Keys(d.schemesOf(name))); {
		case otherUse.MatchString(name):
		case urlSetting.MatchString(name) && d.values[name] != "":
			inValues = append(inValues, kinds...)
		case urlSetting.MatchString(name):
			inCode = append(inCode, kinds...)
		case strings.HasSuffix(name, "_PORT"):
			inCode = append(inCode, map[string]string{"5432": application.Postgres, "3306": application.MySQL}[d.values[name]])
		}
	}
	for _, found := range adapter.FindAllStringSubmatch(d.read("config/database.yml")+d.read("prisma/schema.prisma"), -1) {
		inFiles = append(inFiles, kindOf(found[1]))
	}
	for kind, libraries := range map[string]string{
		application.Postgres: `psycopg[\w-]*|asyncpg|pg|pgx|lib/pq|postgres(ql)?|postgrex`,
		application.MySQL:    `mysql[\w-]*|pymysql|aiomysql|mariadb[\w-]*|trilogy`,
		otherDatabase:        `(better-|go-|aio)?sqlite3?|mongo(ose|db|id)|pymongo|mssql`,
	} {
		if d.uses(libraries) {
			inPackages = append(inPackages, kind)
		}
	}
	for _, evidence := range [][]string{chosen, inValues, inFiles, d.images(), inCode, inPackages} {
		evidence = slices.DeleteFunc(evidence, func(kind string) bool { return kind == "" || kind == application.Redis || kind == application.RabbitMQ })
		if slices.Sort(evidence); len(evidence) > 0 {
			return slices.Compact(evidence)
		}
	}
	if engines := slices.Compact(d.engines); len(engines) == 1 && engines[0] != "" {
		return engines
	}
	return nil
}

func (d *draft) service(name string) {
	if slices.Contains(application.ServiceNames(), name) && !slices.Contains(d.services, name) {
		d.services = append(d.services, name)
	}
}

// findServices finds the services, and leads their settings there.
func (d *draft) findServices() {
	database := ""
	switch found := d.database(); {
	case len(found) == 1:
		database = found[0]
	case len(found) > 1:
		d.prepare = "" // it might reach the machine's own database through a socket file
		d.doubts = append(d.doubts, severalDatabases)
	case d.lines["DATABASE_URL"] != nil:
		database = application.Postgres
		d.doubts = append(d.doubts, "Nothing says what DATABASE_URL leads to. If it is not Postgres, change it and services.")
	}
	d.service(database)
	for _, kind := range d.images() {
		if kind == application.Redis || kind == application.RabbitMQ {
			d.service(kind)
		}
	}
	if d.uses(`sidekiq|resque|bull(mq)?|(django-)?rq|asynq`) || slices.Contains(slices.Collect(maps.Values(d.values)), "redis") {
		d.service(application.Redis)
	}
	for _, name := range d.names() {
		if !otherUse.MatchString(name) {
			d.serviceURL(name, database)
			d.databaseParts(name, database)
		}
	}
	// Rails reads DATABASE_URL even if no file names it, and takes the scheme as its adapter.
	if found := adapter.FindStringSubmatch(d.read("config/database.yml")); found != nil && kindOf(found[1]) == database && slices.Contains(application.ServiceNames(), database) {
		d.env["DATABASE_URL"] = databaseURL(database, found[1])
	}
	if d.uses(`spring-boot[\w-]*`) && (database == application.Postgres || database == application.MySQL) {
		d.env["SPRING_DATASOURCE_URL"] = databaseURL(database, "jdbc:"+map[string]string{application.Postgres: "postgresql", application.MySQL: "mysql"}[database])
		if d.uses(`mariadb-java-client`) {
			d.env["SPRING_DATASOURCE_URL"] = databaseURL(database, "jdbc:mariadb")
		}
		d.env["SPRING_DATASOURCE_USERNAME"], d.env["SPRING_DATASOURCE_PASSWORD"] = partsOf(database).user, partsOf(database).password
	}
}

// serviceURL sets a variable that holds the URL of a service. Its own scheme says more than its name.
func (d *draft) serviceURL(name, database string) {
	schemes, parts := d.schemesOf(name), urlSetting.FindStringSubmatch(name)
	if parts == nil && (d.values[name] == "" || len(schemes) == 0) {
		return
	}
	kind := ""
	switch kinds := slices.Sorted(maps.Keys(schemes)); {
	case len(kinds) == 1:
		kind = kinds[0]
	case schemes[database] != "":
		kind = database
	case schemes[application.Redis]+schemes[application.RabbitMQ] != "":
		d.doubts = append(d.doubts, fmt.Sprintf("%s can lead to %s. Add the one that you use to services, and its URL to env.", name, strings.Join(kinds, " or ")))
		return
	case len(kinds) > 1:
		return
	}
	if kind == "" {
		// Laravel's settings name every service that it knows.
		if _, listed := d.values[name]; !listed && d.has("artisan") || parts[2] == "BROKER" || strings.Contains(name, "MONGO") {
			return
		}
		if kind = kindOf(strings.TrimPrefix(parts[2], "CLOUD")); kind == "" && name == parts[0] {
			kind = database
		}
	}
	switch {
	case kind == application.Redis || kind == application.RabbitMQ:
		d.set(name, "$"+application.VariablesOf(kind)[0])
	case (kind == application.Postgres || kind == application.MySQL) && (kind == database || d.values[name] != ""):
		d.set(name, databaseURL(kind, schemes[kind]))
	default:
		return
	}
	d.service(kind)
}

// parts are the variables of a database.
type parts struct{ url, host, port, name, user, password string }

func partsOf(database string) parts {
	if database == application.MySQL {
		return parts{"$MYSQL_URL", "$MYSQL_HOST", "$MYSQL_PORT", "$MYSQL_DATABASE", "$MYSQL_USER", "$MYSQL_PASSWORD"}
	}
	return parts{"$POSTGRES_URL", "$PGHOST", "$PGPORT", "$PGDATABASE", "$PGUSER", "$PGPASSWORD"}
}

// databaseURL keeps a scheme that names a driver.
func databaseURL(database, scheme string) string {
	p := partsOf(database)
	switch {
	case slices.Contains([]string{"", "postgres", "postgresql", "mysql"}, scheme):
		return p.url
	case scheme == "tcp": // Go's driver for MySQL
		return fmt.Sprintf("%s:%s@tcp(%s:%s)/%s?parseTime=true", p.user, p.password, p.host, p.port, p.name)
	case strings.HasPrefix(scheme, "jdbc:"):
		return fmt.Sprintf("%s://%s:%s/%s?user=%s&password=%s", scheme, p.host, p.port, p.name, p.user, p.password)
	}
	return fmt.Sprintf("%s://%s:%s@%s:%s/%s", scheme, p.user, p.password, p.host, p.port, p.name)
}

// databaseParts sets the variables that belong to one such as DB_HOST.
func (d *draft) databaseParts(host, database string) {
	found := partSetting.FindStringSubmatch(host)
	if found == nil || database != application.Postgres && database != application.MySQL || strings.Contains(host, "MONGO") || strings.Contains(host, "REDIS") {
		return
	}
	group, p := found[1], partsOf(database)
	if cmp.Or(kindOf(group[strings.LastIndex(group, "_")+1:]), database) != database {
		return
	}
	d.set(host, p.host)
	if socket := group + "_SOCKET"; d.values[socket] != "" {
		d.set(socket, `""`) // it leads to the machine's own database
	}
	for part, value := range map[string]string{
		"PORT": p.port, "NAME": p.name, "DATABASE": p.name, "DB": p.name, "USER": p.user, "USERNAME": p.user, "PASS": p.password, "PASSWORD": p.password,
	} {
		if name := group + "_" + part; d.lines[name] != nil {
			d.set(name, value)
		}
	}
	for name, value := range d.values { // an example file is not read by the application
		if kindSetting.MatchString(name) && kindOf(value) == database && application.IsProcessName(value) {
			d.env[name] = value
		}
	}
}
