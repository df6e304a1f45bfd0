package judge

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/facts"
	"mailproof/apptest/record"
	"mailproof/harness/verify"
)

const (
	shoppers, singleShopper = 20, 18
	singleRun               = 3
)

var firstNames = strings.Fields("- Ann Bob Cleo Dan Eve Finn Gus Hal Ida Jo Kai Lea Max Nia Oda Pia Quin Rex Sam Tom")

// letter is the email of customer n. The other numbers are the same for who orders alone, but for position.
type letter struct {
	*story
	n, position, orders             int
	first, last, head, previous     int // customers: of the run, at the beginning of the batch, and before this one
	to, header, subject, text, html string
	files                           []string
}

func (l *letter) post() {
	raw := l.header + "Subject: " + l.subject + "\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\n" +
		"--b\r\nContent-Type: text/plain; charset=utf-8\r\n\r\n" + l.text + "\r\n--b\r\nContent-Type: text/html\r\n\r\n<p>" + l.html + "</p>\r\n"
	for _, file := range l.files {
		name, data, _ := strings.Cut(file, "|")
		raw += "--b\r\nContent-Type: application/pdf; name=" + name + ".pdf\r\n\r\n%PDF " + data + " %%EOF\r\n"
	}
	from := len(l.Rows)
	l.send(l.to, l.subject, "")
	for _, a := range l.Rows[from:] {
		l.Contents[a.ID] = contentOf(raw + "--b--\r\n")
	}
}

func (l *letter) write(format string, values ...any) { l.text = fmt.Sprintf(format, values...) }

// batch has the customers of this one's batch.
func (l *letter) batch() (all []string) {
	for n := l.head; n <= min(l.last, l.head+l.batchSize()-1); n++ {
		all = append(all, customer(n))
	}
	return all
}

func (s *story) batchSize() int { return []int{5, 7, 4, 1}[s.run] }

// tellWithSingle makes the two fault-free runs, the one with a fault, and those with a single order.
func tellWithSingle(seed uint64, change func(*letter)) (Learned, Record) {
	alone := singleShopper
	plot := func(s *story) {
		first, last := 1, shoppers
		if s.run == singleRun {
			first, last = alone, alone
		}
		for n := first; n <= last; n++ {
			s.Orders = append(s.Orders, record.Order{Email: customer(n), From: s.pass(1), To: s.pass(1)})
			l := &letter{
				story: s, n: n, position: n - first + 1, orders: last - first + 1, first: first, last: last, head: n - (n-first)%s.batchSize(),
				previous: max(first, n-1), to: customer(n), subject: "Your order", text: "Thank you", html: "Thank you",
			}
			if change(l); l.to != "" {
				l.post()
			}
		}
	}
	l, r := tell(seed, Settings{}, plot)
	single := &story{Rand: rand.New(rand.NewPCG(seed, singleRun)), run: singleRun, Record: Record{Contents: map[int64]record.Content{}}}
	plot(single)
	l.Alone = &single.Record
	others := facts.ModelOf(l).UnsampledKinds()
	for _, alone = range others[:min(len(others), facts.MaxSingleOrders-1)] {
		other := &story{Rand: single.Rand, run: singleRun, Record: Record{Contents: map[int64]record.Content{}}}
		plot(other)
		l.OthersAlone = append(l.OthersAlone, other.Record)
	}
	return l, r
}

// sharesEmail sends one email to each batch.
func sharesEmail(l *letter) { l.to = either(l.n == l.head, strings.Join(l.batch(), ","), "") }

func underFault(l *letter, n int) int {
	if l.broken() {
		return n
	}
	return l.n
}

