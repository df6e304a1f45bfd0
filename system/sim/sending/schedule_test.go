package sending

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"mailproof/system/contract"
	"mailproof/system/delivery"
)

// The providers, as indexes.
const (
	primary = iota
	backup
)

var providerNames = []string{"primary", "backup"}

// schedule is everything that one run does. All times count from its start.
type schedule struct {
	Monolith   bool `json:",omitempty"`
	Processes  int
	Policy     delivery.Policy
	Backup     bool       `json:",omitempty"`
	StatedRate [2]float64 `json:",omitzero"` // PROVIDER_RATE and BACKUP_SMTP_RATE
	// BackupAfter is BACKUP_AFTER; 0: the default.
	BackupAfter time.Duration `json:",omitempty"`

	Customers                       []group
	Behaviours                      []behaviour   `json:",omitempty"`
	Choices                         []choice      `json:",omitempty"`
	DatabaseDownAt, DatabaseDownFor time.Duration `json:",omitempty"` // statements wait meanwhile
	NoSuchUser                      []string      `json:",omitempty"` // both servers reject these addresses
}

// validate finds the mistakes of a written schedule that would otherwise look like a defect of the system.
func (s schedule) validate() error {
	errs := []error{
		checkField("Processes", s.Processes, 1, 2, 3),
		checkField("Policy", s.Policy, delivery.AtMostOnce, delivery.AtLeastOnce, delivery.Idempotent),
	}
	for _, g := range s.Customers {
		errs = append(errs, checkField("Type", g.Type, laneTypes...))
		if g.Domains < 1 {
			errs = append(errs, errors.New("the field Domains must be positive"))
		}
	}
	for _, b := range s.Behaviours {
		errs = append(errs, checkField("Server", b.Server, primary, backup))
		errs = append(errs, checkField("Action", b.Action, replies, resets, hangs, delays, blocks, closesIdle, spoils))
		if b.Action != blocks && b.Action != closesIdle {
			errs = append(errs, checkField("Stage", b.Stage, allStages...))
		}
	}
	return errors.Join(errs...)
}

func checkField[T comparable](field string, value T, allowed ...T) error {
	if slices.Contains(allowed, value) {
		return nil
	}
	return fmt.Errorf("the field %s is %#v, but must be one of %#v", field, value, allowed)
}

// group is a trickle or a burst of emails of one type, each to another customer.
type group struct {
	Name        string
	Type        contract.MailType
	At, Every   time.Duration
	Emails      int
	Domains     int
	BigDomain   bool          `json:",omitempty"` // every second email goes to the first domain
	CancelAfter time.Duration `json:",omitempty"` // every third email is cancelled so long after its request
}

func (g group) recipient(i int) string {
	domain := i % g.Domains
	if g.BigDomain && i%2 == 0 {
		domain = 0
	}
	return fmt.Sprintf("%s%d@d%d.test", g.Name, i, domain)
}

func (g group) String() string {
	text := fmt.Sprintf("%d %s emails (%s0…) to %d domains, one every %s", g.Emails, g.Type.Lane(), g.Name, g.Domains, g.Every)
	if g.CancelAfter > 0 {
		text += fmt.Sprintf("; every third is cancelled after %s", g.CancelAfter)
	}
	return text
}

// choice is an operator's "provider use".
type choice struct {
	At       time.Duration
	Provider string // primary, backup or auto
}

type stage string

const (
	atGreeting stage = "greeting"
	atEHLO     stage = "EHLO"
	atAuth     stage = "AUTH"
	atMail     stage = "MAIL"
	atRcpt     stage = "RCPT"
	atData     stage = "DATA"
	atDot      stage = "dot"
)

var (
	beforeRecipient = []stage{atGreeting, atEHLO, atAuth, atMail}
	withRecipient   = []stage{atRcpt, atData, atDot}
	allStages       = slices.Concat(beforeRecipient, withRecipient)
)

type action string

const (
	replies action = "replies"
	resets  action = "resets"
	hangs   action = "is silent"
	delays  action = "delays"
	blocks  action = "refuses TCP connections"
	// These two concern single connections, and never a new one.
	closesIdle action = "closes an idle connection" // after Delay, with Reply if there is one
	spoils     action = "refuses the rest of each open session"
)

// forever is the end of a behaviour that outlasts the run.
const forever = 1000 * time.Hour

