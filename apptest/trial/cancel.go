package trial

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/record"
	"mailproof/fakes/ledger"
	"mailproof/harness/evidence"
)

// shoppers is [faults.Customers] for a run.
type shoppers struct{ *trial }

func (c shoppers) Addresses() (all []string) {
	for n := 1; n <= c.tester.File.Orders; n++ {
		if address := c.tester.File.Address(n); c.tester.Model.IsCustomer(address) && c.tester.Model.Due(address) > 0 {
			all = append(all, address)
		}
	}
	return all
}

func (c shoppers) Order(address string) (ended, succeeded bool) {
	c.update(func(r *facts.Record) {
		if i := slices.IndexFunc(r.Orders, func(o record.Order) bool { return o.Email == address }); i >= 0 {
			ended = r.Orders[i].To != 0
			succeeded = ended && r.Orders[i].Failed == ""
		}
	})
	return ended, succeeded
}

func (c shoppers) Served(address string) bool { return c.tester.Model.Served(c.rows(), address) != 0 }

// rows is cheaper than a snapshot.
func (t *trial) rows() []ledger.Attempt { return t.Ledger() }

// The exit status of a shell that cannot run a command, or does not find it.
const notExecutable, notFound = 126, 127

func (c shoppers) Cancel(ctx context.Context, address, step string) {
	n, at := application.Number(address), 0
	limited, stop := context.WithTimeout(ctx, c.tester.File.Within)
	defer stop()
	own := record.Cancel{Email: address, Step: step, From: evidence.Now()}
	c.update(func(r *facts.Record) { at, r.Cancels = len(r.Cancels), append(r.Cancels, own) })
	end, err := c.RunWith(limited, "cancel", c.tester.File.Cancel, c.tester.File.CustomerVariables(n))
	switch own.To = evidence.Now(); {
	case err != nil:
		own.Failed, own.Broken = strings.TrimSpace(err.Error()+"\n"+end.Said), true
	case end.Status != 0:
		own.Failed, own.Broken = cmp.Or(strings.TrimSpace(end.Said), "failed"), end.Status == notExecutable || end.Status == notFound
	}
	c.update(func(r *facts.Record) { r.Cancels[at] = own })
}

func (c shoppers) InGrace(address string) bool {
	var own record.Cancel
	c.update(func(r *facts.Record) { own, _ = r.CancelOf(address) })
	return facts.Acknowledged(own) && facts.Healthy(c.Events(), own.To, evidence.Now()) <= c.Grace()
}

func (c shoppers) Grace() time.Duration { return c.tester.File.Grace }
