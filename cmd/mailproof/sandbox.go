//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/infra"
	"mailproof/harness/infra/processes"
	"mailproof/harness/infra/setup"
	"mailproof/harness/targets"
	"mailproof/system/delivery"
	"mailproof/system/render"
)

// sandbox is the whole system for manual testing: real servers, bookingd, notifyd and
// the fakes of a mail server and of Twilio with their pages. Its data is deleted at the end.
type sandbox struct {
	// Dir receives the logs and the environment files.
	Dir string
	// Policy of ticket emails for an outcome that is not known.
	Policy string
	// Monolith runs monolithd and one Postgres instead.
	Monolith bool
	// Resend sends through the fake of Resend's API instead of SMTP.
	Resend bool
	// Backup adds a second mail server as the backup provider.
	Backup bool
	// Templates is a folder of templates, and From the sender; "" keeps the built-in ones.
	Templates, From string
	// FallbackLocale is the language of a customer without one that the templates have; "": English.
	FallbackLocale string
	// RequestEvents is the topic for the outcomes of requests; "" or "off": none.
	RequestEvents string
	// Out receives the progress, and then the instructions.
	Out io.Writer

	provider sandboxProvider
	webhooks string // the mail service's WEBHOOK_ADDR
	failover string // the instructions for the backup
}

const (
	idempotent  = "idempotent"
	atLeastOnce = "at-least-once"
	atMostOnce  = "at-most-once"
)

// reconcileByHand is an interval that never ends while somebody tries the sandbox.
const reconcileByHand = 24 * time.Hour

// sandboxDelays are short, so that a person sees an email become DEAD within seconds.
var sandboxDelays = []time.Duration{time.Second, 2 * time.Second, 4 * time.Second}

// check rejects a configuration that would otherwise fail only after the infrastructure has started.
func (c sandbox) check() error {
	if _, err := render.LoadTemplatesWithFallback(c.Templates, c.FallbackLocale); err != nil {
		return fmt.Errorf("templates: %w", err)
	}
	if _, _, err := render.ParseFrom(c.From); c.From != "" && err != nil {
		return fmt.Errorf("sender %q: %w", c.From, err)
	}
	if err := (delivery.Config{RequestEvents: c.RequestEvents}).ValidateEvents(); err != nil {
		return fmt.Errorf("%s %q: %w", requestEventsVariable, c.RequestEvents, err)
	}
	if c.Resend && c.Policy == atLeastOnce {
		return errors.New("the system refuses at-least-once over Resend: use --policy idempotent or at-most-once")
	}
	if c.Resend && c.Backup {
		return errors.New("--backup needs SMTP, so it cannot be combined with --resend")
	}
	return knownPolicy(c.Policy)
}

const requestEventsVariable = "NOTIFYD_REQUEST_EVENTS_TOPIC"

// createRequestEvents creates that topic, and adds notifyd's setting for it to env.
func (c sandbox) createRequestEvents(ctx context.Context, kafka infra.Kafka, env map[string]string) error {
	if c.RequestEvents == "" || c.RequestEvents == "off" {
		return nil
	}
	env[requestEventsVariable] = c.RequestEvents
	return kafka.CreateTopic(ctx, c.RequestEvents, 1)
}

// mailSettings are the variables for the templates and the sender.
func (c sandbox) mailSettings() (map[string]string, error) {
	env, prefix := map[string]string{}, c.prefix()
	if c.From != "" {
		env[prefix+"MAIL_FROM"] = c.From
	}
	if c.FallbackLocale != "" {
		env[prefix+"FALLBACK_LOCALE"] = c.FallbackLocale
	}
	var err error
	if c.Templates != "" { // the service runs in another folder
		env[prefix+"TEMPLATES"], err = filepath.Abs(c.Templates)
	}
	return env, err
}

func (c sandbox) mailService() string {
	if c.Monolith {
		return "monolithd"
	}
	return "notifyd"
}

