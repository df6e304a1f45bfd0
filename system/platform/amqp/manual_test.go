package amqp_test

import (
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
	"uuid"

	amqp091 "github.com/rabbitmq/amqp091-go"
	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/rowmodel"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/notifyd/config"
	"mailproof/system/platform/amqp"
)

// bindings is an [amqp.Declarer] that notes the exchange, key and queue of each binding.
type bindings [][]string

func (*bindings) ExchangeDeclare(string, string, bool, bool, bool, bool, amqp091.Table) error {
	return nil
}

func (*bindings) QueueDeclare(string, bool, bool, bool, bool, amqp091.Table) (amqp091.Queue, error) {
	return amqp091.Queue{}, nil
}

func (b *bindings) QueueBind(queue, key, exchange string, _ bool, _ amqp091.Table) error {
	*b = append(*b, []string{exchange, key, queue})
	return nil
}

func TestHowItWorksShowsWhatTheCodeDeclares(t *testing.T) {
	t.Parallel()
	file, err := os.ReadFile("../../../docs/how-it-works.md")
	require.NoError(t, err)
	page := string(file)
	blocks := regexp.MustCompile("(?s)```\\w+\n(.*?)```").FindAllStringSubmatch(page, -1)
	require.Len(t, blocks, 3)
	flow, states, message := blocks[0][1], blocks[1][1], blocks[2][1]

	var topology amqp.Topology
	setting, _ := reflect.TypeFor[config.Config]().FieldByName("RetryDelays")
	for text := range strings.SplitSeq(setting.Tag.Get("notifyd.envDefault"), ",") {
		delay, err := time.ParseDuration(text)
		require.NoError(t, err)
		topology.TicketDelays = append(topology.TicketDelays, delay)
	}
	var declared bindings
	require.NoError(t, topology.Declare(t.Context(), &declared))
	names := []string{contract.RoutingKey(contract.TicketConfirmation)}
	for _, binding := range declared {
		names = append(names, binding...)
		require.Contains(t, page, binding[2])
	}
	require.Subset(t, names, regexp.MustCompile(`\b(q\.)?notify(\.[\w*]+)+`).FindAllString(page, -1))

	exchanges := map[string]string{}
	for _, node := range regexp.MustCompile(`(\w+)\{\{"(.+)"\}\}`).FindAllStringSubmatch(flow, -1) {
		exchanges[node[1]] = node[2]
	}
	arrows := regexp.MustCompile(`(\w+) -->\|"(.+)"\| \w+\["(q\.[\w.]+)"\]`).FindAllStringSubmatch(flow, -1)
	require.NotEmpty(t, arrows)
	for _, arrow := range arrows {
		require.Contains(t, declared, []string{exchanges[arrow[1]], arrow[2], arrow[3]})
	}

	shown := regexp.MustCompile(`[A-Z]{4,}`).FindAllString(states, -1)
	stored := maps.Clone(rowmodel.Names)
	delete(stored, rowmodel.Absent)
	slices.Sort(shown)
	require.Equal(t, slices.Sorted(maps.Values(stored)), slices.Compact(shown))

	require.JSONEq(t, message, string(wakeup.Message(delivery.Row{
		ID: uuid.MustParse("01a22d8d-5485-7c55-977a-ba7d393cc375"), DedupeKey: contract.TicketKey("b1", 1), BookingID: "b1",
		Type: contract.TicketConfirmation, Channel: contract.Email, Recipient: "anna@example.test", Payload: []byte(`{"event": "Final", "seats": ["A1"]}`),
	}).Body))
}
