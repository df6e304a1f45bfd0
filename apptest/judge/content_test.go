package judge

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/facts"
	"mailproof/apptest/fixture"
	"mailproof/apptest/record"
	"mailproof/harness/verify"
)

// draft is an email with all kinds of parts.
type draft struct {
	to, subject, name, link, code, more, end string
	files                                    []string
	noHTML                                   bool
}

func (s *story) token() string { return fmt.Sprintf("%016x%016x", s.Uint64(), s.Uint64()) }

func (s *story) draft(n int) draft {
	return draft{
		to: customer(n), subject: fmt.Sprint("Order ", n), name: strings.Fields("Ann Bob Cleo Dan Eve Finn Gus Hal")[n-1], code: s.code(),
		link:  fmt.Sprintf("http://127.0.0.1:%d/join/%s?lang=en&at=%d", 8000+s.run, s.token(), 1798370000000+s.Closed/1e6),
		files: []string{fmt.Sprint("%PDF invoice ", n, " %%EOF"), "%PDF terms %%EOF"}, end: "We look forward to seeing you.",
	}
}

func (s *story) post(d draft) {
	text := fmt.Sprintf("Hello %s, your code is %s. Open %s today. %s %s", d.name, d.code, d.link, d.more, d.end)
	raw := "Subject: " + d.subject + "\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\n"
	part := func(kind, data string) {
		raw += "--b\r\nContent-Type: " + kind + "\r\nContent-Transfer-Encoding: base64\r\n\r\n" + base64.StdEncoding.EncodeToString([]byte(data)) + "\r\n"
	}
	if part("text/plain", text); !d.noHTML {
		part("text/html", `<html><a href="`+strings.ReplaceAll(d.link, "&", "&amp;")+`">Join</a></html>`)
	}
	for _, data := range d.files {
		name, data, named := strings.Cut(data, "|")
		if !named {
			name, data = "a", name
		}
		part("application/pdf; name="+name+".pdf", data)
	}
	from := len(s.Rows)
	s.send(d.to, d.subject, "")
	for _, a := range s.Rows[from:] {
		s.Contents[a.ID] = contentOf(raw + "--b--\r\n")
	}
}

// drafts sends each customer's email after a change, which also sees the email before.
func drafts(change func(s *story, n int, d *draft, last draft)) func(*story) {
	return func(s *story) {
		s.orders()
		var last draft
		s.each(func(n int) {
			d := s.draft(n)
			change(s, n, &d, last)
			s.post(d)
			last = d
		})
	}
}

// inRun changes the fourth email of one run.
func inRun(run int, change func(d *draft, last draft)) func(*story) {
	return drafts(func(s *story, n int, d *draft, last draft) {
		if s.run == run && n == 4 {
			change(d, last)
		}
	})
}

const gift = " http://x.test/gift?ref=7"

// reject makes the last email a failed attempt.
func (s *story) reject() {
	a := &s.Rows[len(s.Rows)-1]
	a.Stored, a.Code, a.Fault = false, 451, "dot:451"
}

// onRetry has the fourth email rejected, and changed before its retry. Only that one has a third file and a second link.
func onRetry(change func(s *story, d *draft)) func(*story) {
	return drafts(func(s *story, n int, d *draft, _ draft) {
		d.more, d.end = fmt.Sprint("Gebühr ", n, "9,90 € am Montag, 31. März 14.30"), "We look forward to seeing you in our shop again."
		if n == 4 {
			d.files, d.more = append(d.files, "voucher|%PDF %%EOF"), d.more+gift
		}
		if n == 4 && s.broken() {
			s.post(*d)
			s.reject()
			change(s, d)
		}
	})
}

// retriedAs has the fourth email rejected, and retried with another text. # is the number of the order.
func retriedAs(to func(n int) string, first, second string) func(*story) {
	return func(s *story) {
		s.orders()
		s.each(func(n int) {
			send := func(text string) {
				s.send(to(n), fmt.Sprint("Order ", n), strings.ReplaceAll(text, "#", fmt.Sprint(n)))
			}
			if to(n) != customer(n) {
				s.confirm(n)
			}
			if send(first); s.broken() && n == 4 {
				s.reject()
				send(second)
			}
		})
	}
}

