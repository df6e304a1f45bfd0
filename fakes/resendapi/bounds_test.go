package resendapi

import (
	"net"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestLongListsCostNoMemory: a request that is refused because a list in it is too long may not cost many times its size.
func TestLongListsCostNoMemory(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-long runs it")
	}
	for name, tc := range map[string]struct{ path, before, element, after string }{
		"recipients":  {"/emails", `{"from":"a@x.test","subject":"s","text":"t","to":[`, `"b@x.test"`, `]}`},
		"tags":        {"/emails", `{"from":"a@x.test","to":"b@x.test","subject":"s","text":"t","tags":[`, `{}`, `]}`},
		"attachments": {"/emails", `{"from":"a@x.test","to":"b@x.test","subject":"s","text":"t","attachments":[`, `0`, `]}`},
		"emails":      {"/emails/batch", `[`, `0`, `]`},
	} {
		t.Run(name, func(t *testing.T) {
			c := start(t, Options{})
			body := tc.before + strings.Repeat(tc.element+",", 4<<20/(len(tc.element)+1)) + tc.element + tc.after
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			r := c.do("POST", tc.path, body)
			runtime.ReadMemStats(&after)
			require.Equal(t, 422, r.status, r.body)
			require.Less(t, (after.TotalAlloc-before.TotalAlloc)>>20, uint64(64), "MB allocated for a request of 4 MB")
			require.Len(t, c.srv.Ledger(), 1)
		})
	}
}

// TestDeadReceiverHoldsBoundedEvents: a receiver that accepts connections and never answers.
func TestDeadReceiverHoldsBoundedEvents(t *testing.T) {
	dead, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer dead.Close()
	c := start(t, Options{})
	c.subscribe("http://"+dead.Addr().String(), "email.sent", "email.delivered")
	batch := "[" + strings.Repeat(mailTo("ann@x.test")+",", 99) + mailTo("ann@x.test") + "]"
	for range 60 { // 12,000 events
		c.ok(c.do("POST", "/emails/batch", batch))
	}
	queue := c.srv.hooks.all[0].queue
	queue.mu.Lock()
	waiting := len(queue.waiting)
	queue.mu.Unlock()
	require.LessOrEqual(t, waiting, queueMax)
	require.True(t, slices.ContainsFunc(c.srv.Deliveries(), func(d Delivery) bool { return strings.Contains(d.Error, "already wait") }))
}

func TestKeysAreForgottenAfter24Hours(t *testing.T) {
	k := &keys{all: map[string]record{}}
	for i := range 100_000 {
		now, key := time.Duration(i)*time.Minute, strconv.Itoa(i)
		k.begin(key, [32]byte{}, now)
		k.settle(key, answer{}, now)
	}
	require.Less(t, len(k.all), 10_000)
}
