package faults

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"mailproof/apptest/application"
	"mailproof/fakes/ledger"
	"mailproof/fakes/resendapi"
	"mailproof/fakes/script"
)

// onEachChannel injects a fault into each way by which the application sends, at the same time:
// SMTP, and each provider's API.
func onEachChannel(build maker) maker {
	return func(a *Application, p Params) Outage {
		return onEach(a, p, build, func(row ledger.Attempt) string { return row.Transport })
	}
}

// onEachServer is the same for a fault of a listening socket, which all APIs share.
func onEachServer(build maker) maker {
	return func(a *Application, p Params) Outage {
		return onEach(a, p, build, func(row ledger.Attempt) string { return map[bool]string{false: "smtp", true: "http"}[row.HTTP()] })
	}
}

// channel is the part of a fault that strikes one of them.
type channel struct {
	Outage
	name    string
	witness Witness
	err     error
}

func onEach(a *Application, p Params, build maker, nameOf func(ledger.Attempt) string) Outage {
	var names []string
	usual := map[string][]ledger.Attempt{}
	for _, row := range a.Usual {
		if usual[nameOf(row)] == nil {
			names = append(names, nameOf(row))
		}
		usual[nameOf(row)] = append(usual[nameOf(row)], row)
	}
	if len(names) < 2 {
		return build(a, p)
	}
	var all channels
	var unavailable error
	for i, name := range names {
		part := *a
		part.Usual = usual[name]
		part.HTTP = usual[name][0].HTTP()
		part.channel = i
		params := p
		params.ID = p.ID + "-" + name
		if part.HTTP && name == part.Usual[0].Transport {
			part.provider = name
		}
		if o := build(&part, params); o.Inject == nil {
			unavailable = cmp.Or(unavailable, o.Unavailable)
		} else {
			all = append(all, &channel{Outage: o, name: name})
		}
	}
	if len(all) == 0 {
		return Outage{Unavailable: unavailable}
	}
	return Outage{
		Prepare: func(ctx context.Context) error { return all.each(func(c *channel) error { return c.Prepare(ctx) }) },
		Cleanup: func(ctx context.Context) error { return all.each(func(c *channel) error { return c.Cleanup(ctx) }) },
		Inject:  all.inject, Later: all.later(),
	}
}

type channels []*channel

func (all channels) each(do func(*channel) error) (err error) {
	for _, c := range all {
		err = errors.Join(err, do(c))
	}
	return err
}

// inject succeeds if the fault met one channel: what it does there may keep the application from the others.
func (all channels) inject(ctx context.Context) (Witness, error) {
	var running sync.WaitGroup
	for _, c := range all {
		running.Go(func() { c.witness, c.err = c.Inject(ctx) })
	}
	running.Wait()
	for _, c := range all {
		if c.err != nil && !errors.Is(c.err, ErrNoMoment) && !errors.As(c.err, new(Skipped)) && !errors.As(c.err, new(Inapplicable)) {
			return Witness{}, c.err
		}
	}
	if !slices.ContainsFunc(all, func(c *channel) bool { return c.err == nil }) {
		return Witness{}, all[0].err
	}
	return all.joined(func(c *channel) Witness { return c.witness }), nil
}

func (all channels) later() func() Witness {
	if all[0].Later == nil {
		return nil
	}
	return func() Witness { return all.joined(func(c *channel) Witness { return c.Later() }) }
}

// joined also names the channels that the fault has missed. It has no text if it has missed all.
func (all channels) joined(of func(*channel) Witness) (sum Witness) {
	var texts []string
	for _, c := range all {
		text := "not affected"
		if c.err != nil {
			text += " (" + c.err.Error() + ")"
		} else if w := of(c); w.Text != "" {
			text, sum.Count, sum.Rejected = w.Text, sum.Count+w.Count, append(sum.Rejected, w.Rejected...)
		}
		texts = append(texts, c.name+": "+text)
	}
	if sum.Count > 0 {
		sum.Text = strings.Join(texts, "; ")
	}
	return sum
}

// onServer are the usual attempts that the rules can meet.
func (a *Application) onServer() []ledger.Attempt {
	return slices.DeleteFunc(slices.Clone(a.Usual), func(row ledger.Attempt) bool { return row.HTTP() != a.HTTP })
}

// aimed limits a rule to the channel. If that has only text messages, a customer is known by $PHONE.
func (a *Application) aimed(rule script.Rule) script.Rule {
	rule.Match.Transport = a.provider
	if !slices.ContainsFunc(a.Usual, func(row ledger.Attempt) bool { return row.Transport != "twilio" }) {
		rule.Match.Recipient = application.Addressee(ledger.Attempt{Transport: "twilio", Recipient: rule.Match.Recipient})
	}
	return rule
}

// rejection is the stage at which an API refuses one address. SES and Postmark then send the rest of a batch.
func (a *Application) rejection() script.Stage {
	if slices.ContainsFunc(a.Usual, failsByEntry) {
		return resendapi.StageEntry
	}
	return resendapi.StageRequest
}

func failsByEntry(a ledger.Attempt) bool { return a.Transport == "ses" || a.Transport == "postmark" }

// errorAfterStoring is what a gateway in front of an API does when the answer to it is lost.
func errorAfterStoring(a *Application, p Params) Outage {
	if !a.HTTP {
		return Outage{Unavailable: Inapplicable("it happens only over HTTP: an SMTP server that responds with an error has not stored the email")}
	}
	return arm(a, p, after(0, script.On(resendapi.StageStored, script.Reply).Code(500).Times(1)), nil)
}

// batchPartlyFailed fails the middle one of the emails that are usually in a batch. Only the reply shows whether it is
// in this run too.
func batchPartlyFailed(a *Application, p Params) Outage {
	const noBatch = Inapplicable("the application sends no batch that has a result for each email")
	batched := *a
	batched.Usual = slices.DeleteFunc(slices.Clone(a.Usual), func(row ledger.Attempt) bool { return !row.Batch })
	if len(batched.Usual) == 0 {
		return Outage{Unavailable: noBatch}
	}
	return arm(a, p, batched.inTheMiddle(script.On(resendapi.StageEntry, script.Reply).Code(500)), func(ctx context.Context, r *armed) (Witness, error) {
		var failed ledger.Attempt
		err := r.until(ctx, r.Wait, func() bool {
			for _, row := range r.Mail.Resend.Ledger() {
				if !row.Open() && row.Code >= 500 && slices.ContainsFunc(row.Rules, func(id string) bool { return r.ids[id] }) {
					failed = row
				}
			}
			return failed.ID != 0
		})
		if err == nil && !strings.HasPrefix(failed.Reply, "200") {
			err = noBatch
		}
		return Witness{Text: fmt.Sprintf("a batch got status 200, and in it the email to %s had failed", failed.Recipient), Count: 1}, err
	})
}
