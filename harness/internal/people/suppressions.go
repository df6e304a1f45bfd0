package people

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/harness/evidence"
)

// audience is an export of readers, of whom some have left: see docs/system/unsubscribes-and-erasure.md.
type audience struct {
	list
	left, stay []reader
}

// drawAudience writes a table or JSON lines, with a status. Only a row that is known to mean "has left" is valid.
func drawAudience(w *writer, status statusColumn, json bool) (a audience) {
	s := w.newSheet()
	s.statuses = []statusColumn{status}
	if json {
		w.query.Del("address_column")
	} else {
		s.header()
	}
	for i, cell := range slices.Concat([]string{pick(w.r, status.left...), status.unclear, pick(w.r, status.left...)}, status.subscribed) {
		r := w.reader()
		r = reader{address: r.address}
		if i == 0 || i == 2 {
			a.left = append(a.left, r)
		} else {
			a.stay = append(a.stay, r)
			w.refuses()
		}
		if address := pick(w.r, r.address, strings.ToUpper(r.address)); json {
			w.write(marshal(object{pick(w.r, "email", "address"): address, status.name: cell, "id": i}, false))
		} else {
			w.write(s.join([]string{w.copied(address), cell}))
		}
	}
	a.list = w.end("\n", "\r\n")
	return a
}

func (a audience) flags() (args []string) {
	for flag, name := range map[string]string{"--encoding=": "encoding", "--address-column=": "address_column"} {
		if a.query.Has(name) {
			args = append(args, flag+a.query.Get(name))
		}
	}
	return append(args, "--file")
}

// imported is the answer to an import: it names the rows that it has left out.
func (a audience) imported() wish {
	words := []string{fmt.Sprintf(`"read": %d,`, len(a.left)), fmt.Sprintf("invalid lines: %d.", len(a.invalid))}
	for _, line := range a.invalid {
		words = append(words, fmt.Sprintf("line %d: ", line))
	}
	want := refused(0, words...)
	// After another error, the valid rows may not be stored.
	return wish{want.text, func(got answer) bool { return want.met(got) && strings.HasSuffix(got.text, "repeat the command") }}
}

func (p *Person) leaving(readers ...reader) (all []evidence.Op) {
	for _, r := range readers {
		all = append(all, evidence.Op{Name: evidence.OpUnsubscribe, Key: "person:" + p.ID, Recipient: r.address})
	}
	return all
}

// ImportSuppressions imports the exports of whole audiences, lifts a suppression, and erases a reader whose email
// waits. Then all of them are in a campaign, which only those get who have not left.
func ImportSuppressions(ctx context.Context, p *Person) {
	var left, stay []reader
	json := p.Rand.IntN(len(statusColumns()))
	for i, status := range statusColumns() {
		a := drawAudience(newWriter(p.Rand, fmt.Sprintf("%s.%d", p.ID, i)), status, i == json)
		p.expect(ctx, p.withFile(a.body, append([]string{"suppressions", "import"}, a.flags()...)...), a.imported(), p.leaving(a.left...)...)
		left, stay = append(left, a.left...), append(stay, a.stay...)
	}
	repaired, unsure, erased := reader{address: p.ID + ".repaired@readers.test"}, reader{address: p.ID + ".unsure@readers.test"}, reader{address: p.ID + ".erased@readers.test"}
	p.expect(ctx, p.command("suppressions", "import", "--dry-run", unsure.address), done(`"read": 1,`))
	p.expect(ctx, p.command("suppressions", "import", "--reason", "bounced", repaired.address), done(`"read": 1,`))
	p.expect(ctx, p.command("suppressions", "list", "--reason", "bounced"), done(repaired.address))
	unsubscribed := left[len(left)-1] // its list names no bounce, so it stays suppressed
	p.expect(ctx, p.withFile([]byte(unsubscribed.address+"\n"+repaired.address), "suppressions", "lift", "--reason", "bounced", "--file"), done(`"read": 2,`))
	p.expect(ctx, p.command("suppressions", "list", repaired.address, stay[0].address, left[0].address), wish{"one line, about the last", func(a answer) bool {
		return a.done && strings.Count(a.text, "\n") == 1 && strings.Contains(strings.ToLower(a.text), strings.ToLower(left[0].address))
	}})

	p.sendTo(ctx, p.ID+".waiting", time.Now().Add(2*time.Second).Round(time.Second), 0, erased, unsure)
	p.expect(ctx, p.command("erase", "--dry-run", unsure.address), done())
	p.expect(ctx, p.command("erase", erased.address), done(), p.leaving(erased)...)
	p.sendTo(ctx, p.ID+".all", time.Time{}, len(left)+1, slices.Concat(left, stay, []reader{repaired, unsure, erased})...)
}

// sendTo submits a campaign, of whose readers at least so many are suppressed. More may be, after a bounce.
func (p *Person) sendTo(ctx context.Context, id string, sendAfter time.Time, suppressed int, readers ...reader) {
	l := refusedList{}.list(id)
	if !sendAfter.IsZero() {
		l.query.Set("send_after", sendAfter.Format(time.RFC3339))
	}
	for i, r := range readers {
		readers[i].headline, readers[i].text = l.query.Get("headline"), l.query.Get("text")
		l.body = append(l.body, r.address+"\n"...)
	}
	p.expect(ctx, p.submit(id, l, false, false), wish{fmt.Sprintf("%d lines, and %d suppressed", len(readers), suppressed), func(a answer) bool {
		var r receipt
		return a.done && a.decode(&r) && r.Read == len(readers) && r.Suppressed >= suppressed
	}}, p.offers(id, "offer", sendAfter, readers)...)
}
