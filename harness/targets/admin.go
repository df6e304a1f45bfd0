package targets

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"mailproof/harness/overdue"
)

// Admin is the operator who decides about dead emails, through the admin API of notifyd.
type Admin struct{ services *Services }

// adminTimeout limits a request to the admin API. A replay answers only after it has queued all its emails.
const adminTimeout = 2 * time.Minute

// DeadCount is how many dead emails the mail service lists, at most 1000.
func (a *Admin) DeadCount(ctx context.Context) (int, error) {
	var list []struct{}
	err := a.call(ctx, http.MethodGet, "/admin/dlq?limit=1000", nil, &list)
	return len(list), err
}

// ReplayReport is what a replay did, by emails and by dead letters.
type ReplayReport struct {
	Matched     int `json:"matched"`
	Replayed    int `json:"replayed"`
	Refused     int `json:"refused"`
	DeadLetters struct {
		Removed int `json:"removed"`
	} `json:"dead_letters"`
}

// ReplayDead gives every dead email more attempts, at so many emails per second (0:
// as fast as it goes).
func (a *Admin) ReplayDead(ctx context.Context, attempts int, rate float64) (ReplayReport, error) {
	var r ReplayReport
	err := a.call(ctx, http.MethodPost, "/admin/dlq/replay", map[string]any{
		"all": true, "attempts": attempts, "rate": rate, "actor": "mailproof", "why": "the server works again",
	}, &r)
	return r, err
}

// ReplayOne asks a process to give one dead email more attempts.
func (a *Admin) ReplayOne(ctx context.Context, process, key string, attempts int) (ReplayReport, error) {
	var r ReplayReport
	err := a.callProcess(ctx, process, http.MethodPost, "/admin/dlq/replay", map[string]any{
		"key": key, "attempts": attempts, "actor": "mailproof", "why": "the server works again",
	}, &r)
	return r, err
}

// DiscardOne asks a process to discard one dead email.
func (a *Admin) DiscardOne(ctx context.Context, process, key string) error {
	var r struct{}
	return a.callProcess(ctx, process, http.MethodPost, "/admin/dlq/discard", map[string]any{
		"key": key, "actor": "mailproof", "why": "nobody wants it",
	}, &r)
}

func (a *Admin) call(ctx context.Context, method, path string, body, into any) error {
	return a.callProcess(ctx, "notifyd-1", method, path, body, into)
}

func (a *Admin) callProcess(ctx context.Context, process, method, path string, body, into any) error {
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	wait := overdue.Begin(overdue.Response)
	// Without the customers' client, whose requests end sooner.
	if err := CallJSON(ctx, streaming(), method, "http://"+a.services.Addr(process)+path, nil, body, into); err != nil {
		return wait.Ended(ctx, fmt.Errorf("no result from %s: %w", process, err))
	}
	return nil
}
