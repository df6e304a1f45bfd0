package failover

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/internal/budget"
	"mailproof/system/mail"
	"mailproof/system/notify/alerts"
	"mailproof/system/notify/metrics"
	"mailproof/system/notify/worker"
)

// Accounts are the further accounts of a process, beside its primary one.
type Accounts struct {
	Router *Router // nil: there is no backup

	process  Process
	logins   map[string]Login
	budgets  map[string]*budget.Budget
	accounts map[string]*worker.Account
}

// Process is what the accounts need of notifyd or monolithd.
type Process struct {
	Name, From               string // in the EHLO and MAIL of a probe
	SendDeadline, DotTimeout time.Duration
	Budget                   *budget.Budget // of the primary
	DB                       *pgxpool.Pool
	Alerts                   *alerts.Raiser
	Metrics                  *metrics.Set
	Log                      *slog.Logger
}

// NewAccounts leaves out the logins that are not configured.
func NewAccounts(p Process, logins ...Login) *Accounts {
	a := &Accounts{process: p, logins: map[string]Login{}, budgets: map[string]*budget.Budget{}, accounts: map[string]*worker.Account{}}
	for _, l := range logins {
		if a.logins[l.Name] = l; l.Addr != "" && l.Name != Primary {
			b := budget.New(budget.Config{Limits: l.Limits, Name: l.Name, Account: l.User + "@" + l.Addr, Store: budget.Postgres{Pool: p.DB}, Log: p.Log})
			a.budgets[l.Name], a.accounts[l.Name] = b, worker.NewAccount(b)
		}
	}
	if a.Has(Backup) {
		a.Router = New(Config{
			Probe: a.probe, Sync: Store{DB: p.DB}.Sync, Incident: p.Budget.Incident, Raise: p.Alerts.Raise, Gauge: p.Metrics.ProviderInUse, Log: p.Log,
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
	a.budgets[name].OnConnectionLimit(sender)
	return append(providers, worker.Provider{Name: name, Sender: sender, Account: a.accounts[name]}), nil
}

// Run runs the router and the budgets until ctx ends.
func (a *Accounts) Run(ctx context.Context) {
	var running sync.WaitGroup
	for _, b := range a.budgets {
		running.Go(func() { b.Run(ctx, a.process.Alerts, a.process.Metrics) })
	}
	a.Router.Run(ctx)
	running.Wait()
}

// probe succeeds if the provider only throttles.
func (a *Accounts) probe(ctx context.Context, provider string) error {
	sender, err := a.logins[provider].Sender([]string{a.process.Name + ".probe"}, a.process.SendDeadline, 0)
	if err == nil {
		err = sender.Probe(ctx, a.process.From)
	}
	if f, _ := mail.FailureOf(err); f.About == mail.AboutRate {
		return nil
	}
	return err
}
