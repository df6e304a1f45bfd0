package faults

import (
	"context"
	"errors"
	"fmt"

	"mailproof/fakes/script"
)

// aimed lets a fault also hit the first attempt of each email to [Params.Recipients], whatever its share draws. The
// recipients get the rules in turn.
func aimed(o Outage, server MailServer, p Params, rules ...script.Builder) Outage {
	if len(p.Recipients) == 0 {
		return o
	}
	aims := &MailRules{Server: server}
	for i, to := range p.Recipients {
		aims.Rules = append(aims.Rules, rules[i%len(rules)].To(to).First(1).ID(fmt.Sprintf("%s.aimed-%d", p.ID, i+1)).Rule())
	}
	inject := o.Inject
	cleanup := o.Cleanup
	o.Inject = func(ctx context.Context) (Witness, error) {
		if err := aims.Inject(ctx); err != nil {
			return Witness{}, err
		}
		w, err := inject(ctx)
		return w, errors.Join(err, aims.Remove(ctx))
	}
	o.Cleanup = func(ctx context.Context) error { return errors.Join(aims.Remove(ctx), cleanup(ctx)) }
	return o
}
