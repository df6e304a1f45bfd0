package faults

import (
	"slices"

	"mailproof/apptest/wire"
)

// notePublisher remembers the process that hands a message to a broker. It looks at the request,
// because the message may reach the mail server before the broker has confirmed it.
func (w *stepWatch) notePublisher(s wire.Step) {
	// What is not confirmed and names no customer may be a heartbeat.
	if !slices.Contains([]string{"RabbitMQ publish", "RabbitMQ commit", "Kafka Produce"}, s.Name) || s.NoReply && !anyCustomer.Match(s.Data) {
		return
	}
	publisher := call{process: w.Equal.nameOf(w.owner(s.Conn)), service: string(s.Protocol)}
	w.locked(func() {
		if !slices.Contains(w.publishers, publisher) {
			w.publishers = append(w.publishers, publisher)
		}
	})
}

// queuesOf is [Case.Queues] of a service. The caller holds the mutex.
func (w *stepWatch) queuesOf(service string) (n int) {
	for _, publisher := range w.publishers {
		if publisher.service == service {
			n++
		}
	}
	return n
}
