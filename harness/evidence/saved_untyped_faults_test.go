package evidence

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAFaultOfAnEarlierReleaseGetsItsHarm(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, target string
		harm         Harm
		processes    []string
	}{
		{"postgres-killed", "postgres", Breaking(Killed, Postgres), nil},
		{"postgres-stalled", "connections to Postgres", Breaking(Mixed, Postgres), nil},
		{"answer-lost-claim", "answers of Postgres", Breaking(AnswerLost, Postgres), nil},
		{"provider-throttles", "mail API", Breaking(Mixed, MailServer), nil},
		{"flood", "campaign", Breaking(Mixed), nil},
		{"crash claim kill", "notifyd", Breaking(Mixed).Excusing(OwnExit), []string{"notifyd-1"}},
		{"started-before-parts", "Postgres, RabbitMQ, Kafka, and the start of notifyd-1", Breaking(Mixed, Postgres, RabbitMQ, Kafka), []string{"notifyd-1"}},
	} {
		h := &History{
			Faults:    []Fault{{Name: c.name, Target: c.target}},
			Processes: []Process{{Name: "notifyd-1"}, {Name: "bookingd-1"}, {Name: "notifyd-1"}},
		}
		h.arrange()
		require.Equal(t, c.harm, h.Faults[0].Harm, c.name)
		require.Equal(t, c.processes, h.Faults[0].Processes, c.name)
	}
}