// withGuests sends each order's guest the token of its customer, or with a fault the fourth guest that of another order.
func withGuests(orderOfFourth int) func(*story) {
	return func(s *story) {
		s.orders()
		links := map[int]string{}
		s.each(func(n int) {
			links[n] = "Join http://x.test/j/" + s.token()
			s.send(customer(n), "Booked", links[n])
			link := either(s.broken() && n == 4, links[orderOfFourth], links[n])
			s.send(fmt.Sprintf("guest%d@example.org", n), "Invitation", link)
		})
	}
}

func toStaff(int) string { return staff }

// sends gives all customers one text.
func sends(text string) func(*story) {
	return func(s *story) {
		s.orders()
		s.each(func(n int) { s.send(customer(n), "Order", text) })
	}
}

// apology is a further email to the fourth customer, Dan.
func apology(text string) func(*story) {
	return func(s *story) {
		drafts(func(*story, int, *draft, draft) {})(s)
		if s.broken() {
			s.send(customer(4), "Delay", text)
		}
	}
}

// withColleagues sends each email to two. With a fault, the third colleague is rejected, and is left in the fourth.
func withColleagues(subject func(n int) string) func(*story) {
	return func(s *story) {
		s.orders()
		s.each(func(n int) {
			to := fmt.Sprintf("colleague%d@example.com,%s", n, customer(n))
			if s.broken() && n == 4 {
				to = "colleague3@example.com," + to
			}
			if s.send(to, subject(n), "Thanks"); s.broken() && n == 3 {
				s.Rows[len(s.Rows)-2].Stored = false
			}
		})
	}
}

// reminded sends a reminder for each due time that a step has passed.
func reminded(steps []time.Duration, due func(s *story) []time.Duration) func(*story) {
	return func(s *story) {
		s.orders()
		s.confirmAll()
		before := time.Duration(0)
		for _, ahead := range [][]time.Duration{nil, steps, {facts.Horizon}}[s.run] {
			if s.step(ahead); s.Swept == 0 {
				s.Swept = s.Closed
			}
			for _, d := range due(s) {
				if before < d && d <= ahead {
					s.each(func(n int) { s.send(customer(n), "Reminder", "Please pay") })
				}
			}
			before = ahead
		}
	}
}

func dueAfter(hours ...time.Duration) func(*story) []time.Duration {
	for i := range hours {
		hours[i] *= time.Hour
	}
	return func(*story) []time.Duration { return hours }
}

var largeSteps = []time.Duration{time.Hour, facts.Horizon}

