package runner

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"mailproof/fakes/ledger"
	"mailproof/fakes/providers"
	"mailproof/fakes/resendapi"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/harness/evidence/wal"
	"mailproof/harness/faults"
	"mailproof/harness/infra"
	"mailproof/harness/infra/provider"
	"mailproof/harness/runner/internal/maillog"
	"mailproof/harness/targets"
)

// Launcher starts the environment of one variant: databases, a virtual host, a topic,
// a fake mail server and the system under test. No other variant uses them.
// [InfraLauncher] is the real one.
type Launcher interface {
	// Open starts the environment and records what happens in it (processes, changes
	// of rows) with spec.Record. After an error nothing is left running.
	Open(ctx context.Context, spec EnvSpec) (*Env, error)
	Versions() infra.Versions
}

// InfraConfig says how the infrastructure is run.
type InfraConfig struct {
	// LogDir receives a log per node.
	LogDir string
	// Provider of the infrastructure, by its name in package provider; "" is auto.
	Provider string
	// Overlay is a "go build -overlay" file for the system under test.
	Overlay string
	// Monolith starts Postgres alone, for scenarios of monolithd.
	Monolith bool
	// NoJoinDelay lets Kafka admit the first member of a group at once, which shortens each start of the system by 3 s or more.
	NoJoinDelay bool
	// LightServers starts a second set of servers, which is cheaper: one RabbitMQ node, and Postgres without fsync.
	LightServers bool
	// Env are variables of the system's processes, "NAME=value".
	Env []string
	// SameSystem is the [InfraLauncher.System] of an earlier run that this one must have,
	// "" for any.
	SameSystem string
	// Progress receives what is being waited for, from several goroutines.
	Progress func(node, state string)
}

// InfraLauncher runs variants on real infrastructure that is started once.
type InfraLauncher struct {
	full      serverSet
	light     serverSet // without a stack unless it was asked for
	binaries  targets.Binaries
	system    string // SHA-256 of the binaries
	building  sync.Mutex
	special   map[string]targets.Binaries // built when first asked for
	overlay   string
	binDir    string // of binaries built for this run; "" when they lay beside the program
	env       map[string]string
	templates map[string]targets.UserTemplates // by their variable
	opened    *atomic.Int64                    // variants so far, for their names; they may be opened in parallel
	watched   *atomic.Int32                    // variants that run now
	borrowed  bool                             // the servers belong to another launcher
}

var _ Launcher = (*InfraLauncher)(nil)

// StartInfra starts Postgres, three RabbitMQ nodes and Kafka, and builds the
// system where it has to be built. On an error nothing is left running.
func StartInfra(ctx context.Context, cfg InfraConfig) (*InfraLauncher, error) {
	spec := infra.Spec{LogDir: cfg.LogDir, Postgres: cfg.Monolith, Progress: cfg.Progress, KafkaJoinDelay: !cfg.NoJoinDelay}
	servers, err := provider.Select(cfg.Provider, spec)
	if err != nil {
		return nil, err
	}
	launcher := newLauncher(cfg)
	if err := launcher.takeTemplates(); err != nil {
		return nil, err
	}
	both, bothCtx := errgroup.WithContext(ctx)
	both.Go(func() error {
		if err := launcher.findBinaries(bothCtx, cfg); err != nil {
			return err
		}
		return launcher.identify(cfg.SameSystem)
	})
	both.Go(func() (err error) {
		launcher.full.stack, err = servers.Start(bothCtx, spec)
		return err
	})
	if cfg.LightServers {
		both.Go(func() error { return launcher.light.startLight(bothCtx, servers, spec) })
	}
	if err := both.Wait(); err != nil {
		if ctx.Err() != nil {
			err = errors.Join(context.Cause(ctx), err)
		}
		return nil, errors.Join(err, launcher.Stop(context.WithoutCancel(ctx)))
	}
	return launcher, nil
}

