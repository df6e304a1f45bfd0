package verify

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
)

func TestALateEmailNamesItsSlowestHop(t *testing.T) {
	t.Parallel()
	const second = int64(time.Second)
	// Each email is due at 0 and arrives after 10 s.
	for name, c := range map[string]struct {
		relayed, stored, marked, claimed int64
		want                             string
	}{
		"a slow relay":              {7, 8, 8, 9, "70 % of their time in the outbox"},
		"a backlog of events":       {1, 7, 7, 9, "60 % of their time in Kafka and the bridge"},
		"the bridge marks late":     {1, 2, 8, 9, "70 % of their time in the queue"},
		"busy workers":              {1, 2, 2, 9, "70 % of their time in the queue"},
		"the relay only marks late": {9, 1, 1, 9, "80 % of their time in the queue"},
		"a slow mail server":        {1, 2, 2, 3, "70 % of their time at the provider"},
	} {
		columns := DefaultColumns()
		published := map[string]string{"event_id": "e1", "published_at": "now"}
		events := &eventPath{published: publishedEvents(columns, []evidence.Change{{Table: columns.Outbox, New: published, At: c.relayed * second}})}
		mails := &MailIndex{
			ByKey: map[string]*Mail{"late": {
				Outbox: []*evidence.OutboxLeft{{EventID: "e1"}}, Topic: []*evidence.TopicRecord{{EventID: "e1"}},
				Transitions: []Transition{
					{Change: &evidence.Change{At: c.stored * second}},
					{Change: &evidence.Change{At: c.marked * second, New: published}},
					{Change: &evidence.Change{At: c.claimed * second}, claim: true},
				},
			}},
		}
		waits := []wait{{"on time", time.Second, second}, {"late", 10 * time.Second, 10 * second}}
		require.Contains(t, slowestHop(mails, events, waits, ticketBound), c.want, name)
	}
}
