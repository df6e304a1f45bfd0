package scenarios

import (
	"mailproof/harness/faults"
	"mailproof/harness/runner"
)

// reconcileWebhook is lost-reply under at-most-once over an HTTP API. Each email whose reply was lost
// becomes UNKNOWN. The provider's webhooks (half of them are lost) or its list of emails resolve it.
// Some emails bounce, and the booking service must report that.
func reconcileWebhook() runner.Scenario {
	s := reconcileLog()
	s.Name = "reconcile-webhook"
	s.Title = "the 200 is lost; webhooks (many are lost too) and the provider's list resolve the outcome"
	s.Proves = []string{"OB-07", "A2-14"}
	s.Variants = []runner.Variant{runner.AtMostOnceHTTP()}
	return changed(s, func(s *runner.Schedule) {
		s.Reconcile = runner.ByList
		s.Faults = append(s.Faults, runner.Scheduled{Name: faults.LoseWebhooksName})
	})
}
