package bridge

import (
	"encoding/json"
	"time"

	"github.com/google/uuid"

	"mailproof/system/amqp"
	"mailproof/system/contract"
	"mailproof/system/internal/ticketchunk"
)

// Each batch has a fixed cost in Kafka, Postgres and RabbitMQ. So a batch with chunks lasts lingerEach for
// each ticket, up to maxLinger, and the next one grows meanwhile. Below 500 tickets a second it shrinks instead.
const lingerEach, maxLinger = 2 * time.Millisecond, 50 * time.Millisecond

// wakeUps returns the messages of the batch. Tickets share chunks, if there are enough of them.
func (b *Bridge) wakeUps() (messages []amqp.Message, linger time.Duration) {
	var tickets []uuid.UUID
	ticketKey := contract.RoutingKey(contract.TicketConfirmation)
	for id, m := range b.messages {
		if b.cfg.TicketChunks && m.RoutingKey == ticketKey {
			tickets = append(tickets, id)
		} else {
			messages = append(messages, m)
		}
	}
	for len(tickets) >= ticketchunk.Min {
		n := min(len(tickets), ticketchunk.Max)
		body, _ := json.Marshal(contract.Chunk{NotificationIDs: uuid.UUIDs(tickets[:n]).Strings()}) // strings always encode
		messages = append(messages, amqp.Message{Exchange: contract.Exchange, RoutingKey: ticketchunk.RoutingKey, ID: uuid.NewString(), Body: body})
		tickets, linger = tickets[n:], linger+time.Duration(n)*lingerEach
	}
	for _, id := range tickets {
		messages = append(messages, b.messages[id])
	}
	return messages, min(linger, maxLinger)
}
