package verify

import (
	"slices"

	"mailproof/harness/evidence"
)

var outboxAtomicity = Check{
	Name:      "outbox-atomicity",
	Statement: "A booking is confirmed if and only if the same transaction wrote an outbox row. A failed confirmation does neither.",
	needs:     needsOutbox,
	Run: func(e *Evidence, r *Report) {
		checkOutboxOfOps(e, r)
		checkOutboxTransactions(e, r)
		checkOrdersFollowed(e, r)
	},
}

// checkOutboxOfOps compares the answers to clients with the outbox rows.
func checkOutboxOfOps(e *Evidence, r *Report) {
	e.mails(func(m *Mail) {
		asked := m.Asked()
		if asked == "" || m.Campaign != "" || m.direct() {
			return // these go to the mail service itself
		}
		r.Looked(1)
		switch {
		case asked == evidence.OpOK && len(m.Outbox) == 0:
			r.Breach(m.Key, "its confirmation was acknowledged, and the outbox holds no row of it")
		case asked == evidence.OpFail && len(m.Outbox) > 0 && !m.MayBeCancelled():
			r.Breach(m.Key, "its confirmation definitely failed, and the outbox holds a row of it")
		}
	})
}

// checkOrdersFollowed makes a run invalid whose log has no changes of orders. Otherwise half of
// this check would pass without evidence.
func checkOrdersFollowed(e *Evidence, r *Report) {
	if e.Columns.Orders.Table == "" || !e.hasWAL() || !slices.ContainsFunc(e.Ops, func(o evidence.Op) bool {
		return o.Name == "confirm" && o.Outcome == evidence.OpOK
	}) {
		return
	}
	if !slices.ContainsFunc(e.Changes, func(c evidence.Change) bool { return c.Table == e.Columns.Orders.Table }) {
		r.Find(Invalid, "", "confirmations were acknowledged, and no changes of %s were recorded", e.Columns.Orders.Table)
	}
}

// checkOutboxTransactions looks, in the log of the orders' database, for a
// confirmation whose transaction wrote no outbox row.
func checkOutboxTransactions(e *Evidence, r *Report) {
	type transaction struct {
		db  string
		xid uint64
	}
	c := e.Columns
	wrote := map[transaction]bool{}
	for i := range e.Changes {
		ch := &e.Changes[i]
		if ch.Table == c.Outbox && ch.Op == "INSERT" {
			wrote[transaction{ch.Database, ch.XID}] = true
		}
	}
	status := map[string]string{} // order → status after the latest change
	for i := range e.Changes {
		ch := &e.Changes[i]
		if ch.Table != c.Orders.Table || ch.New == nil {
			continue
		}
		id, now := ch.Database+"/"+ch.New[c.Orders.ID], ch.New[c.Orders.Status]
		became := now == c.Orders.Confirmed && status[id] != now
		status[id] = now
		if !became {
			continue
		}
		r.Looked(1)
		if !wrote[transaction{ch.Database, ch.XID}] {
			r.Breach("", "booking %s became %s in transaction %d, which wrote no outbox row", ch.New[c.Orders.ID], now, ch.XID)
		}
	}
}