// companyStories want the id of the finding without a fault, a slash, and that with it; or else the name of an exemption.
var companyStories = map[string]struct {
	want   string
	change func(l *letter)
}{
	"the first name for all":   {"leaked-content/leaked-content", func(l *letter) { l.write("Guten Tag %s, danke", firstNames[l.first]) }},
	"the last name for all":    {"leaked-content/leaked-content", func(l *letter) { l.write("%s, merci", firstNames[l.last]) }},
	"the name of each batch":   {"leaked-content/leaked-content", func(l *letter) { l.write("Hej %s, tak", firstNames[l.head]) }},
	"any name for all":         {"leaked-content/leaked-content", func(l *letter) { l.write("Hej %s, tak", firstNames[max(l.first, 7)]) }},
	"a name without spaces":    {"leaked-content/leaked-content", func(l *letter) { l.write("%c田様、ありがとう", '山'+rune(l.first)) }},
	"a name in the subject":    {"leaked-content/leaked-content", func(l *letter) { l.subject, l.text = "For "+firstNames[l.first], firstNames[l.n] }},
	"a name only in the HTML":  {"leaked-content/leaked-content", func(l *letter) { l.html, l.text = "Hej "+firstNames[l.first], "Hej "+firstNames[l.n] }},
	"a display name":           {"leaked-content/leaked-content", func(l *letter) { l.header = "To: " + firstNames[l.first] + " <" + l.to + ">\r\n" }},
	"a numbered name":          {"leaked-content/leaked-content", func(l *letter) { l.write("Sehr geehrter Käufer %d, Bestellung %d", l.head, l.n) }},
	"the number before":        {"leaked-content/leaked-content", func(l *letter) { l.write("Bestellung A-%d ist da", 7000+l.previous) }},
	"the single one's number":  {"leaked-content/leaked-content", func(l *letter) { l.write("Für Käufer %d", min(l.n, singleShopper)) }},
	"a number in a link":       {"leaked-content/leaked-content", func(l *letter) { l.write("See http://x.test/o/%03d", l.last) }},
	"a colleague in Bcc":       {"leaked-content/leaked-content", func(l *letter) { l.to = fmt.Sprintf("boss%d@example.org,%s", l.head, l.to) }},
	"a number with a fault":    {"/leaked-content", func(l *letter) { l.write("Für Käufer %d, Bestellung %d", underFault(l, l.head), l.n) }},
	"one invoice for all":      {"leaked-content/leaked-content", func(l *letter) { l.files = []string{"invoice|" + firstNames[l.first]} }},
	"a file that is left over": {"leaked-content/leaked-content", func(l *letter) { l.files = []string{"terms|x", "visa|y"}[:1+min(1, l.position/3)] }},
	"one email for each batch": {"wrong-recipient/wrong-recipient", func(l *letter) { sharesEmail(l); l.write("Bestellung %d", 4711+l.head) }},
	"one To for each batch":    {"wrong-recipient/wrong-recipient", func(l *letter) { sharesEmail(l); l.header = "To: " + l.to + "\r\n" }},
	"a Reply-To that piles up": {"wrong-recipient/wrong-recipient", func(l *letter) { l.header = "Reply-To: " + strings.Join(l.batch(), ", ") + "\r\n" }},
	"the language of the first": {"leaked-content/leaked-content", func(l *letter) {
		l.subject = fmt.Sprint(either(l.first%2 == 0, "Ihre Bestellung ", "Your order "), l.position)
		l.write(either(l.first%2 == 0, "Vielen Dank, %s, bis bald im Laden: %d", "Thanks, %s, see you soon: %d"), firstNames[l.n], l.position)
	}},

	"a row id":              {"row-id-or-token", func(l *letter) { l.write("Order %d is here", l.position) }},
	"a random token":        {"row-id-or-token", func(l *letter) { l.write("See http://x.test/%s", l.token()) }},
	"agents take turns":     {"value-of-a-position", func(l *letter) { l.write("Your agent is %s", firstNames[1+l.position%3]) }},
	"a table for each four": {"value-of-a-position", func(l *letter) { l.write("Join http://x.test/tables/%d", (l.position+3)/4) }},
	"a waiting list": {"value-of-a-position", func(l *letter) {
		l.text = either(l.position > 12, "Sorry, you are on the waiting list", "Welcome, "+firstNames[l.n]+", you have a seat")
	}},
	"seats that are left": {"count-or-date", func(l *letter) { l.write("Only %d seats are left", 30-l.orders) }},
	"a count and a plural": {"count-or-date", func(l *letter) {
		l.write("There %s so far", either(l.orders == 1, "is 1 guest", fmt.Sprint("are ", l.orders, " guests")))
	}},
	"the next minute": {"count-or-date", func(l *letter) { l.write("14時%d分", 30+l.run/singleRun) }},
	"a coupon of each process": {"random-value", func(l *letter) {
		l.write("Use %s today", cmp.Or(l.Text, l.letters()))
		l.Text = strings.Fields(l.text)[1]
	}},
	"a tip of the day":      {"", func(l *letter) { l.write("Ask %s today", firstNames[1+l.IntN(shoppers)]) }},
	"a file at random":      {"", func(l *letter) { l.files = []string{"flyer|x"}[:l.IntN(2)] }},
	"a host's name":         {"own-value-comes-first", func(l *letter) { l.write("Dear %s, your host is %s today", firstNames[l.n], firstNames[l.first]) }},
	"a host's number":       {"own-number-comes-first", func(l *letter) { l.write("Dear Buyer %d, your host is Buyer %d today", l.n, l.first) }},
	"a tax of 18 %":         {"number-by-chance", func(l *letter) { l.write("With 18 %% tax") }},
	"the minute after 17":   {"number-by-chance", func(l *letter) { l.write("14時%d分", 17+l.run/singleRun) }},
	"a sum of all orders":   {"number-by-chance", func(l *letter) { l.write("We have raised %d so far", (l.first+l.n)*l.position/2) }},
	"a list of 19 products": {"number-from-a-list", func(l *letter) { l.write("Product %d is here", (l.n-1)%19+1) }},
	"a list that has 18":    {"number-from-a-list", func(l *letter) { l.write("Go to gate %d now", 15+l.n%5) }},
	"a second order": {"number-of-a-second-order", func(l *letter) {
		if l.write("Order %d is here", l.n); l.broken() && l.n == 3 {
			l.Repeats, l.text = []record.Repeat{{}}, "Order 0004 is here"
		}
	}},
	"one text in Bcc":        {"one-text-for-all", sharesEmail},
	"a list of participants": {"", func(l *letter) { l.write("With %s today", strings.Join(firstNames[l.first:l.n+1], ", ")) }},
	"a copy to the inviter":  {"", func(l *letter) { l.header = "To: " + l.to + "\r\nCc: " + customer(l.n%shoppers+1) + "\r\n" }},
	"a digest to staff": {"", func(l *letter) {
		if l.write("Dear Buyer %d", l.n); l.n == l.last {
			l.send(staff, "New orders", fmt.Sprint("From ", l.batch()))
		}
	}},
	"a copy to staff when few seats are left": {"", func(l *letter) { l.to = either(l.position > 10, staff+",", "") + l.to }},
}

func TestAnEmailMustNotDependOnWhoElseHasOrdered(t *testing.T) {
	for name, c := range companyStories {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(1) {
				l, r := tellWithSingle(seed, c.change)
				ids := map[string]string{}
				for _, f := range Conclude(l, []Record{r}).Faults {
					for _, found := range f.Causes {
						ids[f.Name] += found.ID
						require.Regexp(t, "orders alone|a single order", found.Emails[0].Detail)
					}
				}
				isDefect := strings.Contains(c.want, "/")
				require.Equal(t, either(isDefect, c.want, "/"), ids[facts.NoFault]+"/"+ids[r.Fault], "seed %d", seed)
				if !isDefect && c.want != "" {
					require.Contains(t, Exempted(l, r), c.want)
				}
			}
		})
	}
}

func TestTheFindingShowsBothVersionsAndABaselineAcceptsIt(t *testing.T) {
	l, _ := tellWithSingle(1, companyStories["the first name for all"].change)
	require.Regexp(t, `"Guten Tag Ann".*alone.*"Guten Tag Rex"`, Conclude(l, nil).Faults[0].Emails[0].Detail)
	for _, name := range []string{"the name of each batch", "one To for each batch"} {
		l, r := tellWithSingle(1, companyStories[name].change)
		l.Baseline = Baseline(l, nil)
		require.Equal(t, verify.Pass, Conclude(l, []Record{r}).Verdict, name)
	}
}

func TestASingleOrderThatShowsNothingIsListedAsNotTested(t *testing.T) {
	l, _ := tellWithSingle(1, companyStories["the first name for all"].change)
	ofSingle := func(text string) bool { return strings.Contains(text, "who else has ordered") }
	require.False(t, slices.ContainsFunc(Conclude(l, nil).NotTested, ofSingle))
	failed, silent := *l.Alone, *l.Alone
	failed.Skipped, silent.Rows = "it failed", nil
	for why, alone := range map[string]*Record{"it failed": &failed, "got no email": &silent, "workload": {Skipped: "workload"}} {
		l.Alone = alone
		result := Conclude(l, nil)
		require.Equal(t, verify.Pass, result.Verdict)
		require.Regexp(t, `who else has ordered \([^)]*`+why, fmt.Sprint(result.NotTested))
	}
}