func newLauncher(cfg InfraConfig) *InfraLauncher {
	launcher := &InfraLauncher{
		env: map[string]string{}, special: map[string]targets.Binaries{}, overlay: cfg.Overlay,
		opened: new(atomic.Int64), watched: new(atomic.Int32),
	}
	for _, e := range cfg.Env {
		name, value, _ := strings.Cut(e, "=")
		launcher.env[name] = value
	}
	return launcher
}

// WithSystem returns a launcher that runs the system built with cfg.Overlay, under cfg.Env, on
// the servers of l. Stopping it leaves the servers running.
func (l *InfraLauncher) WithSystem(ctx context.Context, cfg InfraConfig) (*InfraLauncher, error) {
	v := newLauncher(cfg)
	if err := v.takeTemplates(); err != nil {
		return nil, err
	}
	v.full.stack = l.full.stack
	v.opened = l.opened
	v.watched = l.watched
	v.borrowed = true
	var err error
	if !cfg.Monolith {
		err = v.findBinaries(ctx, cfg)
	} else if _, err = v.folder(); err == nil { // only monolithd is built
		v.binaries, err = v.binariesFor(ctx, EnvSpec{System: System{Monolith: true}})
	}
	if err != nil {
		return nil, errors.Join(err, v.Stop(ctx))
	}
	return v, nil
}

func (l *InfraLauncher) findBinaries(ctx context.Context, cfg InfraConfig) error {
	if cfg.Overlay == "" {
		if b, ok := targets.Beside(); ok {
			l.binaries = b
			return nil
		}
	}
	cfg.Progress("system", "building")
	began := time.Now()
	dir, err := l.folder()
	if err != nil {
		return err
	}
	l.binaries, err = targets.Build(ctx, targets.BuildConfig{Dir: dir, Overlay: cfg.Overlay})
	if err == nil {
		cfg.Progress("system", fmt.Sprintf("ready after %.1f s", time.Since(began).Seconds()))
	}
	return err
}

// ErrOtherSystem says that the binaries are not those of [InfraConfig.SameSystem].
var ErrOtherSystem = errors.New("the system under test has changed since the run began")

func (l *InfraLauncher) identify(same string) error {
	paths := []string{l.binaries.Bookingd, l.binaries.Notifyd}
	if exists(l.binaries.Monolithd) { // else it is built when a variant needs it
		paths = append(paths, l.binaries.Monolithd)
	}
	for _, path := range paths {
		sum, err := Fingerprint(path)
		if err != nil {
			return err
		}
		l.system += sum
	}
	if same != "" && same != l.system {
		return ErrOtherSystem
	}
	return nil
}

// System identifies the binaries of the system under test: the SHA-256 of each.
func (l *InfraLauncher) System() string { return l.system }

func (l *InfraLauncher) folder() (string, error) {
	if l.binDir == "" {
		dir, err := os.MkdirTemp("", "mailproof-bin-")
		if err != nil {
			return "", fmt.Errorf("a folder for the system's binaries: %w", err)
		}
		l.binDir = dir
	}
	return l.binDir, nil
}

// binariesFor returns the system's programs, with crash points or a wrong clock where spec asks
// for them: the release build has neither.
func (l *InfraLauncher) binariesFor(ctx context.Context, spec EnvSpec) (targets.Binaries, error) {
	var kind string
	cfg := targets.BuildConfig{Overlay: l.overlay}
	switch {
	case spec.System.CrashPoints || spec.System.Env[failpoints] != "":
		kind, cfg.Tags = "crash", []string{"failpoint"}
	case len(spec.System.Clocks) > 0:
		kind, cfg.ShiftableClock = "clock", true
	case spec.System.Monolith && l.binDir != "" && !exists(l.binaries.Monolithd):
		kind, cfg.Monolith = "monolith", true
	default:
		return l.binaries, nil
	}
	l.building.Lock()
	defer l.building.Unlock()
	if built, ok := l.special[kind]; ok {
		return built, nil
	}
	dir, err := l.folder()
	if err != nil {
		return targets.Binaries{}, err
	}
	cfg.Dir = filepath.Join(dir, kind)
	built, err := targets.Build(ctx, cfg)
	if err == nil {
		l.special[kind] = built
	}
	return built, err
}

