package wakeup

import (
	"encoding/json"
	"slices"
	"uuid"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/platform/amqp"
)

// minChunk is the fewest rows of a chunk. A process holds only a few chunks, and smaller ones
// would leave most of its workers without an email.
const minChunk = 16

// Messages returns the wake-up messages of rows of one type. Many marketing emails share one
// message, because a message costs RabbitMQ more time than an email costs Postgres.
func Messages(rows []delivery.Row) []amqp.Message {
	var all []amqp.Message
	for part := range slices.Chunk(rows, contract.MaxChunk) {
		if part[0].Type == contract.Marketing && len(part) >= minChunk {
			all = append(all, chunk(part))
			continue
		}
		for _, r := range part {
			all = append(all, Message(r))
		}
	}
	return all
}

func chunk(rows []delivery.Row) amqp.Message {
	c := contract.Chunk{NotificationIDs: make([]string, len(rows))}
	for i, r := range rows {
		c.NotificationIDs[i] = r.ID.String()
	}
	body, _ := json.Marshal(c) // strings always encode
	return amqp.Message{Exchange: contract.Exchange, RoutingKey: contract.RoutingKeyChunk, ID: uuid.New().String(), Body: body}
}