func (c sandbox) prefix() string { return strings.ToUpper(c.mailService()) + "_" }

func knownPolicy(policy string) error {
	switch policy {
	case atLeastOnce, atMostOnce, idempotent:
		return nil
	}
	return fmt.Errorf("policy %q is none of idempotent, at-least-once, at-most-once", policy)
}

// run starts everything, prints how to use it, and stops it when ctx ends.
func (cfg sandbox) run(ctx context.Context) (err error) {
	if err := cfg.check(); err != nil {
		return fmt.Errorf("up: %w", err)
	}
	dir, err := filepath.Abs(cfg.Dir)
	if err != nil {
		return fmt.Errorf("up: %w", err)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("up: %w", err)
	}
	began := time.Now()
	stack, err := processes.New(setup.Locate()).Start(ctx, infra.Spec{
		LogDir: dir, Postgres: cfg.Monolith, // alone; without it, all servers
		Progress: func(node, state string) {
			fmt.Fprintf(cfg.Out, "%5.1f s  %s: %s\n", time.Since(began).Seconds(), node, state)
		},
	})
	if err != nil {
		return fmt.Errorf("up: %w", err)
	}
	stop := context.WithoutCancel(ctx)
	defer func() { err = errors.Join(err, stack.Stop(stop)) }()
	// The fakes post to this port, so it must be known before the mail service starts.
	reserved, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return fmt.Errorf("up: port for webhooks: %w", err)
	}
	cfg.webhooks = reserved.Addr().String()
	cfg.provider, err = cfg.startProvider()
	_ = reserved.Close()
	if err != nil {
		return fmt.Errorf("up: mail server: %w", err)
	}
	defer func() { err = errors.Join(err, cfg.provider.Close()) }()
	system := targets.PipelineConfig{
		Stack: stack, Name: "up", LogDir: dir, BinDir: filepath.Join(dir, "bin"), Policy: cfg.Policy, RetryDelays: sandboxDelays,
		SMTPAddr: cfg.provider.smtpAddr, ResendURL: cfg.provider.resendURL,
		SendDeadline: 5 * time.Second, Lease: 10 * time.Second, SweepEvery: 5 * time.Second, SweepGrace: 50 * time.Second,
		ProviderLog: cfg.provider.page + "/log", Record: cfg.sayEnds(ctx, dir),
	}
	if cfg.Policy == atMostOnce { // or an UNKNOWN email might be settled before anybody has seen it
		system.ReconcileEvery = reconcileByHand
	}
	if system.Env, err = cfg.mailSettings(); err != nil {
		return fmt.Errorf("up: %w", err)
	}
	system.Env[cfg.prefix()+"WEBHOOK_ADDR"] = cfg.webhooks
	// A bounce address opens the route to which the SMTP fake posts.
	system.Env[cfg.prefix()+"BOUNCE_ADDRESS"] = cmp.Or(os.Getenv(cfg.prefix()+"BOUNCE_ADDRESS"), "bounces@example.test")
	if cfg.Backup {
		backup, startErr := cfg.startProvider()
		if startErr != nil {
			return fmt.Errorf("up: backup mail server: %w", startErr)
		}
		defer func() { err = errors.Join(err, backup.Close()) }()
		system.Env[cfg.prefix()+"BACKUP_SMTP_ADDR"] = backup.smtpAddr
		cfg.failover = fmt.Sprintf(failoverInstructions, backup.page)
	}
	if cfg.Monolith {
		return cfg.runMonolith(ctx, system, dir)
	}
	if err := cfg.createRequestEvents(ctx, stack.Kafka(), system.Env); err != nil {
		return fmt.Errorf("up: %w", err)
	}
	system.Env["NOTIFYD_UNSUBSCRIBE_URL"] = "http://" + cfg.webhooks + "/unsubscribe"
	twilio, err := startSandboxTwilio(system.Env)
	if err != nil {
		return fmt.Errorf("up: %w", err)
	}
	defer func() { err = errors.Join(err, twilio.Close()) }()
	cfg.inherit(os.Environ(), system.Env)
	p, err := targets.StartPipeline(ctx, system)
	if err != nil {
		return fmt.Errorf("up: %w", err)
	}
	defer func() { err = errors.Join(err, p.Stop(stop)) }()
	env, err := cfg.writeEnv(dir, p.Services, p.Services.Binaries.Notifyd, twilio.ControlURL(), "bookingd", "notifyd")
	if err != nil {
		return fmt.Errorf("up: %w", err)
	}
	// Its addresses and passwords mean nothing afterwards.
	defer func() { err = errors.Join(err, os.Remove(env), os.Remove(filepath.Join(dir, awaitEmailName))) }()
	cfg.explainPipeline(p, stack, twilio.ControlURL(), dir, env)
	<-ctx.Done()
	return nil
}