func (l *InfraLauncher) Versions() infra.Versions { return l.full.stack.Versions() }

// HasLightServers reports whether a system may ask for [System.LightServers].
func (l *InfraLauncher) HasLightServers() bool { return l.light.stack != nil }

// Stop stops every server that this launcher started.
func (l *InfraLauncher) Stop(ctx context.Context) error {
	var errs []error
	if !l.borrowed {
		errs = append(errs, l.full.stop(ctx), l.light.stop(ctx))
	}
	if l.binDir != "" {
		errs = append(errs, os.RemoveAll(l.binDir))
	}
	return errors.Join(errs...)
}

// variantInfra is what one variant has for itself.
type variantInfra struct {
	spec      EnvSpec
	stack     infra.Stack
	server    mailServer
	backup    *smtp.Server      // nil: the system has one provider
	sms       *providers.Server // nil: the system sends no SMS
	callbacks *httptest.Server  // of the SMS provider; nil: the system gets none
	proxies   *Proxies
	hook      hook                // the system's webhook at the mail API
	webhooks  *faults.Webhooks    // nil: the system gets none
	log       *faults.ProviderLog // nil: the system reads none
	tokens    *faults.Tokens      // nil: the system needs none
	maillog   *maillog.Log        // nil: nothing reads the sessions as Postfix's log
	reader    *logReader          // of maillog
	target    targets.Target
	parts     targets.Parts
	logs      []*wal.Collector
	changes   *changeLog
	counted   map[string]int64 // what the collectors took, once they have ended
	unwatch   func()           // ends the measurement of the machine
}

// Open starts a mail server, the system under test and the readers of its
// databases' logs, all of the variant's own.
func (l *InfraLauncher) Open(ctx context.Context, spec EnvSpec) (_ *Env, err error) {
	number := l.opened.Add(1)
	servers := &l.full
	if spec.System.LightServers {
		servers = &l.light
	}
	c := &variantInfra{
		spec: spec, stack: servers.stack, changes: &changeLog{record: spec.Record},
		unwatch: watchMachine(spec.Record, l.watched, append(l.full.containers(), l.light.containers()...)),
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, c.close(context.WithoutCancel(ctx)))
		}
	}()
	binaries, err := l.binariesFor(ctx, spec)
	if err != nil {
		return nil, err
	}
	if spec.System.Proxies {
		c.proxies, err = faults.StartProxies(c.stack)
		if err != nil {
			return nil, err
		}
	}
	cfg, err := l.configure(c, fmt.Sprintf("c%d", number), binaries)
	if err != nil {
		return nil, err
	}
	if spec.Variant.Release == "" { // an earlier release has its own migrations
		cfg.Schemas = &servers.schemas
	}
	if err := c.startSystem(ctx, cfg); err != nil {
		return nil, err
	}
	if c.callbacks != nil {
		c.callbacks.Start()
	}
	if c.hook.id != "" {
		if err := c.passWebhooks(); err != nil {
			return nil, err
		}
	}
	if err := c.followLogs(ctx); err != nil {
		return nil, err
	}
	if err := c.startLogReader(ctx); err != nil {
		return nil, err
	}
	running := &Env{
		EnvSpec: spec, Target: c.target, Parts: c.parts, Mail: c.server, Stack: c.stack, Proxies: c.proxies, log: c.log, Webhooks: c.webhooks, tokens: c.tokens,
		Restore: c.stack.Restore, Unready: c.parts.Services.Unready, changes: c.changes, reader: c.reader,
		Attempts: func() int { return int(c.server.Totals().Rows) },
		Stored:   func() int { return int(c.server.Totals().Stored) },
		Evidence: c.evidence, Counted: func() map[string]int64 { return c.counted }, Close: c.close, kept: c.server.Mail,
	}
	if c.backup != nil {
		running.Backup, running.Stored = c.backup, func() int { return int(c.server.Totals().Stored + c.backup.Totals().Stored) }
	}
	if c.sms != nil {
		running.SMS = c.sms
		running.Attempts = func() int { return int(c.server.Totals().Rows + c.sms.Totals().Rows) }
	}
	if !spec.System.Monolith {
		running.campaigns = c.parts.Campaigns
		running.Brokers = c.stack.Kafka().Brokers()
		running.Topic = c.parts.Topics.Events
		running.Group = c.parts.Topics.Group
		running.Vhost = c.parts.Queues.Vhost
		running.InTransit = c.inTransit
	}
	return running, nil
}

