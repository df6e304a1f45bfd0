package metrics

import "github.com/prometheus/client_golang/prometheus"

// budget is what this process knows of the provider's limits.
type budget struct {
	waits                    *prometheus.CounterVec
	rate, connections, daily *prometheus.GaugeVec
	inUse, backupHealthy     *prometheus.GaugeVec
}

func (s *Set) newBudget() budget {
	return budget{
		waits:         s.counter("budget_wait_seconds_total", "time that workers waited for a place within the provider's limits", "lane"),
		rate:          s.gauge("provider_rate", "requests per second that all processes together may make now; 0: no limit is known"),
		connections:   s.gauge("provider_connections", "requests that all processes together may have in progress; 0: no limit is known"),
		daily:         s.gauge("provider_daily_used", "emails of all processes in the last 24 hours; 0 unless a daily quota is set"),
		inUse:         s.gauge("provider_in_use", "1 for the provider that this process prefers now, primary or backup; missing without a backup", "provider"),
		backupHealthy: s.gauge("backup_healthy", "0 if the backup provider fails its probe or its emails, else 1; missing without a backup"),
	}
}

// Budget sets the provider's limits as they are known now.
func (s *Set) Budget(rate float64, connections, dailyUsed int) {
	s.budget.rate.WithLabelValues().Set(rate)
	s.budget.connections.WithLabelValues().Set(float64(connections))
	s.budget.daily.WithLabelValues().Set(float64(dailyUsed))
}

// ProviderInUse sets whether this process sends through a provider.
func (s *Set) ProviderInUse(provider string, inUse bool) {
	v := 0.0
	if inUse {
		v = 1
	}
	s.budget.inUse.WithLabelValues(provider).Set(v)
}

// BackupHealthy sets whether the backup provider could take over.
func (s *Set) BackupHealthy(healthy bool) {
	v := 0.0
	if healthy {
		v = 1
	}
	s.budget.backupHealthy.WithLabelValues().Set(v)
}

// BudgetWait adds the seconds that a worker waited for a place within the provider's limits.
func (s *Set) BudgetWait(lane string, seconds float64) {
	s.budget.waits.WithLabelValues(lane).Add(seconds)
}
