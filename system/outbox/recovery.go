package outbox

import "time"

// RecoveryTime is how long after an outage of Kafka a running relay with the default timers may still hold an event:
// the longest backoff of a row, and one request to Kafka. A relay that waits for a silent connection, gives up its lock
// and takes it again needs less.
const RecoveryTime = 70 * time.Second
