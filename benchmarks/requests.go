package benchmarks

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"mailproof/fakes/smtp"
	"mailproof/harness/faults/proxy"
	"mailproof/harness/infra/guardian"
	"mailproof/harness/targets"
)

// requests is the section that needs no server but Postgres.
const requests = "requests"

// RequestRow is one of [requestWorks], done with monolithd and with River.
type RequestRow struct {
	Name   string `json:"name"`
	Emails int    `json:"emails"` // of each round
	// System and River have a figure for each round: emails per second, or the p95 in milliseconds.
	System []float64 `json:"system"`
	River  []float64 `json:"river"`
}

// requestWork is what examples/river-campaign/client does for one row.
type requestWork struct {
	name, what string
	limit      float64 // of the ratio to River
	call       string  // request, cancel or post
	emails     int
	clients    int // 0 means 1
	each       int // emails in a transaction; 0 means 1
	attached   int // bytes
	// far delays each reply of Postgres by a millisecond, and slowFlush each flush.
	far, slowFlush bool
	// idle measures the latency of single emails, and leaves River its defaults.
	idle bool
}

var requestWorks = []requestWork{
	{name: "request", what: "one request", limit: 0.85, call: "request", emails: 1500},
	{name: "request-far", what: "one request, Postgres 1 ms away", limit: 0.85, call: "request", emails: 250, far: true},
	{name: "cancel", what: "one cancellation", limit: 0.85, call: "cancel", emails: 1500},
	{name: "cancel-far", what: "one cancellation, Postgres 1 ms away", limit: 0.85, call: "cancel", emails: 250, far: true},
	{name: "clients", what: "requests of 16 clients", limit: 0.7, call: "request", emails: 4000, clients: 16},
	{name: "slow-flush", what: "requests of 16 clients, each flush 1 ms slower", limit: 0.7, call: "request", emails: 4000, clients: 16, slowFlush: true},
	{name: "thousand", what: "1,000 requests in a transaction", limit: 0.7, call: "request", emails: 10_000, each: 1000},
	{name: "post", what: "POST with 16 clients, until the last email", limit: 0.9, call: "post", emails: 3000, clients: 16},
	{name: "attachment", what: "POST with 1 MB attached, until the last email", limit: 1.5, call: "post", emails: 20, attached: 1_000_000},
	{name: "idle", what: "p95 from an idle commit to the mail server", limit: 0.5, call: "request", emails: 100, idle: true},
}

const (
	// requestConnections is the most that each sender has to Postgres, and to the mail server.
	requestConnections = 32
	// idleRate is the mean number of commits per second in the idle row.
	idleRate = 20
	// clientWarmUp is the number of emails that each client asks for before those that count.
	clientWarmUp = 10
)

func requestRows() []string {
	var names []string
	for _, w := range requestWorks {
		names = append(names, w.name)
	}
	return names
}

// sends reports whether the sender runs. Otherwise only the caller's transactions are measured.
func (w requestWork) sends() bool { return w.call == "post" || w.idle }

// requestsSection lets monolithd and River take turns in each row, and goes through all rows in each round.
func (r *runner) requestsSection(ctx context.Context) error {
	built, err := r.buildRiver(ctx)
	if err != nil {
		return err
	}
	works := slices.DeleteFunc(slices.Clone(requestWorks), func(w requestWork) bool {
		return !slices.Contains(r.cfg.chosenRows(requestRows()), w.name)
	})
	for round := range r.size.requestRepeats {
		for i, w := range works {
			system, err := r.measureRequests(ctx, built, w, r.startMonolithFor)
			if err != nil {
				return fmt.Errorf("%s, monolithd: %w", w.name, err)
			}
			river, err := r.measureRequests(ctx, built, w, r.startRiverFor)
			if err != nil {
				return fmt.Errorf("%s, River: %w", w.name, err)
			}
			if round == 0 {
				r.result.Requests = append(r.result.Requests, RequestRow{Name: w.name, Emails: w.emails})
			}
			row := &r.result.Requests[i]
			row.System = append(row.System, system)
			row.River = append(row.River, river)
			r.say("requests: %s, %d of %d: monolithd %s, River %s%s", w.name, round+1, r.size.requestRepeats, number(system), number(river), w.unit())
		}
	}
	return nil
}

