package targets

import (
	"cmp"
	"context"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/infra"
)

// StaleAfter is the age from which the bridge treats an event as too old, notifyd's default. It
// is far longer than any run, so no email of the workload may expire by age.
const StaleAfter = 24 * time.Hour

// PipelineConfig says how mailproof's own system is run: outbox → Kafka →
// RabbitMQ → workers → SMTP. Zero values leave the services' own defaults.
type PipelineConfig struct {
	// Stack is the infrastructure that the pipeline uses. Required.
	Stack infra.Stack
	// Name of the run, a word of lower-case letters, digits and "_" that no
	// other pipeline on the stack has. Its databases, virtual host and topic
	// carry it. Required.
	Name string
	// SMTPAddr of the mail server, or ResendURL of a mail API over HTTP, which
	// takes any API key. One of them is required.
	SMTPAddr, ResendURL string
	// ResendWebhookSecret lets notifyd verify the API's webhooks.
	ResendWebhookSecret string
	// TwilioURL is that of an SMS provider which takes any key; "": the system sends no SMS. SMSPolicy is
	// at-least-once or at-most-once.
	TwilioURL, SMSPolicy string
	// WakeUps lets monolithd wake its workers over RabbitMQ.
	WakeUps bool
	// OwnTemplates gives the system the templates that a [Notification] needs.
	OwnTemplates bool
	// UserTemplates are given to the system beside those.
	UserTemplates UserTemplates
	// FallbackLocale tells the models of the emails which one Env sets; "" is English.
	FallbackLocale string
	// LogDir receives one log per process. Required.
	LogDir string

	// Binaries to run; when empty they are those beside this program, or are
	// built into BinDir if there are none or if Overlay is given.
	Binaries Binaries
	BinDir   string
	Overlay  string
	// Release is one of [Releases]: its programs run at the start, in an environment that was
	// written for them, until [Services.Upgrade]. "": Binaries run.
	Release string

	// Schemas saves the migrations of all pipelines but the first. May be nil.
	Schemas *Schemas

	// Policy of tickets whose outcome is unknown: idempotent, at-least-once, at-most-once.
	Policy      string
	RetryDelays []time.Duration
	MaxAttempts int
	// SendDeadline + LeaseMargin must be below Lease; the margin is a fifth of
	// the difference unless it is given.
	SendDeadline, LeaseMargin, Lease time.Duration
	// ReplyDeadline limits the wait for the reply to the final dot, default SendDeadline.
	ReplyDeadline time.Duration
	// SweepEvery and SweepGrace: how often the sweeper looks, and for how long
	// a row must have been due before its wake-up message counts as lost.
	SweepEvery, SweepGrace time.Duration
	// DLQSyncEvery is how often dead letters are compared with the rows they
	// point to, default the system's own.
	DLQSyncEvery time.Duration
	// ProviderLog is the URL of the mail server's delivery log, "" if there is
	// none. ReconcileEvery is how often emails that are UNKNOWN are looked up
	// there, default the system's own; where it is set, they count as pending.
	ProviderLog    string
	ReconcileEvery time.Duration
	// CrashPoints makes a control file and a pipe of hits for each process:
	// [Services.CrashPoints]. The binaries must be built with the tag
	// "failpoint".
	CrashPoints bool
	// Processes of each kind, default 1 of each.
	BookingdCount, NotifydCount int

	// Env overrides any variable, full names: NOTIFYD_LOG_LEVEL, FAILPOINTS.
	// A name that begins with NOTIFYD_ or BOOKINGD_ goes to that service alone.
	Env map[string]string
	// Clocks says by how much the wall clock of a process is wrong, by its name. The
	// binaries must be built with a ShiftableClock.
	Clocks map[string]time.Duration

	// Record receives every event of a process. It must be safe for concurrent use. May be nil.
	Record func(evidence.Record)
	// WatchReadiness polls each process's readiness and records every change, as the events "ready"
	// and "unready".
	WatchReadiness bool
	// AddrOf returns the host and port at which the services reach the server at
	// host:port, when that is a proxy. nil: the server's own.
	AddrOf func(server string) string
}

