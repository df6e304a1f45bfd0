// Package accounts connects the email accounts of one process: their budgets, their senders and the router between
// the primary and the backup. notifyd, monolithd and the simulation share it.
package accounts

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"mailproof/system/delivery/alerts"
	"mailproof/system/dispatch/budget"
	"mailproof/system/dispatch/failover"
	"mailproof/system/dispatch/standby"
	"mailproof/system/dispatch/worker"
	"mailproof/system/platform/metrics"
	"mailproof/system/platform/retry"
)

// Pause is the pause of a lane whose provider rejects the login or the sender.
var Pause = retry.Backoff{First: time.Second, Max: time.Minute}

// Accounts are the further accounts of a process, beside its primary one.
type Accounts struct {
	Router  *failover.Router // nil: there is no backup
	Standby *standby.Watch   // each lane must be added to it

	process  Process
	logins   map[string]failover.Login
	budgets  map[string]*budget.Budget
	accounts map[string]*worker.Account
}

// Process is what the accounts need of notifyd or monolithd.
type Process struct {
	Name, From               string // in the EHLO and MAIL of a probe
	SendDeadline, DotTimeout time.Duration
	BackupAfter              time.Duration
	Budget                   *budget.Budget // of the primary
	Budgets                  budget.Store
	Choice                   func(context.Context) (string, error) // see [failover.Store.Choice]
	Alerts                   *alerts.Raiser
	Metrics                  *metrics.Set
	Log                      *slog.Logger
}

// New leaves out the logins that are not configured.
func New(p Process, logins ...failover.Login) *Accounts {
	a := &Accounts{
		process: p, logins: map[string]failover.Login{}, budgets: map[string]*budget.Budget{}, accounts: map[string]*worker.Account{},
	}
	a.Standby = standby.New(standby.Config{Instance: p.Name, Store: p.Budgets, Raise: p.Alerts.Raise, Log: p.Log})
	for _, l := range logins {
		a.logins[l.Name] = l
		if l.Addr != "" && l.Name != failover.Primary {
			b := budget.New(budget.Config{Limits: l.Limits, Name: l.Name, Account: l.User + "@" + l.Addr, Store: p.Budgets, Log: p.Log})
			a.budgets[l.Name] = b
			a.accounts[l.Name] = worker.NewAccount(b)
		}
	}
	if a.Has(failover.Backup) {
		a.Router = failover.New(failover.Config{
			Probe: a.probe, Choice: p.Choice, Incident: p.Budget.Incident, Raise: p.Alerts.Raise, Gauges: p.Metrics, Log: p.Log,
			BackupAfter: p.BackupAfter,
		})
	}
	return a
}

// Has reports whether a further account is configured.
func (a *Accounts) Has(name string) bool { return a.accounts[name] != nil }

// Add appends an account to a lane's providers, with one connection for each name, if it is configured.
func (a *Accounts) Add(providers []worker.Provider, name string, connections []string) ([]worker.Provider, error) {
	if !a.Has(name) {
		return providers, nil
	}
	sender, err := a.logins[name].Sender(connections, a.process.SendDeadline, a.process.DotTimeout)
	if err != nil {
		return nil, err
	}
	return append(providers, worker.Provider{Name: name, Sender: sender, Account: a.accounts[name]}), nil
}

// Run runs the router, the budgets and the watch for lanes that are cut off, until ctx ends.
func (a *Accounts) Run(ctx context.Context) {
	var running sync.WaitGroup
	for _, b := range a.budgets {
		running.Go(func() { b.Run(ctx, a.process.Alerts, a.process.Metrics) })
	}
	running.Go(func() { a.Standby.Run(ctx) })
	a.Router.Run(ctx)
	running.Wait()
}

func (a *Accounts) probe(ctx context.Context) error {
	sender, err := a.logins[failover.Backup].Sender([]string{a.process.Name + ".probe"}, a.process.SendDeadline, 0)
	if err != nil {
		return err
	}
	return sender.Probe(ctx, a.process.From)
}
