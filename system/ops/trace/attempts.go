package trace

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"

	"mailproof/internal/plural"
	"mailproof/system/delivery"
	"mailproof/system/dispatch/failover"
	"mailproof/system/platform/logging"
	"mailproof/system/provider"
)

// The outcomes in table failed_attempts.
const (
	refused     = "refused"     // not accepted, and it may be later
	rejected    = "rejected"    // not accepted, and it never will be
	unconfirmed = "unconfirmed" // the provider may have it
	interrupted = "interrupted" // its lease ended, and the provider may have it
)

// Attempt is one that did not succeed, at one provider.
type Attempt struct {
	Position int       `json:"position"` // from 1; a gap is the attempts that were left out
	Number   int       `json:"number"`   // among those that count, had it counted
	Token    int64     `json:"token"`    // of its claim
	EndedAt  time.Time `json:"ended_at"` // of an interrupted one: when that was noticed
	Provider string    `json:"provider"`
	Stage    string    `json:"stage,omitempty"`
	Outcome  string    `json:"outcome"`
	Reply    string    `json:"reply,omitempty"`
	Counted  bool      `json:"counted"`
}

const sqlAttempts = `-- failed_attempts
SELECT position, number, token, ended_at, provider, '', outcome, reply, counted FROM failed_attempts
WHERE notification_id = $1 ORDER BY position`

// stagePrefix is how package provider begins an error. A step says it in plain words.
var stagePrefix = regexp.MustCompile(`(^|: )(?:transient|permanent|ambiguous|sender rejected) at ([a-z]+): `)

// WithoutStage returns an error without its class and stage.
func WithoutStage(text string) string { return stagePrefix.ReplaceAllString(text, "$1") }

// stageOf is "" if the error names none.
func stageOf(text string) provider.Stage {
	if found := stagePrefix.FindStringSubmatch(text); found != nil {
		return provider.Stage(found[2])
	}
	return ""
}

// attemptsOf returns the attempts that are kept of a message, the oldest first.
func attemptsOf(ctx context.Context, db delivery.DB, id uuid.UUID) ([]Attempt, error) {
	rows, _ := db.Query(ctx, sqlAttempts, id) // CollectRows returns its error
	all, err := pgx.CollectRows(rows, pgx.RowToStructByPos[Attempt])
	if err != nil {
		return nil, fmt.Errorf("attempts of %s: %w", id, err)
	}
	for i, a := range all {
		all[i].Provider = failover.Label(a.Provider)
		all[i].Stage = string(stageOf(a.Reply))
		all[i].Reply = logging.Mask(a.Reply)
	}
	return all, nil
}

// Step is one line of a timeline.
type Step struct {
	At          time.Time
	Text, Reply string
}

// Steps returns the attempts and how they ended, the oldest first.
//
// The attempts that count are numbered, so a missing number is one that was not recorded. Example: the row has
// 3 attempts and only number 3 is kept, so an earlier release made the first two.
func (m Facts) Steps() []Step {
	r := m.Row
	var steps []Step
	var previous Attempt
	if r.FirstClaimedAt != nil {
		steps = append(steps, Step{At: *r.FirstClaimedAt, Text: "Sending began."})
	}
	told := 0 // the attempts that count, as far as the steps cover them
	for _, a := range m.Attempts {
		if omitted := a.Position - previous.Position - 1; omitted > 0 {
			steps = append(steps, Step{At: previous.EndedAt, Text: "Not kept: " + plural.Count(omitted, "more failed attempt") + "."})
			previous = Attempt{}
		} else if a.Number-1 > told {
			steps = append(steps, notRecorded(a.EndedAt, a.Number-1-told))
		}
		steps = append(steps, Step{a.EndedAt, follow(previous, a.Provider, a.EndedAt, a.describe()), a.Reply})
		told = max(told, a.Number-1)
		if a.Counted {
			told = a.Number
		}
		previous = a
	}
	ended := r.Attempts
	if r.Status == delivery.Sent || r.Status == delivery.Sending {
		ended--
	}
	last, ok := m.lastStep(previous)
	if ended > told {
		steps = append(steps, notRecorded(last.At, ended-told))
	}
	if ok {
		steps = append(steps, last)
	}
	return steps
}

func notRecorded(before time.Time, n int) Step {
	return Step{At: before, Text: "Not recorded: " + plural.Count(n, "attempt") + " before this time, made by an earlier release."}
}

// follow puts before a sentence how it follows the previous attempt.
func follow(previous Attempt, provider string, at time.Time, sentence string) string {
	wait := at.Sub(previous.EndedAt).Round(time.Second)
	switch {
	case previous.Position == 0:
		return sentence
	case previous.Provider != provider && !previous.Counted && wait < time.Second:
		return "So it went to the other provider at once. " + sentence
	case wait < time.Second:
		return sentence
	}
	return Span(wait) + " later, " + strings.ToLower(sentence[:1]) + sentence[1:]
}

