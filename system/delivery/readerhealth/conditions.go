package readerhealth

// Conditions for the statements of other packages. The table log_reader has at most one row. Its primary key is the
// column "one", which is always true, so "WHERE one" finds that row by its index.
const (
	// MaxSilence is how long a heartbeat counts. A reader may restart within this time.
	MaxSilence = `interval '1 minute'`

	// IsHealthy is true if a reader has lately found the emails that were recently sent.
	IsHealthy = `EXISTS (SELECT FROM log_reader WHERE one AND healthy_at > statement_timestamp() - ` + MaxSilence + `)`

	// IsRunning is also true of a reader that is starting or behind, whose emails need their wait most.
	IsRunning = `EXISTS (SELECT FROM log_reader WHERE one AND retired_at IS NULL AND heartbeat_at > statement_timestamp() - ` + MaxSilence + `)`

	// AlertWaits is true of row n of table notifications while its alert mail-unknown waits for the reader. The log has
	// no SMS, and no attempt at another provider. The wait leaves the services ten seconds to raise the alert within
	// two minutes.
	AlertWaits = `(n.channel = 'EMAIL' AND n.provider_token = 0
  AND n.changed_at > statement_timestamp() - interval '110 seconds' AND ` + IsHealthy + `)`
)
