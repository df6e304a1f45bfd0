package runner

import (
	"context"
	"fmt"
	"strings"

	"golang.org/x/sync/errgroup"

	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
)

const (
	// FaultBacklog names the fault that asks for urgent emails behind a backlog.
	FaultBacklog = "urgent-behind-backlog"
	// backlogEmails are asked for by so many callers at once. Half of the urgent ones come by Kafka.
	backlogEmails, backlogCallers = 70, 10
	urgentEmails                  = 6
)

// urgentBehindBacklog is [faults.Site.UrgentBehindBacklog].
func (env *Env) urgentBehindBacklog(ctx context.Context, id, domain string) {
	services := NewClients(env.Target, evidence.Now, env.Record)
	ask := func(count int, name, domain string, urgent bool) {
		var calls errgroup.Group
		calls.SetLimit(backlogCallers)
		for i := range count {
			key := fmt.Sprintf("%s.%s-%d", id, name, i+1)
			calls.Go(func() error {
				services.Notify(ctx, Notification{Key: key, To: key + "@" + domain, Urgent: urgent, Kafka: urgent && i%2 == 1}, "", 0)
				return nil
			})
		}
		_ = calls.Wait() // the history has what failed
	}
	ask(backlogEmails, "waiting", domain, false)
	ask(urgentEmails, "urgent", "customers.test", true)
	ctx, cancel := context.WithTimeout(ctx, whenBound)
	defer cancel()
	for sleep.For(ctx, PollEvery) {
		seen := map[string]bool{}
		for _, a := range env.Mail.Ledger() {
			if strings.HasPrefix(a.Recipient, id+".urgent-") {
				seen[a.Recipient] = true
			}
		}
		if len(seen) == urgentEmails {
			return
		}
	}
}