var stages = map[provider.Stage]string{
	provider.StageConnect: "while connecting", provider.StageEHLO: "at the greeting", provider.StageSTARTTLS: "while starting encryption",
	provider.StageAuth: "at the login", provider.StageMail: "at the step that names the sender", provider.StageRcpt: "at the step that names the recipient",
	provider.StageData: "before the content", provider.StageBody: "during the content", provider.StageDot: "at the last step",
	provider.StageResponse: "in its response", provider.StageRender: "before any connection",
}

func (a Attempt) describe() string {
	server := "the " + a.Provider + " provider"
	where := strings.TrimRight(" "+stages[provider.Stage(a.Stage)], " ")
	name := fmt.Sprint("Attempt ", a.Number)
	switch {
	case a.Outcome == interrupted:
		return name + " was found interrupted: its process was killed or hung while sending to " + server + ". It may have arrived."
	case a.Outcome == unconfirmed && strings.HasSuffix(a.Reply, "EOF"):
		return name + " handed it to " + server + ", but the connection closed before the reply. It may have arrived."
	case a.Outcome == unconfirmed:
		return name + " handed it to " + server + ", but no reply confirmed it. It may have arrived."
	case a.Outcome == rejected && (a.Stage == "" || provider.Stage(a.Stage) == provider.StageRender):
		return name + " failed for good."
	case a.Outcome == rejected:
		return name + " was rejected for good by " + server + where + "."
	case a.Stage == "" && a.Counted: // the error is the service's own, or was erased
		return name + " failed."
	case a.Stage == "":
		return "It was not sent this time. That does not count as an attempt of its own."
	case a.Counted:
		return name + " failed: " + server + " did not accept it" + commaBefore(where) + "."
	}
	return "The " + a.Provider + " provider did not accept it" + commaBefore(where) + ". That does not count as an attempt of its own."
}

func commaBefore(text string) string {
	if text == "" {
		return ""
	}
	return "," + text
}

// isSettledLater reports that the last attempt of a sent message had no reply, so something else showed its success.
func (m Facts) isSettledLater() bool {
	if len(m.Attempts) == 0 {
		return false
	}
	last := m.Attempts[len(m.Attempts)-1]
	return last.Counted && last.Number == m.Row.Attempts
}

// lastStep returns the present state, unless the last attempt says it all. Its time is set in any case.
func (m Facts) lastStep(previous Attempt) (step Step, ok bool) {
	r := m.Row
	step.At = r.ChangedAt
	isRecorded := previous.Position > 0 && previous.Token == r.Token
	if !isRecorded {
		step.Reply = m.LastError()
	}
	switch {
	case r.SentAt != nil && m.isSettledLater():
		return Step{At: *r.SentAt, Text: "It was found to be accepted after all."}, true
	case r.SentAt != nil:
		return m.accepted(previous), true
	case r.Status == delivery.Sending:
		return Step{At: r.ChangedAt, Text: fmt.Sprintf("Attempt %d is running.", r.Attempts)}, true
	case r.Status == delivery.Cancelled:
		return Step{At: r.ChangedAt, Text: "It was cancelled."}, true
	case isPostponed(r):
		step.Text, step.Reply = "It was postponed.", m.LastError()
	case r.Status == delivery.Failed && !isRecorded:
		step.Text = "An attempt failed."
	case r.Status == delivery.Dead:
		step.Text = "It was given up."
	case r.Status == delivery.Unknown:
		step.Text = "Its outcome is unknown, so it is not sent again for now."
	case r.Status == delivery.Expired:
		step.Text = "It expired."
	}
	return step, step.Text != ""
}

func (m Facts) accepted(previous Attempt) Step {
	r := m.Row
	provider := failover.Label(r.Provider)
	step := Step{At: *r.SentAt}
	step.Text = follow(previous, provider, step.At, fmt.Sprintf("Attempt %d was accepted by the %s provider.", r.Attempts, provider))
	followsPrimary := previous.Provider == failover.Label(failover.Primary) && !previous.Counted
	if r.Provider == failover.Backup && !followsPrimary {
		step.Text += " The primary was not asked: it had been failing, gave no connection or was busy, or an operator chose the backup."
	}
	if len(m.Attempts) == 0 && m.LastError() != "" {
		step.Text += " Before that:"
		step.Reply = m.LastError()
	}
	return step
}

// Advice is a command that helps in a message's state.
type Advice struct {
	Key     string `json:"dedupe_key,omitempty"`
	Text    string `json:"text"`
	Command string `json:"command"` // for a POSIX shell
}