var namePattern = regexp.MustCompile(`^[a-z0-9_]{1,40}$`)

func (c PipelineConfig) withDefaults() PipelineConfig {
	c.BookingdCount, c.NotifydCount = cmp.Or(c.BookingdCount, 1), cmp.Or(c.NotifydCount, 1)
	if c.LeaseMargin == 0 && c.Lease > c.SendDeadline && c.SendDeadline > 0 {
		c.LeaseMargin = (c.Lease - c.SendDeadline) / 5
	}
	if c.AddrOf == nil {
		c.AddrOf = func(server string) string { return server }
	}
	if c.Record == nil {
		c.Record = func(evidence.Record) {}
	}
	return c
}

func (c PipelineConfig) validate() error {
	var errs []error
	switch {
	case c.Stack == nil:
		errs = append(errs, errors.New("no Stack"))
	case c.Stack.Postgres() == nil || c.Stack.RabbitMQ() == nil || c.Stack.Kafka() == nil:
		errs = append(errs, errors.New("the Stack must have Postgres, RabbitMQ and Kafka"))
	}
	if !namePattern.MatchString(c.Name) {
		errs = append(errs, fmt.Errorf("Name %q must match %v", c.Name, namePattern))
	}
	if (c.SMTPAddr == "") == (c.ResendURL == "") {
		errs = append(errs, errors.New("there must be one of SMTPAddr and ResendURL"))
	}
	if c.LogDir == "" {
		errs = append(errs, errors.New("LogDir is empty"))
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("pipeline: %w", err)
	}
	return nil
}

// locate finds or builds the binaries, and makes the folder of the logs.
func (c *PipelineConfig) locate(ctx context.Context, monolith bool) (err error) {
	if err := c.findBinaries(ctx, monolith); err != nil {
		return err
	}
	// The guardian, which opens the logs, works in another directory.
	if c.LogDir, err = filepath.Abs(c.LogDir); err != nil {
		return fmt.Errorf("logs of the system: %w", err)
	}
	if err := os.MkdirAll(c.LogDir, 0o755); err != nil {
		return fmt.Errorf("logs of the system: %w", err)
	}
	return nil
}

func (c *PipelineConfig) findBinaries(ctx context.Context, monolith bool) error {
	if c.Binaries != (Binaries{}) {
		return nil
	}
	if c.Overlay == "" {
		if b, ok := Beside(); ok {
			c.Binaries = b
			return nil
		}
	}
	b, err := Build(ctx, BuildConfig{Dir: c.BinDir, Overlay: c.Overlay, Monolith: monolith})
	c.Binaries = b
	return err
}

//go:embed templates
var ownTemplates embed.FS

// writeTemplates makes the folder for NOTIFYD_TEMPLATES.
func (c PipelineConfig) writeTemplates() error {
	if !c.hasTemplates() {
		return nil
	}
	files, err := fs.Sub(ownTemplates, "templates")
	if err == nil {
		err = errors.Join(os.RemoveAll(c.templateDir()), os.CopyFS(c.templateDir(), files), c.UserTemplates.writeTo(c.templateDir()))
	}
	if err != nil {
		return fmt.Errorf("pipeline: templates: %w", err)
	}
	return nil
}

func (c PipelineConfig) hasTemplates() bool { return c.OwnTemplates || len(c.UserTemplates.Names) > 0 }

func (c PipelineConfig) templateDir() string { return filepath.Join(c.LogDir, "templates") }

func (c PipelineConfig) topic() string { return topicBookingEvents + "." + c.Name }

func (c PipelineConfig) mailTopic() string { return topicMailEvents + "." + c.Name }

func (c PipelineConfig) group() string { return "notify." + c.Name }

func (c PipelineConfig) emit(e evidence.Process) {
	c.Record(evidence.Record{T: evidence.Now(), Kind: evidence.KindProcess, Process: &e})
}
