package backlog

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// relayNeeds is the longest backoff of a relay with the default timers, and one request.
const relayNeeds = 70 * time.Second

// refuse lets the broker fail one kind of request until the returned function is called.
func (s *shop) refuse(key kmsg.Key) (repair func()) {
	var repaired atomic.Bool
	s.broker.ControlKey(int16(key), func(kmsg.Request) (kmsg.Response, error, bool) {
		if repaired.Load() {
			return nil, nil, false
		}
		s.broker.KeepControl()
		return nil, errors.New("refused"), true
	})
	return func() { repaired.Store(true) }
}

func (s *shop) cutOff() (repair func()) {
	s.down.Store(true)
	return func() { s.down.Store(false) }
}

// requireWaitForTheRelay begins when Kafka is back. The relay publishes a cancellation at its last moment.
func (s *shop) requireWaitForTheRelay() {
	s.t.Helper()
	require.Empty(s.t, s.releasedAfter(relayNeeds-time.Millisecond), "the relay has not had its time")
	s.produce(s.client, 1)
	require.Empty(s.t, s.releasedAfter(time.Minute), "the cancellation is unread")
	s.commit(1, 1)
	require.Len(s.t, s.releasedAfter(soon), 1)
}

var kindsOfOutage = map[string]func(*shop) (repair func()){
	"no broker answers":                (*shop).cutOff,
	"a broker answers without offsets": func(s *shop) func() { return s.refuse(kmsg.ListOffsets) },
}

func TestAnEmailWaitsForTheEndOfAnOutageAndThenForTheRelay(t *testing.T) {
	for name, begin := range kindsOfOutage {
		for _, lasts := range []time.Duration{6 * time.Second, 12 * time.Second, 10 * time.Minute} {
			t.Run(name+"/"+lasts.String(), func(t *testing.T) {
				inShop(t, func(s *shop) {
					time.Sleep(time.Minute + busyInterval)
					repair := begin(s)
					s.fallDue()
					require.Empty(s.t, s.releasedAfter(lasts))
					repair()
					s.requireWaitForTheRelay()
				})
			})
		}
	}
}

func TestAnOutageCountsAlthoughNothingWasDueAndPostgresWasDown(t *testing.T) {
	for name, begin := range kindsOfOutage {
		t.Run(name, func(t *testing.T) {
			inShop(t, func(s *shop) {
				s.postgresIsDown.Store(true)
				time.Sleep(time.Minute)
				repair := begin(s)
				time.Sleep(10 * time.Second)
				repair()
				s.postgresIsDown.Store(false)
				s.fallDue()
				s.requireWaitForTheRelay()
			})
		})
	}
}

func TestTheWaitForTheRelayEndsOnTime(t *testing.T) {
	inShop(t, func(s *shop) {
		repair := s.cutOff()
		s.fallDue()
		time.Sleep(time.Minute)
		repair()
		require.Len(s.t, s.releasedAfter(relayNeeds+2*soon), 1)
	})
}

func TestALostConnectionIsNoOutage(t *testing.T) {
	inShop(t, func(s *shop) {
		time.Sleep(time.Minute)
		repair := s.cutOff()
		time.Sleep(2 * time.Second)
		repair()
		s.fallDue()
		require.Len(s.t, s.releasedAfter(2*soon), 1)
	})
}

func TestWithoutTheCommitsEmailsWaitButNotForTheRelay(t *testing.T) {
	inShop(t, func(s *shop) {
		repair := s.refuse(kmsg.OffsetFetch)
		s.fallDue()
		require.Empty(s.t, s.releasedAfter(5*time.Minute))
		repair()
		require.Len(s.t, s.releasedAfter(2*soon), 1)
	})
}

func TestAnOutageHoldsTheReleasedEmailsThatAreNotQueuedYet(t *testing.T) {
	inShop(t, func(s *shop) {
		s.queueIsSlow.Store(true)
		s.fallDue()
		time.Sleep(soon)
		require.NotZero(s.t, s.gate.DueBy())
		repair := s.cutOff()
		time.Sleep(outageAfter)
		require.Zero(s.t, s.gate.DueBy())
		time.Sleep(time.Minute)
		repair()
		s.queueIsSlow.Store(false)
		s.requireWaitForTheRelay()
	})
}

func TestAnInstanceThatIsCutOffReleasesNothingAndHoldsNoOtherUp(t *testing.T) {
	inShop(t, func(s *shop) {
		time.Sleep(soon)
		s.start(true)
		s.produce(s.client, 0)
		s.fallDue()
		require.Empty(s.t, s.releasedAfter(30*time.Second))
		s.commit(0, 1)
		require.Len(s.t, s.releasedAfter(soon), 1)
	})
}

func TestAnInstanceThatStartsDuringAnOutageWaitsForTheRelay(t *testing.T) {
	inShop(t, func(s *shop) {
		s.stop()
		started := s.start(true)
		s.fallDue()
		time.Sleep(10 * time.Second)
		started.down.Store(false)
		s.requireWaitForTheRelay()
	})
}

func TestAnInstanceThatStartsAfterAnOutageWaitsForTheRelay(t *testing.T) {
	inShop(t, func(s *shop) {
		s.cutOff()
		time.Sleep(10 * time.Second)
		s.stop()
		s.fallDue()
		time.Sleep(time.Hour)
		second := s.start(false)
		s.requireWaitForTheRelay()

		second.stop()
		s.start(false)
		s.fallDue()
		require.Len(s.t, s.releasedAfter(soon), 2, "the second instance has seen the outage out")
	})
}
