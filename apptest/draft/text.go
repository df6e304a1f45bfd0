package draft

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"mailproof/apptest/application"
)

// scheduler is the name of a process that must exist only once.
var scheduler = regexp.MustCompile(`clock|beat|scheduler`)

func (d *draft) text() string {
	var b strings.Builder
	p := func(format string, args ...any) { _, _ = fmt.Fprintf(&b, format, args...) }
	p(`# What do the customers of this application receive when it breaks? Find out with: mailproof test
#
# Every value and every command can use these variables. For a dollar sign in env, write $$.
#   $SMTP_HOST $SMTP_PORT      the mail server, which fails on purpose; it offers STARTTLS and takes any password
#   $SMTPS_PORT                the same with implicit TLS
#   $FAKE_API_URL              the same for the APIs of SES, SendGrid, Twilio, Mailgun, Postmark and Resend
#   $POSTGRES_URL $MYSQL_URL $REDIS_URL $RABBITMQ_URL   the services
#   $PORT $RUN_DIR             a free port, and an empty folder, for each run
# Their host names, sendmail, and the ports 25, 465, 587 and 1025 of localhost lead there too.
`)
	for _, doubt := range d.doubts {
		p("\n# %s\n", doubt)
	}
	p("\n# How the application finds its mail server and its services.\nenv:\n%s", d.envLines(d.env, false))
	slices.Sort(d.services)
	p("\n# Started by mailproof, new and empty for each fault: %s.\nservices: [%s]\n", strings.Join(application.ServiceNames(), ", "), strings.Join(d.services, ", "))
	p("\n# Runs once before the processes start.\n")
	if d.prepare == "" {
		p("# prepare: ./migrate\n")
	} else {
		p("prepare: %q\n", d.prepare)
	}
	p("\n# Each is started again 1 s after it ends (again: 5s). Faults kill and pause them, and start a second one (single: yes).\nprocesses:\n")
	for _, name := range slices.Sorted(maps.Keys(d.processes)) {
		switch run := d.processes[name]; {
		case name == d.serves:
			p("  %s: {run: %q, ready: \"http://127.0.0.1:$PORT/\"}\n", name, run)
		case name == "start" || name == d.single || scheduler.MatchString(name):
			p("  %s: {run: %q, single: yes}\n", name, run)
		default:
			p("  %s: %q\n", name, run)
		}
	}
	if run := d.nodeProgram(); run != "" && len(d.processes) == 0 {
		p("  # web: {run: %s, ready: \"http://127.0.0.1:$PORT/\"}   # a guess: package.json names no server\n", run)
	}
	if len(d.processes) == 0 || len(d.processes) == 1 && d.serves != "" {
		p("  # worker: ./worker   # add each other process that sends emails\n")
	}
	p(`
# The command that makes the application send an email to one customer, $EMAIL, whose number is $N. For an SMS, it has $PHONE.
# Exit status 0 promises that the email will arrive. For example:
# order: curl --fail --silent --data-urlencode "email=$EMAIL" http://127.0.0.1:$PORT/orders
order:

# orders: 20                # so many customers
# idempotent: yes           # the same $N twice is one order, as with a webhook that is delivered again
# returning: yes            # a customer who orders again, with a new $N, must get the emails again
# expect: ./list-customers  # prints who must get an email, one address per line: select email from orders
# pending: ./count-unsent   # prints how many emails are still to be sent
# open: curl -fsSL -b '' "$LINK" | grep Welcome # uses the email, and fails for a bad link; also has $CODE and $MAIL_FILE
# cancel: ./cancel $N       # one customer cancels the order; its email must then not be sent
# flood: ./send-newsletter  # starts bulk emails; the emails of orders must not wait behind them
# outage: 4h                # no email may be lost if the mail server is away for so long
# start-timeout: 60s        # how long a process may take until it responds at ready
# within: 60s               # how long an email may take after a fault has ended
`)
	return b.String()
}

// composed is the text for an application with a compose file.
func (d *draft) composed() string {
	env := map[string]string{}
	for name, value := range d.env {
		if value == "465" {
			value = "$SMTPS_PORT" // containers have no fixed ports
		}
		if strings.Contains(strings.ToLower(value), "smtp") {
			env[name] = value
		}
	}
	return fmt.Sprintf(`# What do the customers of this application receive when it breaks? Find out with: mailproof test

# Each run starts new containers with empty volumes, which cannot reach the network.
# After a change, run "docker compose build" before the test.
compose: %s

# How the containers find the mail server, which fails on purpose. This replaces what the compose file says.
env:
%s
# The command that makes the application send an email to one customer, $EMAIL, whose number is $N.
# Exit status 0 promises that the email will arrive. For example:
# order: docker compose exec -T web ./order "$EMAIL"
order:

# prepare: docker compose exec -T web ./migrate         # runs once, before the orders
# open: docker compose exec -T web curl -fsSL -b '' "$LINK" | grep Welcome  # uses the email, and fails for a bad link
# expect: docker compose exec -T web ./list-customers   # prints who must get an email, one address per line
# pending: docker compose exec -T web ./count-unsent    # prints how many emails are still to be sent
# idempotent: yes    # the same $N twice is one order, as with a webhook that is delivered again
# returning: yes     # a customer who orders again, with a new $N, must get the emails again
# within: 60s    # how long an email may take after a fault has ended
`, d.composeFile(), d.envLines(env, true))
}

// envLines are the lines below env.
func (d *draft) envLines(env map[string]string, composed bool) string {
	var lines, always string
	for _, name := range slices.Sorted(maps.Keys(env)) {
		if env[name] == "$"+name {
			always = "  # SMTP_HOST and SMTP_PORT are always set.\n"
			continue
		}
		lines += fmt.Sprintf("  %s: %s\n", name, env[name])
	}
	if slices.ContainsFunc(d.names(), func(name string) bool { return strings.HasPrefix(name, "RESEND_") }) && !d.has("artisan") {
		always += "  # RESEND_BASE_URL, RESEND_API_URL and RESEND_API_KEY are always set.\n"
	}
	always += d.aboutProviders(composed)
	services := d.services
	if composed {
		services = nil // the compose file connects them
	}
	return always + d.unreached(services) + d.guesses + lines
}