// contentStories want the ids of the findings without a fault, a slash, and those with it.
var contentStories = plots{
	"no attachment":        {"/missing-attachment", inRun(2, func(d *draft, _ draft) { d.files = nil })},
	"one of two":           {"/missing-attachment", inRun(2, func(d *draft, _ draft) { d.files = d.files[1:] })},
	"empty attachment":     {"/missing-attachment", inRun(2, func(d *draft, _ draft) { d.files[0] = "" })},
	"empty without fault":  {"missing-attachment/", inRun(0, func(d *draft, _ draft) { d.files[0] = "" })},
	"truncated attachment": {"/missing-attachment", inRun(2, func(d *draft, _ draft) { d.files[0] = d.files[0][:17] })},
	"attached again":       {"/attachment-repeated", inRun(2, func(d *draft, _ draft) { d.files = slices.Repeat(d.files, 2) })},
	"no HTML":              {"/empty-text", inRun(2, func(d *draft, _ draft) { d.noHTML = true })},
	"truncated text":       {"/empty-text", inRun(2, func(d *draft, _ draft) { d.end = "We lo" })},
	"no link":              {"/missing-value", inRun(2, func(d *draft, _ draft) { d.link = "" })},
	"no token":             {"/missing-value", inRun(2, func(d *draft, _ draft) { d.link = "http://x.test/join/?lang=en&at=1" })},
	"undefined token":      {"/missing-value", inRun(2, func(d *draft, _ draft) { d.link = "http://x.test/join/undefined?lang=en&at=1" })},
	"no code":              {"/missing-value", inRun(2, func(d *draft, _ draft) { d.code = "" })},
	"None as the name":     {"/missing-value", inRun(2, func(d *draft, _ draft) { d.name = "None" })},
	"another's name":       {"/leaked-content", inRun(2, func(d *draft, last draft) { d.name = last.name })},
	"another's link":       {"/leaked-content", inRun(2, func(d *draft, last draft) { d.link = last.link })},
	"another's invoice":    {"/leaked-content", inRun(2, func(d *draft, last draft) { d.files = last.files })},
	"both invoices":        {"/leaked-content", inRun(2, func(d *draft, last draft) { d.files = append(d.files, last.files[0]) })},
	"a race for the link":  {"leaked-content/", inRun(1, func(d *draft, last draft) { d.link = last.link })},
	"a race for the name":  {"leaked-content/", inRun(0, func(d *draft, last draft) { d.name = last.name })},
	"a race for the file":  {"leaked-content/", inRun(0, func(d *draft, last draft) { d.files = last.files })},
	"another's invoice, rendered again": {"/leaked-content", drafts(func(s *story, n int, d *draft, _ draft) {
		if d.files[0] = fmt.Sprint("invoice-", n, "|", s.token()); s.broken() && n == 4 {
			d.files = append(d.files, "invoice-3|"+s.token())
		}
	})},
	"most are greeted as a later customer": {"leaked-content/leaked-content", drafts(func(_ *story, n int, d *draft, _ draft) {
		d.name = fmt.Sprint("User", []int{2, 3, 3, 5, 6, 6, 8, 8}[n-1])
	})},
	"a race for most tokens": {"leaked-content/leaked-content", drafts(func(s *story, n int, d *draft, last draft) {
		if d.link = "http://x.test/?token=" + s.token(); n > 1 && (n+s.run)%3 > 0 {
			d.link = last.link
		}
	})},
	"a code that stays": {"/leaked-content", drafts(func(s *story, n int, d *draft, last draft) {
		if s.broken() && n > 5 {
			d.code = last.code
		}
	})},
	"one reset token for all": {"leaked-content/leaked-content", drafts(func(s *story, n int, d *draft, last draft) {
		if d.link = last.link; n == 1 {
			d.link = "http://x.test/reset?token=" + s.token()
		}
	})},
	"a cached greeting":   {"leaked-content/leaked-content", drafts(func(_ *story, _ int, d *draft, _ draft) { d.name = customer(1) })},
	"attachments pile up": {"leaked-content/leaked-content", drafts(func(_ *story, _ int, d *draft, last draft) { d.files = append(d.files[:1], last.files...) })},
	"recipients pile up":  {"wrong-recipient/wrong-recipient", drafts(func(_ *story, _ int, d *draft, last draft) { d.to = strings.TrimPrefix(last.to+","+d.to, ",") })},
	"recipients pile up in a workload": {"wrong-recipient/wrong-recipient", func(s *story) {
		to := "archive@shop.test"
		s.each(func(n int) {
			to += fmt.Sprintf(",colleague%d@example.com", n)
			s.send(to+","+customer(n), fmt.Sprint("Order ", n), "Thanks")
		})
	}},
	"subscribers pile up": {"/wrong-recipient", func(s *story) {
		s.orders()
		s.confirmAll()
		for n, to := 0, "ann@example.org"; s.broken() && n < 6; n, to = n+1, to+fmt.Sprintf(",subscriber%d@example.org", n) {
			s.send(to, "News", "Sale")
		}
	}},
	"a customer is left over":  {"/wrong-recipient", inRun(2, func(d *draft, last draft) { d.to = last.to + "," + d.to })},
	"a colleague is left over": {"/wrong-recipient", withColleagues(func(n int) string { return fmt.Sprint("Order ", n) })},
	"a token in the path, beside the own address": {"/leaked-content", drafts(func(s *story, n int, d *draft, last draft) {
		if d.link = "http://x.test/p/" + s.token(); s.broken() && n > 1 {
			d.link, _, _ = strings.Cut(last.link, "?")
		}
		d.link += "?email=" + d.to
	})},
	"a token in the text": {"/leaked-content", drafts(func(s *story, n int, d *draft, last draft) {
		if d.more = "Ihr Schlüssel lautet " + s.token(); s.broken() && n == 4 {
			d.more = last.more
		}
	})},
	"a link in another place":                  {"/leaked-content", inRun(2, func(d *draft, last draft) { d.more = "Siehe " + strings.Replace(last.link, "join", "a/b", 1) })},
	"a name in another kind of email":          {"/leaked-content", apology("Entschuldigung, Cleo")},
	"names that are swapped":                   {"/leaked-content", inRun(2, func(d *draft, _ draft) { d.name = "Hal" })},
	"HTML as text":                             {"html-as-text/", sends("<p>Thank <b>you</b></p>")},
	"a placeholder":                            {"unfilled-template/", sends("Hello {{ name }}")},
	"Latin-1":                                  {"garbled-text/", sends("Viele GrÃ¼ÃŸe")},
	"a placeholder only with a fault":          {"/unfilled-template", inRun(2, func(d *draft, _ draft) { d.more = "{% endif %}" })},
	"a retry in another language":              {"/email-changed", onRetry(func(_ *story, d *draft) { d.end = "Wir freuen uns darauf, Sie bald bei uns zu sehen." })},
	"a retry with another amount":              {"/email-changed", onRetry(func(_ *story, d *draft) { d.more = strings.Replace(d.more, "49,90", "0,00", 1) })},
	"a retry without its accents":              {"/email-changed", onRetry(func(_ *story, d *draft) { d.more = strings.NewReplacer("ü", "?", "ä", "?").Replace(d.more) })},
	"a retry without the name":                 {"/email-changed", onRetry(func(_ *story, d *draft) { d.name = "friend" })},
	"a retry without an optional file":         {"/missing-attachment", onRetry(func(_ *story, d *draft) { d.files = d.files[:2] })},
	"a retry without an optional link":         {"/missing-value", onRetry(func(_ *story, d *draft) { d.more = strings.TrimSuffix(d.more, gift) })},
	"a retry in another currency":              {"/email-changed", retriedAs(customer, "Total: #9.90 €", "Total: $#9.90")},
	"a retry with another amount in lei":       {"/email-changed", retriedAs(customer, "Total de plata: #90 lei", "Total de plata: 0 lei")},
	"a retry with a placeholder of any syntax": {"/email-changed", retriedAs(customer, "Votre commande A#00 est en route", "Votre commande :number est en route")},
	"a retry that is encoded twice":            {"/email-changed", retriedAs(customer, "Viele Grüße aus dem Laden", "Viele Gr=C3=BC=C3=9Fe aus dem Laden")},
	"a retry to staff with another amount":     {"/email-changed", retriedAs(toStaff, "Refund $#", "Refund $0")},
	"a guest gets the token of another order":  {"/leaked-content", withGuests(3)},

	"a guest gets the token of the own order":     {"/", withGuests(4)},
	"a retry to staff that is the same":           {"/", retriedAs(toStaff, "Refund $#", "Refund $#")},
	"a retry on the next day":                     {"/", retriedAs(customer, "Versand am 28.12.26 aus dem Lager", "Versand am 29.12.26 aus dem Lager")},
	"a retry with a time before the amount":       {"/", retriedAs(customer, "Betalt 10:15:07 250 kr", "Betalt 10:15:09 250 kr")},
	"a retry whose only accent was that of a day": {"/", retriedAs(customer, "Su pedido llega el miércoles a la tienda", "Su pedido llega el jueves a la tienda")},
	"a retry with another recommended product": {"/", drafts(func(s *story, n int, d *draft, _ draft) {
		if d.more = "You may also like " + s.letters() + " for $4.50"; s.broken() && n == 4 {
			s.post(*d)
			s.reject()
			d.more = "You may also like " + s.letters() + " for $7.20"
		}
	})},
	"a retry that is the same": {"/", onRetry(func(*story, *draft) {})},
	"a retry with a new date, token and text": {"/", onRetry(func(s *story, d *draft) {
		d.link, d.code, d.end = s.draft(4).link, s.letters(), d.end+" Sorry for the delay."
		d.more = strings.Replace(d.more, "Montag, 31. März 14.30", "Dienstag, 1. April 09.05", 1)
	})},
	"a retry with a further item": {"/", onRetry(func(_ *story, d *draft) { d.more = "10,00 € und " + strings.Replace(d.more, "49,90", "59,90", 1) })},
	"a retry at another provider": {"/", func(s *story) {
		onRetry(func(_ *story, d *draft) { d.end, d.noHTML = "", true })(s)
		if s.broken() {
			s.Rows[4].Transport = "ses"
		}
	}},
	"a notice after a failed attempt and a cancellation": {"/", func(s *story) {
		onRetry(func(_ *story, d *draft) { d.files = nil })(s)
		if s.broken() {
			s.Cancels = []record.Cancel{{Email: customer(4), From: s.Rows[3].To, To: s.Rows[3].To, Failed: "exit status 1"}}
		}
	}},
	"one of two emails is not retried": {"/not-retried", func(s *story) {
		s.orders()
		s.each(func(n int) {
			if s.send(customer(n), "Receipt", "Paid: $10"); s.broken() && n == 4 {
				s.reject()
			}
			s.send(customer(n), "Receipt", "Shipping costs $4")
		})
	}},
	"a digest with other items": {"/", func(s *story) {
		s.orders()
		s.each(func(n int) {
			if n == 4 && s.run != 1 {
				s.send(customer(n), "Digest", "Sold for $10")
			}
			if n == 4 && s.broken() {
				s.reject()
			}
			s.send(customer(n), "Digest", "Sold for $25")
		})
	}},
	"a piece of a digest": {"/", func(s *story) {
		s.orders()
		s.each(func(n int) {
			if s.broken() && n == 4 {
				s.send(customer(n), "Digest", "See http://x.test/a")
				s.send(customer(n), "Digest", "See http://x.test/b")
			} else {
				s.send(customer(n), "Digest", "See http://x.test/a http://x.test/b")
			}
		})
	}},
	"an apology with the own name": {"/", apology("Entschuldigung, Dan")},
	"the own address, which a referral had": {"/", func(s *story) {
		s.orders()
		s.each(func(n int) {
			s.send(customer(n), "Welcome", fmt.Sprintf("%s was invited by %s", []string{"You", customer(n)}[s.run/2], customer(n%customers+1)))
		})
	}},
	"an id that is given again": {"/", func(s *story) {
		s.orders(3)
		s.each(func(n int) {
			id := n
			if s.broken() && n > 3 {
				id--
			}
			s.send(customer(n), "Order", fmt.Sprint("See http://x.test/orders/", id))
		})
	}},
	"a quantity after the word order": {"/", drafts(func(s *story, n int, d *draft, _ draft) {
		d.more = fmt.Sprint("Your order ", []int{1, 2, 3, 1, 1, 2, 7, 8}[n-1], " x tea")
	})},
	"seats that are left, in a burst": {"/", drafts(func(s *story, n int, d *draft, _ draft) {
		d.more = fmt.Sprint("Seats left: ", 1500-max(n, s.run/2*customers))
	})},
	"names that recur, beside own values": {"/", drafts(func(s *story, n int, d *draft, _ draft) {
		d.name = fmt.Sprint([]string{"花子", "太郎", "陽菜", "翔太", "一郎"}[n%5], " ", s.token(), " ", s.token(), " ", 100*s.run+min(n, s.run+1))
	})},
	"a price that many pay, beside own values": {"/", drafts(func(s *story, n int, d *draft, _ draft) {
		d.more = fmt.Sprint(s.token(), " ", s.code(), " ", []int{n, 10 + n, 99}[s.run], ",99")
	})},
	"a text for all goes to several": {"/", withColleagues(func(int) string { return "Order" })},
	"an alert quotes a template": {"/", func(s *story) {
		sends("Thanks")(s)
		if s.broken() {
			s.send("admin@shop.test", "Error", "in {% block content %}")
		}
	}},

	"two schedulers":  {"reminder-repeated/", reminded(SmallSteps(), dueAfter(24, 24))},
	"scheduled again": {"/reminder-repeated", reminded(largeSteps, func(s *story) []time.Duration { return dueAfter(24, 24)(s)[:s.run] })},

	"two due times":         {"/", reminded(SmallSteps(), dueAfter(12, 24))},
	"both in a large step":  {"/", reminded(largeSteps, dueAfter(12, 24))},
	"codes equal by chance": {"/", inRun(2, func(d *draft, last draft) { d.code = last.code })},
	"an apology is added":   {"/", inRun(2, func(d *draft, _ draft) { d.more = "Sorry for the delay." })},
	"a token of letters":    {"/", inRun(2, func(d *draft, _ draft) { d.link, d.code = "http://x.test/join/abcdef?lang=en&at=1", "abc" })},
	"short codes":           {"/", drafts(func(_ *story, _ int, d *draft, _ draft) { d.code = "10" + d.code[:2] })},
	"random names":          {"/", drafts(func(s *story, _ int, d *draft, _ draft) { d.name = s.draft(1 + s.IntN(customers)).name })},
	"a copy for the admin":  {"/", drafts(func(_ *story, _ int, d *draft, _ draft) { d.to += ",anna@shop.test" })},
	"a referral":            {"/", drafts(func(_ *story, n int, d *draft, _ draft) { d.more = "Invited by " + customer(max(1, n-1)) })},
	"optional parts": {"/", drafts(func(s *story, n int, d *draft, _ draft) {
		d.files, d.more = []string{"terms", "map", "menu"}[:(n+s.run)%4], []string{"", "http://x.test/gift?ref=None", "http://x.test/gift?ref=7"}[(n+s.run)%3]
	})},
	"times, prices and counters in a burst": {"/", drafts(func(s *story, n int, d *draft, _ draft) {
		if s.broken() {
			n = 3
		}
		d.more = fmt.Sprintf("Sent 11:30:0%d for %[1]d.99 as number %[1]d http://x.test/?t=179837000%[1]d", n)
	})},
	"a coupon and terms of each process": {"/", drafts(func(s *story, n int, d *draft, last draft) {
		if d.more, d.files[1] = "Use the code "+s.code()+" at http://x.test/sale/"+s.token(), "%PDF"+s.code()+"%%EOF"; n > 1 && (n != 5 || !s.broken()) {
			d.more, d.files[1] = last.more, last.files[1]
		}
	})},
	"batches that only the fault fills": {"/", drafts(func(s *story, n int, d *draft, last draft) {
		if d.more = "Ref " + s.token() + " http://x.test/?batch=" + s.token(); s.broken() && n > 1 {
			d.more = last.more
		}
	})},
	"a file that differs only by its time": {"/", drafts(func(s *story, _ int, d *draft, _ draft) {
		if !s.broken() {
			s.pass(2 * time.Second)
		}
		d.files = []string{fmt.Sprint("%PDF", s.run, s.Closed/1e9, "%%EOF")}
	})},
	"more customers than names": {"/", drafts(func(s *story, n int, _ *draft, _ draft) {
		if d := s.draft(n); s.broken() {
			d.to, d.subject = customer(n+customers), fmt.Sprint("Order ", n+customers)
			s.Orders = append(s.Orders, record.Order{Email: d.to, From: s.pass(1), To: s.pass(1)})
			s.post(d)
		}
	})},
	"a link for each team": {"/", drafts(func(_ *story, n int, d *draft, last draft) {
		if n == 2 {
			d.link = last.link
		}
	})},
	"another kind with the same subject": {"/", func(s *story) {
		s.each(func(n int) { s.send(customer(n), "Order", fmt.Sprint("See http://x.test/orders/", n)) })
		if s.broken() {
			s.send(customer(3), "Order", "Sorry for the delay")
		}
	}},
}