// requestTaker is monolithd or River, with a database and a mail server of its own.
type requestTaker struct {
	mailServer
	database, addr string
	flags          []string // that tell the client about it
	// kill and restart concern only the program.
	kill, restart, stop func(context.Context) error
	programs            func() map[string][]int
}

type startTaker func(context.Context, riverBuild, requestWork) (*requestTaker, error)

func (r *runner) startMonolithFor(ctx context.Context, built riverBuild, _ requestWork) (*requestTaker, error) {
	templates, err := receiptTemplates(built)
	if err != nil {
		return nil, err
	}
	s, err := r.startMonolith(ctx, nil, map[string]string{
		"MONOLITHD_TEMPLATES": templates, "MONOLITHD_POOL": strconv.Itoa(requestConnections), "MONOLITHD_MAX_WORKERS": strconv.Itoa(requestConnections),
	})
	if err != nil {
		return nil, err
	}
	process := s.Processes()[0]
	return &requestTaker{
		mailServer: mailServer{server: s.server}, database: s.Databases()[0].URL, addr: targets.PartsOf(s.Target).Services.Addr(process.Name()),
		kill: process.Kill, restart: process.Restart, stop: s.stop, programs: func() map[string][]int { return programsOf(s) },
	}, nil
}

// receiptTemplates returns a folder with the ticket's template under another name, because a request may not use the ticket's.
func receiptTemplates(built riverBuild) (string, error) {
	folder := filepath.Join(filepath.Dir(built.binary), "templates")
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return "", err
	}
	for _, ending := range []string{".en.txt", ".en.html"} {
		text, err := os.ReadFile(filepath.Join(built.templates, "ticket-confirmed"+ending))
		if err != nil {
			return "", err
		}
		if err := os.WriteFile(filepath.Join(folder, "receipt"+ending), text, 0o644); err != nil {
			return "", err
		}
	}
	return folder, nil
}

func (r *runner) startRiverFor(ctx context.Context, built riverBuild, w requestWork) (*requestTaker, error) {
	defaults := fmt.Sprint("-defaults=", w.idle)
	p, err := r.startRiver(ctx, built, requestConnections, mailConfig{}, "-requests", defaults)
	if err != nil {
		return nil, err
	}
	return &requestTaker{
		mailServer: p.mailServer, database: p.database, addr: p.addr, flags: []string{"-river", defaults},
		kill: p.process.Kill, restart: p.killAndStart, stop: p.stop, programs: p.programs,
	}, nil
}

// measureRequests returns the figure of one side in one round.
func (r *runner) measureRequests(ctx context.Context, built riverBuild, w requestWork, start startTaker) (_ float64, err error) {
	taker, err := start(ctx, built, w)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, taker.stop(ctx)) }()
	if !w.sends() {
		if err := taker.kill(ctx); err != nil {
			return 0, err
		}
	}
	calls, err := r.runClient(ctx, built, w, taker)
	if err != nil {
		return 0, err
	}
	if !w.sends() {
		return w.figure(calls, nil), nil
	}
	accepted, err := awaitRecipients(ctx, taker.server, calls.Asked)
	if err != nil {
		return 0, err
	}
	return w.figure(calls, accepted), nil
}

// clientTimes are what the client prints, on the clock of the mail server's ledger.
type clientTimes struct {
	Began, Ended int64
	// Asked is when the COMMIT or the POST of each email began, by recipient.
	Asked map[string]int64
}

