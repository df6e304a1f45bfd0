package worker

import (
	"context"

	"mailproof/system/dispatch/budget"
	"mailproof/system/dispatch/scheduler"
	"mailproof/system/provider"
)

// connection is the worker's side of a [scheduler.Connection]. sender is set once the dial has ended.
type connection struct {
	sender provider.EmailSender
	close  context.CancelFunc
}

// dial carries out a [scheduler.Dial] in the background, and reports the result to the scheduler.
func (w *Worker) dial(dial scheduler.Dial) *connection {
	ctx, cancel := context.WithCancel(w.dialling)
	c := &connection{close: cancel}
	p := w.providers[dial.Upstream.Provider.Name]
	probeFrom := ""
	if dial.Probe {
		probeFrom = w.cfg.From
	}
	go func() {
		var err error
		c.sender = p.Sender // a sender without Connect manages its own connections
		if p.smtp != nil {
			c.sender, err = p.smtp.Connect(ctx, probeFrom, func() { w.dispatcher.step(dial.Ended) })
		}
		w.dispatcher.step(func() {
			switch {
			case ctx.Err() != nil: // the scheduler has closed the connection meanwhile
			case err == nil:
				dial.Connected()
			default:
				result := provider.ResultOfDial(err)
				p.Account.budget.ConnectionRefused(result.IsLimit(), err.Error())
				dial.DialFailed(result, err)
				cancel()
			}
		})
		if p.smtp != nil && err == nil {
			context.AfterFunc(ctx, func() { _ = c.sender.Close() }) // each email on this connection has had its reply
		}
	}()
	return c
}

// takePermit carries out a [scheduler.RequestPermit]. It waits for a token of the lane's own limiter, if there is a
// limiter, and then for a permit of the account's budget. The scheduler chooses the email that gets the permit.
func (w *Worker) takePermit(request scheduler.RequestPermit) {
	class := w.class()
	if request.Urgent {
		class = budget.Urgent
	}
	began := w.cfg.Now()
	if w.cfg.Limit != nil && w.cfg.Limit.Wait(w.stopping) == nil {
		w.cfg.Metrics.RateLimited(w.lane, w.cfg.Now().Sub(began).Seconds())
		began = w.cfg.Now()
	}
	permit, err := w.providers[request.Provider.Name].Account.budget.TakeAfter(w.stopping, class, request.Waited)
	if err != nil { // the lane has stopped
		return
	}
	w.cfg.Metrics.BudgetWait(w.lane, w.cfg.Now().Sub(began).Seconds())
	w.dispatcher.step(func() {
		if e := request.Granted(request.Urgent); e != nil {
			e.Owner.(*job).permit = permit
		} else {
			w.finishPermit(&permit, budget.Reply{})
		}
	})
}

// finishPermit reports the reply of a permit, if the job still holds a permit. The zero reply gives the permit back,
// together with the token of the lane's own limiter.
func (w *Worker) finishPermit(permit **budget.Permit, reply budget.Reply) {
	if *permit == nil {
		return
	}
	(*permit).Done(reply)
	*permit = nil
	if reply.Result == provider.NotSent && w.cfg.Limit != nil {
		w.cfg.Limit.Return()
	}
}

// leave takes a job out of the lane, and gives its unused permit back. A second call does nothing.
func (w *Worker) leave(j *job) {
	if j.entry == nil {
		return
	}
	w.dispatcher.step(func() {
		w.finishPermit(&j.permit, budget.Reply{})
		j.entry.Gone()
		j.entry = nil
	})
}