func TestContentIsComparedWithTheRunsWithoutAFault(t *testing.T) {
	for name, c := range contentStories {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(2) {
				l, r := tell(seed, Settings{}, c.plot)
				ids := map[string]string{}
				for _, f := range Conclude(l, []Record{r}).Faults {
					for _, found := range f.Causes {
						ids[f.Name] += found.ID
					}
				}
				require.Equal(t, c.want, ids[facts.NoFault]+"/"+ids[r.Fault], "seed %d", seed)
			}
		})
	}
}

func TestAFallbackCanBeAccepted(t *testing.T) {
	l, r := tell(1, Settings{}, contentStories["no attachment"].plot)
	require.Equal(t, verify.Fail, Judge(l, r).Verdict)
	l.Baseline = Baseline(l, []Record{r})
	require.Equal(t, verify.Pass, Judge(l, r).Verdict)
	l.Baseline, l.Settings.Allow.Unexpected = nil, 1
	require.Equal(t, verify.Pass, Judge(l, r).Verdict)
}

func TestCopiesWithAnotherTokenAreANote(t *testing.T) {
	for old, notes := range map[string]int{"join/": 1, "at=1798": 0} {
		f := Judge(tell(1, Settings{}, drafts(func(s *story, n int, d *draft, _ draft) {
			if s.broken() && n == 4 {
				s.post(*d)
				s.loseReply()
				d.link = strings.Replace(d.link, old, old+"000", 1)
			}
		})))
		require.Equal(t, "pass unavoidable=1", fixture.Counts(f))
		require.Len(t, f.Notes, notes)
	}
}

