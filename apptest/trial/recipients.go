package trial

import (
	"slices"

	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/record"
	"mailproof/fakes/ledger"
)

// OneOfSeveral chooses whom [faults.PartlyRejected] rejects. In the first email with several recipients it is
// the one beside the customer, which shows a retry to all. In the last it is the customer, which shows a missing retry.
func OneOfSeveral(l record.Learned) (chosen []faults.Recipient) {
	if len(l.Runs) == 0 {
		return nil
	}
	run, promised := facts.Record(l.Runs[0]).Unswept(), map[int64]bool{}
	for _, a := range facts.ModelOf(l).Arrivals(run) {
		promised[a.ID] = true
	}
	var (
		emails    = map[[2]int64][]faults.Recipient{}
		customers = map[[2]int64]faults.Recipient{}
		order     [][2]int64
		attempts  = map[string]int{}
	)
	for _, a := range run.Rows {
		if a.HTTP() || !a.Stored {
			continue
		}
		email := [2]int64{a.Session, a.DotAt}
		attempts[a.Recipient]++
		r := faults.Recipient{Address: a.Recipient, Attempt: attempts[a.Recipient], Position: len(emails[email]) + 1}
		emails[email] = append(emails[email], r)
		if _, known := customers[email]; promised[a.ID] && !known {
			customers[email], order = r, append(order, email)
		}
	}
	var shared [][2]faults.Recipient // the other recipient, and the customer
	for _, email := range order {
		other := slices.IndexFunc(emails[email], func(r faults.Recipient) bool { return r.Address != customers[email].Address })
		if other >= 0 {
			shared = append(shared, [2]faults.Recipient{emails[email][other], customers[email]})
		}
	}
	if len(shared) > 1 {
		chosen = append(chosen, shared[0][0])
	}
	if len(shared) > 0 {
		chosen = append(chosen, shared[len(shared)-1][1])
	}
	for i, r := range chosen {
		if !slices.ContainsFunc(l.Runs[len(l.Runs)-1].Rows, func(a ledger.Attempt) bool { return a.Recipient == r.Address }) {
			chosen[i].Address = ""
		}
	}
	return chosen
}