// configure starts the variant's fake providers, and returns the configuration of a system that uses them.
func (l *InfraLauncher) configure(c *variantInfra, name string, binaries targets.Binaries) (targets.PipelineConfig, error) {
	spec := c.spec
	cfg := targets.PipelineConfig{
		Stack: c.stack, Name: name, LogDir: spec.Dir, Binaries: binaries,
		Policy: spec.Variant.Policy, RetryDelays: spec.System.RetryDelays, MaxAttempts: spec.System.MaxAttempts,
		SendDeadline: spec.System.SendDeadline, ReplyDeadline: spec.System.ReplyDeadline, Lease: spec.System.Lease,
		SweepEvery: spec.System.SweepEvery, SweepGrace: spec.System.SweepGrace, DLQSyncEvery: spec.System.DLQSyncEvery,
		ReconcileEvery: spec.System.ReconcileEvery,
		NotifydCount:   spec.System.MailServices, BookingdCount: spec.System.BookingServices,
		CrashPoints: spec.System.CrashPoints, Clocks: spec.System.Clocks, Env: l.envOf(spec.System), Record: spec.Record, Release: spec.Variant.Release,
		WatchReadiness: spec.System.WatchReadiness, AddrOf: c.proxies.AddrOf, OwnTemplates: spec.System.OwnTemplates, WakeUps: spec.System.WakeUps,
		UserTemplates: userTemplates(spec.System, l), FallbackLocale: l.fallbackLocale(spec.System),
	}
	if spec.Variant.defaultPolicies {
		cfg.Policy = ""
	}
	err := errors.Join(c.startServer(&cfg), c.startSMS(&cfg))
	return cfg, err
}

// envOf lets the command line override the scenario, because a planted defect may need the sweeper off.
func (l *InfraLauncher) envOf(s System) map[string]string {
	env := map[string]string{}
	if n := s.ticketPrefetch(); n > 0 {
		env["NOTIFYD_TICKET_PREFETCH"] = strconv.Itoa(n)
	}
	maps.Copy(env, s.Env)
	maps.Copy(env, l.env)
	if s.NeedsSweeper { // or its own faults would fail a correct system
		delete(env, "NOTIFYD_SWEEPER")
	}
	return env
}

func (c *variantInfra) startSystem(ctx context.Context, cfg targets.PipelineConfig) error {
	if c.spec.System.Monolith {
		m, err := targets.StartMonolith(ctx, cfg)
		if err == nil {
			c.target = m
			c.parts = m.Parts
		}
		return err
	}
	p, err := targets.StartPipeline(ctx, cfg)
	if err == nil {
		c.target = p
		c.parts = p.Parts
	}
	return err
}

// serviceTime lets the mail server work on each email: before it keeps it, as a
// provider scans, signs and queues first.
func serviceTime(s System) []smtp.Rule {
	if s.ServiceTime == 0 {
		return nil
	}
	return []smtp.Rule{{
		ID:     "service-time",
		Action: smtp.Action{Kind: smtp.Delay, Stage: smtp.StageDot, For: script.Duration(s.ServiceTime)},
	}}
}

// mailServer is the mail server of a variant: a fake of SMTP or of an API over HTTP.
type mailServer interface {
	faults.WatchedMailServer
	Totals() ledger.Totals
	// Mail is the stored email of a row of the ledger, false if it is not kept.
	Mail(row int64) ([]byte, bool)
	Close() error
}