func TestCopiesOfAReminderAfterALargeStepAskForSmallOnes(t *testing.T) {
	l, _ := tell(1, Settings{}, reminded(largeSteps, dueAfter(12, 24)))
	require.True(t, NeedsSmallSteps(facts.ModelOf(l)))
	require.Contains(t, fmt.Sprint(Conclude(l, nil).Notes), "several times")
	l, _ = tell(1, Settings{}, reminded(largeSteps, dueAfter(24)))
	require.False(t, NeedsSmallSteps(facts.ModelOf(l)))
}

func TestOlderRecordsSayThatContentWasNotChecked(t *testing.T) {
	s := fixture.ReadCase(t, savedRecords+"control.json.gz")
	require.Contains(t, fmt.Sprint(Conclude(s.Learned, s.Records).Notes), "Content was not checked")
}

func TestDirectEvidenceWinsOverAComparison(t *testing.T) {
	const (
		html, plain = "Content-Type: text/html\r\n\r\n", "Content-Type: text/plain; charset=utf-8\r\n\r\n"
		words       = "Thank you, we have your order."
		page        = "<html><body><p>" + words + "</p></body></html>"
	)
	for name, c := range map[string]struct {
		usual, retried string
		id, former     defect
	}{
		"HTML as text":             {html + page, plain + page, htmlAsText, emptyText},
		"a placeholder for a link": {plain + words + gift, plain + words + " {{ link }}", unfilledTemplate, missingValue},
		"HTML without its tags":    {html + page, plain + words, emailChanged, emptyText},
		"text as HTML":             {plain + words, html + words, emailChanged, emptyText},
		"a flaw that all have":     {plain + "{{ name }}" + gift, plain + "{{ name }}", missingValue, missingValue},
	} {
		t.Run(name, func(t *testing.T) {
			l, r := tell(1, Settings{}, func(s *story) {
				s.orders()
				s.each(func(n int) {
					send := func(raw string) {
						s.send(customer(n), "Order", "")
						s.Contents[s.Rows[len(s.Rows)-1].ID] = contentOf("Subject: Order\r\n" + raw)
					}
					send(c.usual)
					if s.broken() && n == 4 {
						s.reject()
						send(c.retried)
					}
				})
			})
			found := Judge(l, r).Causes
			require.Len(t, found, 1)
			require.EqualValues(t, c.id, found[0].ID)

			l.Baseline = []record.Known{{ID: string(c.former), Faults: []string{r.Fault}}}
			require.Equal(t, verify.Pass, Judge(l, r).Verdict, "an earlier baseline accepts it")
		})
	}
}
