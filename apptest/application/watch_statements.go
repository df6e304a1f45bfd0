//go:build linux

package application

import (
	"regexp"
	"slices"
	"strings"

	"mailproof/apptest/wire"
	"mailproof/harness/evidence"
)

// Statement is one of SQL that the database has failed by itself, or that has changed rows.
type Statement struct {
	Name string `json:"name"` // "INSERT orders"
	SQL  string `json:"sql"`  // shortened, with ? for each string
	// State is the SQLSTATE of one that failed. Rows is how many any other has changed.
	State string `json:"state,omitempty"`
	Error string `json:"error,omitempty"`
	Rows  uint64 `json:"rows,omitempty"`
	// Addresses are the email addresses in its transaction.
	Addresses []string `json:"addresses,omitempty"`
	// Count is how often it failed on the same values, From the first time and To the last, in monotonic ns.
	Count int   `json:"count"`
	From  int64 `json:"from"`
	To    int64 `json:"to"`
}

// Limits of the statements of a run, and of the addresses of each.
const maxStatements, maxStatementAddresses = 2000, 50

var emailAddress = regexp.MustCompile(`[\w.+-]{1,64}@[\w.-]{1,255}`)

// statementLog collects what the proxies report. The mutex of its [Proxies] guards it.
type statementLog struct {
	all    []Statement       // that failed or deleted rows
	writes []Statement       // the first that changed rows
	failed map[[4]string]int // the index of each failure
}

func (w *Proxies) noteResult(r wire.Result) {
	addresses := emailAddress.FindAllString(strings.ToLower(r.Error+" "+r.Detail+" "+string(r.Data)), maxStatementAddresses)
	slices.Sort(addresses)
	addresses = slices.Compact(addresses)
	key := [4]string{r.Name, r.Error, r.Detail, strings.Join(addresses, " ")}
	w.mu.Lock()
	defer w.mu.Unlock()
	log, now := &w.statements, evidence.Now()
	statement := Statement{
		Name: r.Name, SQL: r.SQL, State: r.State, Error: clip(r.Error), Rows: r.Rows, Addresses: addresses, Count: 1, From: now, To: now,
	}
	if r.State == "" && len(log.writes) < maxStatements {
		log.writes = append(log.writes, statement)
	}
	if r.State == "" && !strings.HasPrefix(r.Name, "DELETE ") {
		return
	}
	if i, repeated := log.failed[key]; repeated {
		log.all[i].Count++
		log.all[i].To = now
		return
	}
	if len(log.all) == maxStatements {
		return
	}
	if log.failed == nil {
		log.failed = map[[4]string]int{}
	}
	if r.State != "" {
		log.failed[key] = len(log.all)
	}
	log.all = append(log.all, statement)
}

// Statements lists those of a watched system that have failed or deleted rows so far.
func (w *Proxies) Statements() []Statement {
	if w == nil {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.statements.all)
}

// Writes lists the first statements of a watched system that have changed rows.
func (w *Proxies) Writes() []Statement {
	if w == nil {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.statements.writes)
}
