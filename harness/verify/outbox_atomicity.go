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
		checkOutboxOfOps(e.Mails, r)
		checkOutboxTransactions(e.Columns, e.Changes, r)
		checkOrdersFollowed(e.Columns, e.Ops, e.Changes, r)
	},
}

// checkOutboxOfOps compares the answers to clients with the outbox rows.
func checkOutboxOfOps(mails *MailIndex, r *Report) {
	for _, m := range mails.All {
		asked := m.Asked()
		if asked == "" || m.Campaign != "" || m.direct() {
			continue // these go to the mail service itself
		}
		r.Looked(1)
		switch {
		case asked == evidence.OpOK && len(m.Outbox) == 0:
			r.Breach(m.Key, "its confirmation was acknowledged, and the outbox holds no row of it")
		case asked == evidence.OpFail && len(m.Outbox) > 0 && !m.MayBeCancelled():
			r.Breach(m.Key, "its confirmation definitely failed, and the outbox holds a row of it")
		}
	}
}

// checkOrdersFollowed makes a run invalid whose log has no changes of orders. Otherwise half of
// this check would pass without evidence.
func checkOrdersFollowed(tables Columns, ops []evidence.Op, changes []evidence.Change, r *Report) {
	if tables.Orders.Table == "" || !hasWAL(tables.Mails, changes) || !slices.ContainsFunc(ops, func(o evidence.Op) bool {
		return o.Name == "confirm" && o.Outcome == evidence.OpOK
	}) {
		return
	}
	if !slices.ContainsFunc(changes, func(c evidence.Change) bool { return c.Table == tables.Orders.Table }) {
		r.Find(Invalid, "", "confirmations were acknowledged, and no changes of %s were recorded", tables.Orders.Table)
	}
}

// checkOutboxTransactions looks, in the log of the orders' database, for a
// confirmation whose transaction wrote no outbox row.
func checkOutboxTransactions(tables Columns, changes []evidence.Change, r *Report) {
	type transaction struct {
		db  string
		xid uint64
	}
	wrote := map[transaction]bool{}
	for i := range changes {
		ch := &changes[i]
		if ch.Table == tables.Outbox && ch.Op == "INSERT" {
			wrote[transaction{ch.Database, ch.XID}] = true
		}
	}
	status := map[string]string{} // order → status after the latest change
	for i := range changes {
		ch := &changes[i]
		if ch.Table != tables.Orders.Table || ch.New == nil {
			continue
		}
		id := ch.Database + "/" + ch.New[tables.Orders.ID]
		now := ch.New[tables.Orders.Status]
		became := now == tables.Orders.Confirmed && status[id] != now
		status[id] = now
		if !became {
			continue
		}
		r.Looked(1)
		if !wrote[transaction{ch.Database, ch.XID}] {
			r.Breach("", "booking %s became %s in transaction %d, which wrote no outbox row", ch.New[tables.Orders.ID], now, ch.XID)
		}
	}
}
