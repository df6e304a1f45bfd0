package targets

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Nobody would close that client.
func TestALateCustomerOpensNoProducerAfterTheRun(t *testing.T) {
	t.Parallel()
	var producer sharedProducer
	producer.close()
	_, err := producer.get([]string{"127.0.0.1:1"})
	require.ErrorIs(t, err, kgo.ErrClientClosed)
}
