package verify

import "mailproof/harness/evidence"

// releasedWithoutOffsets is the excuse of a run without [evidence.ParamAwaitsKafka], whose system released scheduled
// messages while Kafka was away. It reports a fault after which Kafka may have answered no request in [from, to].
func (e *Evidence) releasedWithoutOffsets(from, to int64) bool {
	return !e.awaitsKafka() && e.installed(func(f *evidence.Fault) bool {
		return silencesKafka(f.Harm) && overlaps(from-int64(serverRecovery[serverTopic]), to)(f)
	}) != nil
}
