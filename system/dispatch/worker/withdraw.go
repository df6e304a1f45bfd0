package worker

import (
	"context"

	"mailproof/system/contract"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/dispatch/scheduler"
	"mailproof/system/dispatch/standby"
	"mailproof/system/platform/amqp"
)

// Standby adds the lane to the watch that withdraws a lane while only other processes can send. intakes are all sources
// of the lane's deliveries.
func (w *Worker) Standby(watch *standby.Watch, intakes ...standby.Intake) {
	watch.Add(standby.Lane{
		Name: w.lane, Intakes: intakes, Budget: w.providers[w.laneConfig.Providers[0]].Account.budget,
		Reachability: w.reachability, Epoch: w.dispatcher.began, SetWithdrawn: w.setWithdrawn,
	})
}

func (w *Worker) reachability() scheduler.Reachability {
	w.registerInOutage()
	w.dispatcher.mu.Lock()
	defer w.dispatcher.mu.Unlock()
	if w.waiting == nil {
		return scheduler.Reachability{}
	}
	return w.waiting.Reachability()
}

// registerInOutage registers a lane that has had no delivery, once another lane of its account is cut off. The new lane
// then shares the account's tripped breaker, and does not tell the other processes that it could take their emails.
func (w *Worker) registerInOutage() {
	d := w.dispatcher
	d.mu.Lock()
	cutOff := d.scheduler.CutOffLane()
	isNeeded := cutOff != nil && w.waiting == nil
	d.mu.Unlock()
	if !isNeeded {
		return
	}
	d.step(func() {
		if w.waiting == nil { // a delivery may have come meanwhile
			w.register(cutOff.Owner.(*Worker).dialling)
		}
	})
}

// setWithdrawn is called only for a lane that was cut off, so the lane is already registered.
func (w *Worker) setWithdrawn(withdrawn bool) {
	w.dispatcher.step(func() { w.waiting.SetWithdrawn(withdrawn) })
}

// giveBack leaves a delivery to the other processes, without a claim. The paused consumer requeues the delivery, so
// that it keeps its position in the queue. A requeue counts against the queue's delivery limit, so a message that was
// delivered before is replaced by a copy instead.
func (w *Worker) giveBack(ctx context.Context, d *amqp.Delivery) error {
	w.cfg.Metrics.Returned(w.cfg.Type.Lane())
	if !d.Redelivered && d.DeliveryCount == 0 {
		return nil
	}
	if err := w.publishCopy(ctx, d); err != nil {
		return err
	}
	return w.ack(d)
}

// publishCopy puts a new message for the row of d into the lane's queue.
func (w *Worker) publishCopy(ctx context.Context, d *amqp.Delivery) error {
	message := wakeup.WithBody(w.cfg.Type, d.Body, "", 0)
	for _, name := range []string{contract.HeaderAttempt, contract.HeaderEventID, contract.HeaderDueSince, contract.HeaderScheduled} {
		if value, ok := d.Headers[name]; ok {
			message.Headers[name] = value
		}
	}
	return w.cfg.Messages.Publish(ctx, message)
}
