package faults

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"mailproof/harness/faults/proxy"
	"mailproof/internal/sleep"
)

// partitionAnswers lets partitions of Kafka store nothing, and answer with an error. The function fail says which ones.
func partitionAnswers(fail func(*proxy.Proxy, *kerr.Error) *proxy.FailedPartition, cause *kerr.Error) maker {
	return func(s Site, p Params) Outage {
		kafka := s.Proxies.Kafka
		return Outage{Target: "a partition of Kafka", Inject: func(ctx context.Context) (Witness, error) {
			failed := fail(kafka, cause)
			defer kafka.RepairPartition()
			if !sleep.For(ctx, p.Lasts) {
				return Witness{}, ctx.Err()
			}
			partition, n := failed.Failed()
			if n == 0 {
				return Witness{}, nil
			}
			return Witness{Text: fmt.Sprintf("Kafka responded %d times with %s, first for partition %d", n, cause.Message, partition), Count: n}, nil
		}}
	}
}
