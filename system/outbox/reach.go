package outbox

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"mailproof/system/platform/failpoint"
	"mailproof/system/platform/handover"
	"mailproof/system/platform/retry"
)

// probeTimeout includes the connection and its login.
const probeTimeout = 10 * time.Second

// errKafkaUnavailable ends a term, because another relay may reach Kafka.
var errKafkaUnavailable = errors.New("this relay cannot publish to Kafka")

// reach is what a relay knows of its way to Kafka.
type reach struct {
	// answers is the result of the last probe, and answersAgain gets a signal when it becomes true.
	answers      atomic.Bool
	answersAgain chan struct{}
	// outage is the last error once all probes have failed for [handover.After], and nil otherwise.
	outage atomic.Pointer[error]
}

// watchKafka keeps r.reach up to date until ctx ends. It runs beside the session, which a slow probe would let expire.
func (r *Relay) watchKafka(ctx context.Context, client *kgo.Client) {
	kafka := handover.Watch{After: r.resignAfter, Probe: func(ctx context.Context) error { return r.probeKafka(ctx, client) }}
	waiting := retry.Retrier{Backoff: retry.Default(), Log: r.cfg.Log}
	for kafka.AwaitWorking(ctx, waiting, "connect the outbox relay to Kafka") == nil {
		err := kafka.AwaitOutage(ctx)
		if ctx.Err() != nil {
			return
		}
		r.reach.outage.Store(&err)
	}
}

// probeKafka asks the brokers in turn. [kgo.Client.Ping] always begins with the same one, which may be silent.
func (r *Relay) probeKafka(ctx context.Context, client *kgo.Client) error {
	ctx, cancel := context.WithTimeout(ctx, failpoint.Value("relay.probe-timeout", probeTimeout))
	defer cancel()
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{} // nil would ask for all
	if _, err := request.RequestWith(ctx, client); err != nil {
		r.reach.answers.Store(false)
		return err
	}
	r.reach.outage.Store(nil)
	if answered := r.reach.answers.Swap(true); !answered {
		select {
		case r.reach.answersAgain <- struct{}{}:
		default:
		}
	}
	return nil
}
