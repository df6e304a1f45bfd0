package benchmarks

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"

	"github.com/jackc/pgx/v5"

	"mailproof/harness/infra/guardian"
	"mailproof/harness/targets"
)

// riverBuild is examples/river-campaign, its client, and the templates that notifyd has built in.
type riverBuild struct{ binary, client, templates string }

func (r *runner) buildRiver(ctx context.Context) (riverBuild, error) {
	root, ok := targets.CloneOf(".")
	if !ok {
		return riverBuild{}, fmt.Errorf("the peer %w", targets.ErrNoSource)
	}
	folder, err := filepath.Abs(r.builds())
	if err != nil {
		return riverBuild{}, err
	}
	build := exec.CommandContext(ctx, "go", "build", "-o", folder+"/", "./...")
	build.Dir = filepath.Join(root, "examples", "river-campaign")
	if out, err := build.CombinedOutput(); err != nil {
		return riverBuild{}, fmt.Errorf("build the peer: %w: %s", err, out)
	}
	return riverBuild{
		binary: filepath.Join(folder, "river-campaign"), client: filepath.Join(folder, "client"),
		templates: filepath.Join(root, "system", "render", "templates"),
	}, nil
}

// river is the peer with a database and a mail server of its own.
type river struct {
	mailServer
	database string
	drop     func(context.Context) error
	guardian *guardian.Guardian
	command  guardian.Command
	process  *guardian.Process
	addr     string
	client   *http.Client
}

func (r *runner) startRiver(ctx context.Context, built riverBuild, connections int, mail mailConfig, args ...string) (_ *river, err error) {
	name, postgres := r.name("river"), r.stack.Postgres()
	log, err := filepath.Abs(filepath.Join(r.cfg.Logs, name+".log"))
	if err != nil {
		return nil, err
	}
	if err := postgres.CreateDatabase(ctx, name); err != nil {
		return nil, err
	}
	server, err := startMailServer(mail)
	if err != nil {
		return nil, err
	}
	p := &river{
		mailServer: server, database: postgres.URL(name), guardian: r.stack.Guardian(),
		client: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: burstClients}},
		drop:   func(ctx context.Context) error { return dropDatabase(ctx, postgres.URL("postgres"), name) },
	}
	p.command = guardian.Command{
		Path: built.binary, Env: []string{"POSTGRES_URL=" + p.database}, Stdout: log, Stderr: log,
		Args: append([]string{"-smtp", server.smtpAddr(), "-templates", built.templates, "-connections", strconv.Itoa(connections)}, args...),
	}
	if err := p.start(ctx); err != nil {
		return nil, errors.Join(err, p.stop(ctx))
	}
	return p, nil
}

func (r *runner) riverSender(built riverBuild, connections int, mail mailConfig) startSender {
	return func(ctx context.Context) (sender, error) { return r.startRiver(ctx, built, connections, mail) }
}

var riverListens = regexp.MustCompile(`listening on (\S+)\n`)

// start returns when the peer has written its address into its log, which begins empty.
func (p *river) start(ctx context.Context) (err error) {
	if err := os.WriteFile(p.command.Stdout, nil, 0o644); err != nil {
		return err
	}
	if p.process, err = p.guardian.Launch(ctx, p.command); err != nil {
		return err
	}
	p.addr = ""
	err = await(ctx, pollEvery, stopBound, func() (bool, error) {
		log, err := os.ReadFile(p.command.Stdout)
		if m := riverListens.FindSubmatch(log); m != nil {
			p.addr = string(m[1])
		}
		return p.addr != "" || !p.process.Running(), err
	})
	if err == nil && p.addr == "" {
		err = fmt.Errorf("the peer did not start; %s", p.process.LogTail())
	}
	return err
}

func (p *river) campaign(ctx context.Context, n int) error {
	body, lines := io.Pipe()
	defer func() { _ = body.Close() }() // ends the writer
	go func() {
		lines.CloseWithError(targets.WriteCampaign(lines, targets.CampaignRequest{ID: campaignID, Recipients: readers(0, n)}))
	}()
	return p.post(ctx, "/campaigns/"+campaignID, body)
}

func (p *river) confirm(ctx context.Context, t ticket) error {
	return p.post(ctx, "/bookings/"+t.booking+"/confirm", nil)
}

func (p *river) post(ctx context.Context, path string, body io.Reader) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+p.addr+path, body)
	if err != nil {
		return err
	}
	response, err := p.client.Do(request)
	if err != nil {
		return err
	}
	text, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", response.Status, text)
	}
	return errors.Join(err, response.Body.Close())
}

func (p *river) programs() map[string][]int { return map[string][]int{"River": {p.process.PID()}} }

func (p *river) killAndStart(ctx context.Context) error {
	if err := p.process.Kill(ctx); err != nil {
		return err
	}
	return p.start(ctx)
}

func (p *river) unfinished(ctx context.Context) (working int, unknown []string, err error) {
	err = ask(ctx, p.database, `SELECT count(*) FROM river_job WHERE finalized_at IS NULL`, &working)
	return working, nil, err
}

func (p *river) stop(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopBound)
	defer cancel()
	if p.process != nil {
		err = p.process.Kill(ctx)
	}
	return errors.Join(err, p.close(), p.drop(ctx))
}

// dropDatabase keeps the vacuum of one measurement out of the next.
func dropDatabase(ctx context.Context, server, name string) error {
	return execute(ctx, server, "DROP DATABASE "+pgx.Identifier{name}.Sanitize()+" WITH (FORCE)")
}