func (r *runner) runClient(ctx context.Context, built riverBuild, w requestWork, taker *requestTaker) (calls clientTimes, err error) {
	database, err := url.Parse(taker.database)
	if err != nil {
		return calls, err
	}
	if w.far {
		distance, startErr := proxy.Start(proxy.Bytes, database.Host)
		if startErr != nil {
			return calls, startErr
		}
		defer func() { err = errors.Join(err, distance.Close()) }()
		distance.Slow(time.Millisecond)
		database.Host, _ = distance.Addr(database.Host)
	}
	if w.slowFlush {
		settings := database.Query()
		settings.Set("commit_delay", "1000") // microseconds
		settings.Set("commit_siblings", "0")
		database.RawQuery = settings.Encode()
	}
	args := append([]string{
		"-call=" + w.call, "-http=" + taker.addr, fmt.Sprint("-emails=", w.emails), fmt.Sprint("-clients=", cmp.Or(w.clients, 1)),
		fmt.Sprint("-each=", cmp.Or(w.each, 1)), fmt.Sprint("-attach=", w.attached), fmt.Sprint("-seed=", r.cfg.Seed),
	}, taker.flags...)
	if w.idle {
		args = append(args, fmt.Sprint("-rate=", idleRate))
	}
	out, err := r.stack.Guardian().Run(ctx, filepath.Dir(built.client), guardian.Command{
		Name: "the client", Path: built.client, Args: args, Env: []string{"POSTGRES_URL=" + database.String()},
	})
	if err == nil {
		err = json.Unmarshal(out, &calls)
	}
	return calls, err
}

// awaitRecipients returns when the mail server first accepted an email for each recipient that was asked for.
func awaitRecipients(ctx context.Context, server *smtp.Server, asked map[string]int64) (map[string]int64, error) {
	const bound = 2 * time.Minute
	accepted := map[string]int64{}
	var read int64
	err := await(ctx, pollEvery, bound, func() (bool, error) {
		for _, a := range server.LedgerSince(read) {
			read = a.Seq
			if _, counts := asked[a.Recipient]; counts && a.Stored {
				accepted[a.Recipient] = cmp.Or(accepted[a.Recipient], a.StoredAt)
			}
		}
		return len(accepted) == len(asked), nil
	})
	if err == nil && len(accepted) < len(asked) {
		err = fmt.Errorf("%d of %d emails arrived within %s", len(accepted), len(asked), bound)
	}
	return accepted, err
}

// figure is the p95 in milliseconds, or the emails per second until the last call has returned and the last email is accepted.
func (w requestWork) figure(calls clientTimes, accepted map[string]int64) float64 {
	var latencies Samples
	end := calls.Ended
	for recipient, at := range accepted {
		latencies = append(latencies, between(calls.Asked[recipient], at))
		end = max(end, at)
	}
	if w.idle {
		return inMillis(latencies.quantile(0.95))
	}
	return float64(len(calls.Asked)) / time.Duration(end-calls.Began).Seconds()
}

func (w requestWork) unit() string {
	if w.idle {
		return " ms"
	}
	return "/s"
}

// requestLine is a line of the page's table.
type requestLine struct {
	goal
	Emails        int
	System, River string
}

// requestLines divide the figures round by round.
func (r *Result) requestLines() (lines []requestLine) {
	for _, w := range requestWorks {
		i := slices.IndexFunc(r.Requests, func(row RequestRow) bool { return row.Name == w.name })
		if i < 0 {
			continue
		}
		row := r.Requests[i]
		var ratios []float64
		for round, river := range row.River {
			ratios = append(ratios, row.System[round]/river)
		}
		sign := atLeast
		if w.idle {
			sign = atMost
		}
		lines = append(lines, requestLine{
			goal: newGoal(requests, w.what, spreadOf(ratios...), sign, w.limit, " ×"), Emails: row.Emails,
			System: measured(spreadOf(row.System...), w.unit()), River: measured(spreadOf(row.River...), w.unit()),
		})
	}
	return lines
}

func (r *Result) requestGoals() (goals []goal) {
	for _, line := range r.requestLines() {
		goals = append(goals, line.goal)
	}
	return goals
}