// startServer starts the variant's mail server. A session that hangs or is held ends with the
// variant at the latest.
func (c *variantInfra) startServer(cfg *targets.PipelineConfig) error {
	if c.spec.Variant.HTTP {
		opt := resendapi.Options{Seed: c.spec.Seed}
		if c.spec.System.ReconcileEvery > 0 {
			// Long enough that an email whose answer was lost is UNKNOWN by then.
			opt.DeliverAfter = 700 * time.Millisecond
		}
		server, err := resendapi.Start(opt)
		if err != nil {
			return err
		}
		c.server, cfg.ResendURL = server, server.URL
		if c.spec.System.ReconcileEvery > 0 && !c.spec.System.Monolith { // which takes no webhooks
			c.hook, err = newHook(server.URL)
			cfg.ResendWebhookSecret = c.hook.secret
		}
		if err == nil && c.spec.System.APILog {
			err = c.serveLog(cfg, server.ControlURL())
		}
		return err
	}
	opt := smtp.Options{Seed: c.spec.Seed, Mode: smtp.Plain, MaxConnections: c.spec.System.Connections, OverLimit: c.spec.System.OverLimit, Rules: serviceTime(c.spec.System)}
	if c.spec.Variant.Deduplicating {
		opt.Mode = smtp.DedupByKey
	}
	if c.spec.System.Backup { // it shares neither keys nor log with the primary
		backup, err := smtp.Start(opt)
		if err != nil {
			return err
		}
		c.backup, cfg.Env["NOTIFYD_BACKUP_SMTP_ADDR"], cfg.Env["MONOLITHD_BACKUP_SMTP_ADDR"] = backup, backup.Addr(), backup.Addr()
	}
	if c.spec.System.ReconcileEvery > 0 {
		opt.HTTPAddr = "127.0.0.1:0"
	}
	if c.spec.System.Login {
		if err := requireLogin(&opt, cfg); err != nil {
			return err
		}
	}
	if err := c.requireToken(&opt, cfg); err != nil {
		return err
	}
	if c.spec.System.BounceEmails {
		cfg.Env["NOTIFYD_BOUNCE_ADDRESS"] = "tickets@example.test" // it opens the route
		if err := c.passBounces(&opt); err != nil {
			return err
		}
	}
	if c.spec.System.PostfixLog {
		c.maillog = maillog.Attach(&opt)
	}
	server, err := smtp.Start(opt)
	if err != nil {
		return err
	}
	c.server, cfg.SMTPAddr = server, server.Addr()
	if c.spec.System.ReconcileEvery > 0 {
		err = c.serveLog(cfg, server.URL())
	}
	return err
}

func (c *variantInfra) followLogs(ctx context.Context) error {
	for _, db := range c.target.Databases() {
		log, err := wal.Start(ctx, wal.Config{
			Database: db.Name, URL: db.URL, Tables: db.Tables, OwnSchema: db.OwnSchema, Drop: []string{"rendered"}, Identity: "id",
			Sink: c.changes.add, Late: c.spec.System.readsLogLate,
		})
		if err != nil {
			return err
		}
		c.logs, c.changes.syncs = append(c.logs, log), append(c.changes.syncs, log.Sync)
	}
	return nil
}

// inTransit returns events that are not published or not consumed, messages in queues, and
// dead letters whose number differs from that of the DEAD emails.
func (c *variantInfra) inTransit(ctx context.Context) (map[string]string, error) {
	moving := map[string]string{}
	if c.webhooks != nil { // first, because a bounce moves on to the outbox
		if n := c.webhooks.Open(); n > 0 {
			moving["webhooks"] = fmt.Sprintf("%d not accepted", n)
		}
	}
	unreported, err := c.parts.Tables.Unreported(ctx)
	if err != nil {
		return nil, err
	}
	if unreported > 0 {
		moving["outbox of the mail service"] = fmt.Sprintf("%d events not published", unreported)
	}
	for _, topic := range []string{c.parts.Topics.Events, c.parts.Topics.Mail} {
		lag, _, err := faults.GroupLag(ctx, c.stack.Kafka().Brokers(), topic)
		if err != nil {
			return nil, err
		}
		if lag > 0 {
			moving["topic "+topic] = fmt.Sprintf("%d records not read", lag)
		}
	}
	if len(moving) > 0 {
		return moving, nil
	}
	queues, err := c.stack.RabbitMQ().Queues(ctx, c.parts.Queues.Vhost)
	if err != nil {
		return nil, err
	}
	dead, err := c.parts.Tables.Dead(ctx)
	if err != nil {
		return nil, err
	}
	dead += c.parts.Queues.Malformed() // each has a dead letter too
	for _, q := range queues {
		switch {
		case strings.HasSuffix(q.Name, "dlq"):
			if q.Messages != dead {
				moving["queue "+q.Name] = fmt.Sprintf("%d dead letters, %d DEAD emails", q.Messages, dead)
			}
		case q.Messages > 0:
			moving["queue "+q.Name] = fmt.Sprintf("%d messages, %d ready, %d unacked", q.Messages, q.Ready, q.Unacked)
		}
	}
	return moving, nil
}