// sayEnds tells of a service that ends before the sandbox does.
func (cfg sandbox) sayEnds(ctx context.Context, dir string) func(evidence.Record) {
	return func(r evidence.Record) {
		p := r.Process
		if p == nil || p.Event != "exited" && p.Event != "killed" || ctx.Err() != nil {
			return
		}
		program, _, _ := strings.Cut(p.Name, "-")
		fmt.Fprintf(cfg.Out, "\n%[1]s has ended (%[2]s), see %[3]s. The servers still run. To go on, run %[1]s in the other shell;\n"+
			"its first lines name its new address.\n", program, p.Detail, filepath.Join(dir, p.Name+".log"))
	}
}

func (cfg sandbox) runMonolith(ctx context.Context, system targets.PipelineConfig, dir string) (err error) {
	system.Env["MONOLITHD_PROVIDER_LOG_URL"] = system.ProviderLog
	cfg.inherit(os.Environ(), system.Env)
	m, err := targets.StartMonolith(ctx, system)
	if err != nil {
		return fmt.Errorf("up: %w", err)
	}
	defer func() { err = errors.Join(err, m.Stop(context.WithoutCancel(ctx))) }()
	env, err := cfg.writeEnv(dir, m.Services, m.Services.Binaries.Monolithd, "", "monolithd")
	if err != nil {
		return fmt.Errorf("up: %w", err)
	}
	defer func() { err = errors.Join(err, os.Remove(env), os.Remove(filepath.Join(dir, awaitEmailName))) }()
	cfg.explainMonolith(m, dir, env)
	<-ctx.Done()
	return nil
}

// writeEnv makes the file from which a shell takes the services' environment. binary is one of their programs.
func (cfg sandbox) writeEnv(dir string, running *targets.Services, binary, fakeSMS string, services ...string) (string, error) {
	var b strings.Builder
	for _, service := range services {
		process, variable := service+"-1", strings.ToUpper(service)
		for _, kv := range running.Environment(process) {
			if name, value, _ := strings.Cut(kv, "="); strings.HasPrefix(name, variable+"_") {
				fmt.Fprintf(&b, "export %s=%s\n", name, shellQuote(value))
			}
		}
		fmt.Fprintf(&b, "export %s=http://%s\n", variable, running.Addr(process))
	}
	fmt.Fprintf(&b, "export PATH=%s:%s:\"$PATH\"\nexport FAKE=%s\n", shellQuote(filepath.Dir(binary)), shellQuote(dir), cfg.provider.page)
	if fakeSMS != "" {
		fmt.Fprintf(&b, "export FAKE_SMS=%s   # the page with the SMS, and the rules for Twilio\n", fakeSMS)
	}
	script := fmt.Appendf(nil, awaitEmail, cfg.mailService())
	if err := os.WriteFile(filepath.Join(dir, awaitEmailName), script, 0o700); err != nil {
		return "", err
	}
	path := filepath.Join(dir, "env")
	// Only for the one who started it: the URLs carry passwords.
	return path, os.WriteFile(path, []byte(b.String()), 0o600)
}

func shellQuote(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }
