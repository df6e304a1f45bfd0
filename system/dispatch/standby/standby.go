// Package standby lets a process that cannot send leave the work to one that can.
//
// A lane withdraws while it is cut off from all its providers, and a live peer runs the same lane and is not. It stops
// its intake and returns what it holds. The scheduler goes on probing.
//
// It guarantees that the processes never all stay withdrawn: a lane stays so only while it keeps hearing of a peer that
// is not cut off, and such a peer is not withdrawn. So it also resumes when Postgres does not answer.
//
// It must not import the workers or the brokers.
package standby

import (
	"context"
	"fmt"
	"log/slog"
	"time"
	"uuid"

	"mailproof/system/delivery/alerts"
	"mailproof/system/dispatch/budget"
	"mailproof/system/dispatch/scheduler"
	"mailproof/system/platform/retry"
)

const (
	// every is the time between two rounds, and stepTimeout limits each wait for a server in one.
	every, stepTimeout = time.Second, 5 * time.Second
	// answerTime is how long a lane is cut off before it withdraws. In an outage of all, the peers say so meanwhile.
	answerTime = 2 * time.Second
	// alertAfter is how long a fault of this process alone lasts before its alert.
	alertAfter = time.Minute
	// staleAfter is more than the time between two failed probes. A lane that needs an email for a probe may get none,
	// and its last failure then says nothing about the present.
	staleAfter = 45 * time.Second
	// incidentGap is how long it must be absent before it raises another one.
	incidentGap = 10 * time.Minute
)

// Intake hands a lane its emails: a consumer of a queue, or monolithd's loop.
type Intake interface {
	// Pause returns nil when an email that the lane returns will not come back to it.
	Pause(context.Context) error
	// TakeOne waits in the background for one email, and then pauses again.
	TakeOne()
	Resume()
}

// Lane is one lane of this process.
type Lane struct {
	Name         string
	Intakes      []Intake
	Budget       *budget.Budget // of its primary provider
	Reachability func() scheduler.Reachability
	Epoch        time.Time // the times in its reachability count from here
	SetWithdrawn func(bool)
}

// Config of a watch.
type Config struct {
	Instance string // as operators know this process
	Store    budget.Store
	Raise    func(context.Context, ...alerts.Alert) error
	Log      *slog.Logger
}

// Watch withdraws and resumes the lanes of one process.
type Watch struct {
	cfg     Config
	lanes   []*lane
	roster  roster
	alerted string // the last occurrence that is stored
}

type lane struct {
	Lane
	state           scheduler.Reachability
	cutOff, faulty  spell
	untried         spell // since its last failure
	paused, emptied bool  // its intakes, and then the lane itself
}

// spell measures for how long a condition has held.
type spell struct{ since time.Time }

func (s *spell) note(holds bool) {
	if !holds {
		s.since = time.Time{}
	} else if s.since.IsZero() {
		s.since = time.Now()
	}
}

func (s *spell) hasLasted(d time.Duration) bool { return !s.since.IsZero() && time.Since(s.since) >= d }

// New makes a watch without lanes.
func New(cfg Config) *Watch {
	return &Watch{cfg: cfg, roster: roster{store: cfg.Store, self: uuid.New().String()}}
}

// Add must be called before Run.
func (w *Watch) Add(l Lane) { w.lanes = append(w.lanes, &lane{Lane: l}) }

// Run watches until ctx ends.
func (w *Watch) Run(ctx context.Context) {
	for retry.Sleep(ctx, every) == nil {
		w.round(ctx)
	}
}

func (w *Watch) round(ctx context.Context) {
	own := map[string]laneEntry{}
	for _, l := range w.lanes {
		lastFailure := l.state.FailedAt
		l.state = l.Reachability()
		l.untried.note(l.state.FailedAt == lastFailure)
		l.cutOff.note(l.state.CutOff)
		own[l.Name] = laneEntry{CutOff: l.state.CutOff, BudgetPeer: l.Budget.PeerName(), SentAt: w.sentAt(l)}
	}
	_ = w.roster.exchange(ctx, own) // the workers report an unavailable database, and what is known of the peers expires
	for _, l := range w.lanes {
		if l.cutOff.hasLasted(answerTime) && w.roster.hasWorkingPeer(l.Name) {
			w.withdraw(ctx, l)
		} else if l.paused {
			w.resume(l)
		}
		l.faulty.note(w.failsAlone(l))
		if l.faulty.hasLasted(alertAfter) && !l.untried.hasLasted(staleAfter) {
			w.alert(ctx, l)
		}
	}
}

// withdraw is repeated in each round, which also continues it after an error.
func (w *Watch) withdraw(ctx context.Context, l *lane) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	l.paused = true
	for _, intake := range l.Intakes {
		if l.state.WantsEmail {
			intake.TakeOne()
		} else if intake.Pause(ctx) != nil {
			return
		}
	}
	if !l.emptied {
		l.emptied = true
		l.SetWithdrawn(true)
		w.cfg.Log.Warn("lane withdrawn: it reaches no provider, and leaves its messages to other instances", "lane", l.Name)
	}
}

func (w *Watch) resume(l *lane) {
	l.paused = false
	l.emptied = false
	l.SetWithdrawn(false)
	for _, intake := range l.Intakes {
		intake.Resume()
	}
	reason := "it has reached a provider"
	if l.state.CutOff {
		reason = "no other instance is known to work"
	}
	w.cfg.Log.Info("lane resumed", "lane", l.Name, "reason", reason)
}

// alert raises one alert for all lanes of the process. After an error, the next round repeats it.
func (w *Watch) alert(ctx context.Context, l *lane) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	instance := w.cfg.Instance
	a := alerts.Alert{Kind: alerts.InstanceCutOff}
	a.Detail = fmt.Sprintf("%s has been unable to connect or log in to its provider for a minute%s%v", instance, budget.ReplyPrefix, l.state.Fault)
	a.Subject, a.Occurrence = w.lanes[0].Budget.Incident(ctx, string(a.Kind)+" "+instance, instance, incidentGap)
	if a.Occurrence != w.alerted && w.cfg.Raise(ctx, a) == nil {
		w.alerted = a.Occurrence
	}
}
