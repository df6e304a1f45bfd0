package main

import (
	"fmt"
	"strings"
	"testing"
)

// withSource adds declarations to the public package mail and to the internal package ledger.
func (r repository) withSource(mail, ledger string) {
	r.write("mail/new.go", "package mail\nimport (\"iter\"; \"shop/internal/ledger\")\nvar _ iter.Seq[ledger.Totals]\n"+mail+"\n")
	r.write("internal/ledger/new.go", "package ledger\n"+ledger+"\n")
}

func TestEachWayToAnInternalNameIsRefused(t *testing.T) {
	r := newRepository(t)
	commit := r.commit()
	var mail, ledger strings.Builder
	var want []string
	// ROW is an internal type of the case's own, with the field ID.
	for i, c := range []struct{ source, leaks string }{
		{"type A = ledger.ROW", "A A.ID"},
		{"type B struct{ ledger.ROW }", "B.ROW.ID"},
		{"type C struct{ Rows []*ledger.ROW }", "C.Rows.ID"},
		{"type row = ledger.ROW; type D struct{ *row }", "D.ID"},
		{"type E ledger.ROW", "E.ID"},
		{"type F []ledger.ROW", "F.ID"},
		{"func G() iter.Seq[ledger.ROW] { return nil }", "G.ID"},
		{"var H map[ledger.ROW]bool", "H.ID"},
		{"type I struct{ Last struct{ Row ledger.ROW } }", "I.Last.Row.ID"},
	} {
		row := fmt.Sprint("Row", i)
		fmt.Fprintln(&mail, strings.ReplaceAll(c.source, "ROW", row))
		fmt.Fprintf(&ledger, "type %s struct{ ID int }\n", row)
		for name := range strings.FieldsSeq(strings.ReplaceAll(c.leaks, "ROW", row)) {
			want = append(want, "shop/mail."+name+": makes the internal shop/internal/ledger.")
		}
	}
	r.withSource(mail.String(), ledger.String())
	r.finds(append(want, "To hide one")...)(checkPublic(r.root, commit))
}

func TestOnlyStoredFieldsMayBeAddedBehindAReleasedAlias(t *testing.T) {
	r := newRepository(t)
	commit := r.commit()
	totals := func(fields, more string) {
		r.write("internal/ledger/ledger.go", "package ledger\ntype Totals struct{\nSent, Doubled int\n"+
			"Saved int `json:\"saved\"`\nFile int `yaml:\"file\"`\nVariable int `env:\"VARIABLE\"`\n"+fields+"}\n"+more)
	}
	totals("Plain int\nUnsaved int `json:\"-\"`\n", "func (Totals) Sum() {}\n")
	leaked := []string{"Totals.Plain: makes", "Totals.Sum: makes", "Totals.Unsaved: makes", "To hide one"}
	r.finds(leaked...)(listPublic(r.root, commit))
	r.write(publicFile, "shop/mail.Totals.Plain\nshop/mail.Totals.Sum\nshop/mail.Totals.Unsaved\n")
	r.finds(leaked...)(checkPublic(r.root, commit))

	totals("plain int\n", "func Sum(Totals) {}\n")
	r.finds("Totals.File: a new", "Totals.Saved: a new", "Totals.Variable: a new")(checkPublic(r.root, commit))
}

func TestWhatExposesNothingMoreIsNoLeak(t *testing.T) {
	r := newRepository(t)
	r.withSource("type Queue struct{ Name string }\nfunc Rows() []ledger.Row { return nil }", "type Row struct{ ID int }")
	commit := r.commit()
	// Queue moves, First is another way to the released Row.ID, and Box hides its contents.
	r.withSource("type Queue = ledger.Queue\nfunc Rows() []ledger.Row { return nil }\nvar First ledger.Row\ntype Box struct{ secret ledger.Secret }",
		"type Row struct{ ID int }\ntype Queue struct{ Name string }\ntype Secret struct{ Key string }")
	r.finds("mail.Box: a new", "mail.First: a new", "mail.First.ID: a new")(checkPublic(r.root, commit))
}