// behaviour is what one server does for a time. With a limit, it acts only on what exceeds the limit.
type behaviour struct {
	Server      int
	From, Until time.Duration
	Action      action
	Stage       stage
	Process     int           `json:",omitempty"` // the only one that it concerns, counted from 1; 0: all
	Only        string        `json:",omitempty"` // an address or "@domain"; empty: everybody
	Reply       string        `json:",omitempty"`
	Delay       time.Duration `json:",omitempty"`
	Spread      float64       `json:",omitempty"` // of a log-normal Delay
	Stores      bool          `json:",omitempty"` // it keeps an email whose dot it does not answer
	Resumes     bool          `json:",omitempty"` // a silent session goes on when the behaviour ends

	MaxConnections int           `json:",omitempty"`
	MaxEmails      int           `json:",omitempty"` // in each Window
	Window         time.Duration `json:",omitempty"`
}

// delayFor is the same for a recipient in each run.
func (b behaviour) delayFor(recipient string) time.Duration {
	if b.Spread == 0 {
		return b.Delay
	}
	random := rand.New(rand.NewChaCha8(sha256.Sum256([]byte(recipient))))
	return time.Duration(float64(b.Delay) * math.Exp(b.Spread*random.NormFloat64()))
}

func (b behaviour) isLimit() bool { return b.MaxConnections > 0 || b.MaxEmails > 0 }

// concernsOldSessions reports a behaviour that a new connection avoids.
func (b behaviour) concernsOldSessions() bool { return b.Action == closesIdle || b.Action == spoils }

func (b behaviour) during(s span) bool { return s.overlaps(span{b.From, b.Until}) }

func (b behaviour) concerns(recipient string) bool {
	return b.Only == "" || b.Only == recipient || b.Only[0] == '@' && strings.HasSuffix(recipient, b.Only)
}

func (b behaviour) concernsProcess(process int) bool { return b.Process == 0 || b.Process == process }

func (b behaviour) String() string {
	text := fmt.Sprintf("the %s %s", providerNames[b.Server], b.Action)
	add := func(holds bool, format string, args ...any) {
		if holds {
			text += fmt.Sprintf(format, args...)
		}
	}
	add(b.Stage != "", " at %s", b.Stage)
	add(b.Delay > 0 && b.Action == delays, " by %s", b.Delay)
	add(b.Action == closesIdle, " after %s", b.Delay)
	add(b.Only != "", " for %s", b.Only)
	add(b.Process > 0, " for process %d", b.Process)
	add(b.MaxConnections > 0, " above %d connections", b.MaxConnections)
	add(b.MaxEmails > 0, " above %d emails in %s", b.MaxEmails, b.Window)
	add(b.Stores, ", keeps the email")
	add(b.Resumes, ", goes on afterwards")
	add(b.Until == forever, ", for ever")
	add(b.Until != forever, ", until %s", b.Until)
	add(b.Reply != "", ": %s", b.Reply)
	return text
}

// span is a time of a run.
type span struct{ from, to time.Duration }

func instant(t time.Duration) span { return span{t, t} }

func (s span) overlaps(o span) bool { return s.from <= o.to && o.from <= s.to }

// forcedAt returns the operator's choice that is in force.
func (s schedule) forcedAt(t time.Duration) string {
	last := choice{At: -1, Provider: "auto"}
	for _, c := range s.Choices {
		if c.At <= t && c.At >= last.At {
			last = c
		}
	}
	return last.Provider
}

// wasForced reports whether a provider was forced at some time of the span.
func (s schedule) wasForced(server int, during span) bool {
	name := providerNames[server]
	return s.forcedAt(during.from) == name || slices.ContainsFunc(s.Choices, func(c choice) bool {
		return c.Provider == name && during.overlaps(instant(c.At))
	})
}

func (s schedule) clone() schedule {
	s.Customers = slices.Clone(s.Customers)
	s.Behaviours = slices.Clone(s.Behaviours)
	s.Choices = slices.Clone(s.Choices)
	return s
}

func (s schedule) withoutBackup() schedule {
	s = s.clone()
	s.Backup = false
	s.StatedRate[backup] = 0
	s.Choices = nil
	s.Behaviours = slices.DeleteFunc(s.Behaviours, func(b behaviour) bool { return b.Server == backup })
	return s
}
