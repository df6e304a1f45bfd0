package verify

import "mailproof/harness/evidence"

// releasedWithoutOffsets is the excuse of a run without [evidence.ParamAwaitsKafka], whose system released scheduled
// messages while Kafka was away. It reports a fault after which Kafka may have answered no request in [from, to].
func releasedWithoutOffsets(config *systemConfig, faults faultLog, from, to int64) bool {
	return !config.awaitsKafka() && faults.installed(func(f *evidence.Fault) bool {
		return silencesKafka(f.Harm) && overlaps(from-int64(serverRecovery[serverTopic]), to)(f)
	}) != nil
}