// evidence stops the readers of the logs, which record by themselves, and returns the mail server's
// ledger.
func (c *variantInfra) evidence(ctx context.Context) ([]evidence.Record, error) {
	c.unwatch()
	var errs []error
	c.counted = map[string]int64{}
	for _, log := range c.logs {
		errs = append(errs, log.Stop(ctx))
		c.counted[evidence.CountedChanges+log.Database()] = log.Stats().Changes - c.changes.afterEnd(log.Database())
	}
	c.logs = nil
	var records []evidence.Record
	add := func(server mailServer, backup bool) { // numbered on from the servers before it
		totals := server.Totals() // first, so that an attempt that begins in between does not count as missing
		rows, before := server.Ledger(), int64(len(records))
		c.counted[evidence.CountedAttempts] += max(totals.Rows+totals.Open, int64(len(rows)))
		for _, row := range rows {
			a := attemptOf(row, server.Mail)
			a.ID, a.Backup = a.ID+before, backup
			records = append(records, evidence.Record{T: a.To, Kind: evidence.KindAttempt, Attempt: &a})
		}
	}
	add(c.server, false)
	if c.backup != nil {
		add(c.backup, true)
	}
	if c.sms != nil {
		add(c.sms, false)
	}
	return records, errors.Join(errs...)
}

// attemptOf is a row of a ledger as evidence.
func attemptOf(row ledger.Attempt, kept func(id int64) ([]byte, bool)) evidence.Attempt {
	a := evidence.Attempt{
		ID: row.ID, Transport: row.Transport, Session: row.Session, Client: row.Client, Key: row.Key,
		MessageID: row.MessageID, Recipient: row.Recipient, From: row.From, To: row.To, Stage: row.Stage,
		DotAt: row.DotAt, Stored: row.Stored, Deduplicated: row.Deduplicated, ReplyWritten: row.ReplyWritten, PeerGone: row.PeerGone,
		Reply: row.Reply, RetryAfter: time.Duration(row.RetryAfter), ClosedWithoutStoring: row.ClosedWithoutStoring, Fault: row.Fault, Breach: row.Breach,
		BodyHash: row.BodyHash, Subject: row.Subject, Sender: row.Sender,
	}
	if a.Recipient == a.Sender && a.DotAt == 0 { // a probe names its sender, and no customer
		a.Key, a.Recipient = "", ""
	}
	readEmail(&a, kept)
	if row.Open() {
		a.To = max(evidence.Now(), a.From)
	}
	return a
}

func (c *variantInfra) close(ctx context.Context) error {
	c.unwatch()
	var errs []error
	for _, log := range c.logs {
		errs = append(errs, log.Stop(ctx))
	}
	if c.webhooks != nil {
		errs = append(errs, c.webhooks.Close())
	}
	if c.reader != nil {
		errs = append(errs, c.reader.stop(ctx))
	}
	if c.target != nil {
		errs = append(errs, c.target.Stop(ctx))
	}
	errs = append(errs, c.proxies.Close())
	if c.log != nil {
		errs = append(errs, c.log.Close())
	}
	if c.tokens != nil {
		errs = append(errs, c.tokens.Close())
	}
	if c.server != nil {
		errs = append(errs, c.server.Close())
	}
	if c.backup != nil {
		errs = append(errs, c.backup.Close())
	}
	return errors.Join(append(errs, c.closeSMS())...)
}
