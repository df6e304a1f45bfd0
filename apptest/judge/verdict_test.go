package judge

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/fixture"
	"mailproof/apptest/record"
	"mailproof/harness/verify"
)

// story writes the record of a run, in which each thing takes 10 ms.
type story struct {
	Record
	*rand.Rand
	run int // 0 and 1 have no fault
}

const customers = 8

func customer(n int) string { return fmt.Sprintf("customer%d@example.com", n) }

func (s *story) broken() bool { return s.run == 2 }

func (s *story) pass(d time.Duration) int64 {
	s.Closed += d.Nanoseconds()
	return s.Closed
}

// send stores an email for recipients with commas between them. Its header names the last one.
func (s *story) send(to, subject, text string) *facts.Attempt {
	from, dot, end := s.pass(time.Millisecond), s.pass(time.Millisecond), s.pass(8*time.Millisecond)
	recipients := strings.Split(to, ",")
	for _, recipient := range recipients {
		id := int64(len(s.Rows) + 1)
		s.Rows = append(s.Rows, facts.Attempt{
			ID: id, Session: from, Transport: "smtp", Sender: "shop@shop.test", Recipient: recipient, Subject: subject,
			From: from, DotAt: dot, To: end, Stored: true, ReplyWritten: true, Code: 250,
		})
		s.Contents[id] = contentOf("Subject: x\r\n\r\n" + text)
	}
	return &s.Rows[len(s.Rows)-1]
}

// loseReply takes the reply from the last email.
func (s *story) loseReply() {
	for i := range s.Rows {
		if s.Rows[i].Session == s.Rows[len(s.Rows)-1].Session {
			s.Rows[i].ReplyWritten, s.Rows[i].Fault = false, "stored:drop"
		}
	}
}

// confirm sends the usual email of a customer.
func (s *story) confirm(n int) *facts.Attempt {
	return s.send(customer(n), fmt.Sprint("Order ", n), fmt.Sprint("Thank you for order ", n))
}

// each does something for all customers but some.
func (s *story) each(do func(n int), but ...int) {
	for n := 1; n <= customers; n++ {
		if !s.broken() || !slices.Contains(but, n) {
			do(n)
		}
	}
}

func (s *story) confirmAll(but ...int) { s.each(func(n int) { s.confirm(n) }, but...) }

// orders places all; in the run with a fault, some fail.
func (s *story) orders(failing ...int) {
	for n := 1; n <= customers; n++ {
		o := record.Order{Email: customer(n), From: s.pass(1), To: s.pass(1)}
		if s.broken() && slices.Contains(failing, n) {
			o.Failed = "exit status 22"
		}
		s.Orders = append(s.Orders, o)
	}
}

func (s *story) expect(but ...int) {
	for n := 1; n <= customers; n++ {
		if !slices.Contains(but, n) {
			s.Listed = append(s.Listed, record.Line{Recipient: customer(n)})
		}
	}
}

func (s *story) step(ahead time.Duration) {
	s.Steps, s.Followers = append(s.Steps, record.Step{At: s.pass(5 * time.Second), Ahead: ahead}), map[string]bool{"python3": true}
}

// nextDay moves the clock although nothing is awaited, as all runs but the first do.
func (s *story) nextDay() bool {
	if s.run > 0 {
		s.step(facts.Horizon)
		s.Swept = s.Closed
	}
	return s.run > 0
}

func (s *story) code() string { return fmt.Sprintf("%06d", s.IntN(1e6)) }

func (s *story) letters() string {
	return strings.Map(func(digit rune) rune { return digit - '0' + 'K' }, s.code())
}

// tell makes the three runs of a test.
func tell(seed uint64, settings Settings, plot func(*story)) (Learned, Record) {
	settings.Quiet, settings.Within, settings.Allow.Unavoidable = 2*time.Second, time.Minute, application.Any
	l := Learned{Settings: settings}
	for run, name := range []string{"no-fault-1", "no-fault-2", "fault"} {
		s := &story{Rand: rand.New(rand.NewPCG(seed, uint64(run))), run: run}
		s.Record = Record{Fault: name, Witness: "seen", Command: "mailproof test", Contents: map[int64]record.Content{}, Began: 1, Ordered: 2, Repaired: 2, Closed: 3}
		plot(s)
		l.Settings.Order, l.Settings.Expect = s.Orders != nil, s.Listed != nil
		l.Runs = append(l.Runs, s.Record)
	}
	broken := l.Runs[2]
	l.Runs = l.Runs[:2]
	return l, broken
}

type plots map[string]struct {
	want string
	plot func(s *story)
}

// judge requires that nothing is wrong without a fault, and compares the result of the fault.
func (all plots) judge(t *testing.T, settings Settings) {
	for name, c := range all {
		t.Run(name, func(t *testing.T) {
			var previous []Record
			for seed := range uint64(5) {
				l, r := tell(seed, settings, c.plot)
				runs := append(slices.Clone(l.Runs), r)
				if reflect.DeepEqual(runs, previous) {
					continue // most plots draw nothing
				}
				previous = runs
				require.NoError(t, Unclear(l))
				require.Empty(t, Conclude(l, nil).Faults)
				require.Equal(t, c.want, fixture.Counts(Judge(l, r)), "seed %d", seed)
			}
		})
	}
}

func TestOnlyAnOrderThatSucceededIsAPromise(t *testing.T) {
	plots{
		"its email is missing":           {"fail lost=1", func(s *story) { s.orders(); s.confirmAll(3) }},
		"it failed, and has no email":    {"pass failed=1", func(s *story) { s.orders(3); s.confirmAll(3) }},
		"it failed, and has an email":    {"pass failed=1", func(s *story) { s.orders(3); s.confirmAll() }},
		"one failed, another is missing": {"fail lost=1 failed=1", func(s *story) { s.orders(3); s.confirmAll(3, 4) }},
		"it failed, and has two": {"fail avoidable=1 failed=1", func(s *story) {
			s.orders(3)
			if s.confirmAll(); s.broken() {
				s.confirm(3)
			}
		}},
		"it failed, but expect lists it": {"fail lost=1 failed=1", func(s *story) { s.orders(3); s.expect(); s.confirmAll(3) }},
		"it was rolled back after its email": {"fail unexpected=1 failed=1", func(s *story) {
			s.orders(3)
			s.expect(map[bool]int{true: 3}[s.broken()])
			s.confirmAll()
		}},
		"it succeeded, and the application has forgotten it": {"fail lost=1", func(s *story) {
			s.orders()
			s.expect(map[bool]int{true: 3}[s.broken()])
			s.confirmAll(3)
		}},
		"it is always cancelled, and told so": {"pass others=1", func(s *story) {
			s.orders()
			s.expect(customers)
			for n := 1; n < customers; n++ {
				s.send(customer(n), "Your order is confirmed", "Thanks")
			}
			s.send(customer(customers), "Your order is cancelled", "Sorry")
		}},
		"the second email of an order is missing": {"fail lost=1", func(s *story) {
			s.orders()
			s.confirmAll()
			s.each(func(n int) { s.send(customer(n), "Your invoice", fmt.Sprint(n)) }, 5)
		}},
		"an apology does not replace the email": {"fail unexpected=1", func(s *story) {
			s.orders()
			if s.confirmAll(3); s.broken() {
				s.send(customer(3), "Something went wrong", "Sorry")
			}
		}},
		"ids shift after an order that failed": {"pass failed=1", func(s *story) {
			s.orders(3)
			id := 0
			s.each(func(n int) { id++; s.send(customer(n), fmt.Sprint("Order ", id), fmt.Sprint(id)) }, 3)
		}},
		"an id is given again after a rollback": {"pass failed=1", func(s *story) {
			s.orders(1)
			id := 1
			s.each(func(n int) {
				if s.send(customer(n), fmt.Sprint("Order ", id), fmt.Sprint(id)); s.broken() && n == 1 {
					s.loseReply()
					return
				}
				id++
			})
		}},
		"the address that is refused permanently": {"pass", func(s *story) {
			if s.confirmAll(3); s.broken() {
				s.Excused, s.Pending = []string{customer(3)}, new(1)
			}
		}},
		"the workload failed": {"invalid lost=1", func(s *story) {
			if s.confirmAll(3); s.broken() {
				s.WorkloadFailed = "exit status 1"
			}
		}},
	}.judge(t, Settings{Processes: true})
}

func TestEmailsAreToldApartWithoutSettings(t *testing.T) {
	names := strings.Fields("Ann Bob Cleo Dan Eve Finn Gus Hal Ida Joe Kim Lou")
	kinds := map[string]func(s *story, n int){
		"a code in the subject":   func(s *story, n int) { s.send(customer(n), s.code()+" is your code", "Hello") },
		"a code of letters":       func(s *story, n int) { s.send(customer(n), "Booking "+s.letters()+" confirmed", s.letters()) },
		"nothing but a code":      func(s *story, n int) { s.send(customer(n), s.letters(), "Hello") },
		"a script without spaces": func(s *story, n int) { s.send(customer(n), "验证码"+s.code()+"请勿泄露", "你好") },
		"a name that is drawn":    func(s *story, n int) { s.send(customer(n), "Welcome, "+names[s.IntN(len(names))], "Hello") },
		"a date after midnight": func(s *story, n int) {
			s.send(customer(n), "News of "+[]string{"Fri 31 Dec", "Sat 1 Jan"}[s.run/2], "Hello")
		},
		"a time in the text":            func(s *story, n int) { s.send(customer(n), "Receipt", fmt.Sprint("Sent at ", s.Closed, s.code())) },
		"no subject":                    func(s *story, n int) { s.send(customer(n), "", fmt.Sprint(n)) },
		"capitals in the address":       func(s *story, n int) { s.send(strings.ToUpper(customer(n)), "Receipt", fmt.Sprint(n)) },
		"a constant Bcc":                func(s *story, n int) { s.send("copies@books.test,"+customer(n), "Receipt", "Thanks") },
		"a constant Cc, and an own id":  func(s *story, n int) { s.send(customer(n)+",anna@books.test", fmt.Sprint("Order ", n), fmt.Sprint(n)) },
		"one subject twice, other text": func(s *story, n int) { s.send(customer((n+1)/2), "New comment", fmt.Sprint("Comment ", n)) },
		"two codes for each":            func(s *story, n int) { s.send(customer((n+1)/2), "Code "+s.code(), "Hello") },
		"all to one recipient":          func(s *story, n int) { s.send("ops@shop.test", fmt.Sprint("[FIRING] disk", n), s.code()) },
	}
	all := plots{}
	add := func(name, want string, plot func(*story)) {
		c := all[name]
		c.want, c.plot = want, plot
		all[name] = c
	}
	for name, send := range kinds {
		add(name+"/all arrive", "pass", func(s *story) { s.each(func(n int) { send(s, n) }) })
		add(name+"/one is lost", "fail lost=1", func(s *story) { s.each(func(n int) { send(s, n) }, 3) })
		add(name+"/one is written again", "fail avoidable=1", func(s *story) {
			if s.each(func(n int) { send(s, n) }); s.broken() {
				send(s, 3)
			}
		})
		add(name+"/a reply is lost", "pass unavoidable=1", func(s *story) {
			s.each(func(n int) {
				if send(s, n); s.broken() && n == 3 {
					s.loseReply()
				}
			})
			if s.broken() {
				send(s, 3)
			}
		})
	}
	all.judge(t, Settings{})
}

func TestExpectSaysWhatDiffersFromRunToRun(t *testing.T) {
	all := plots{}
	for name, draw := range map[string]func(s *story, n int) (record.Line, string){
		"recipients": func(s *story, n int) (record.Line, string) {
			return record.Line{Recipient: s.code() + "@x.test", Name: ""}, fmt.Sprint("Order ", n)
		},
		"recipients, and subject": func(s *story, n int) (record.Line, string) {
			return record.Line{Recipient: s.code() + "@x.test", Name: fmt.Sprint("Order ", n)}, ""
		},
		"codes": func(s *story, n int) (record.Line, string) {
			return record.Line{Recipient: customer(n), Name: ""}, "Code " + s.code()
		},
		"codes, and subject": func(s *story, n int) (record.Line, string) {
			return record.Line{Recipient: customer(n), Name: "Code " + s.code()}, ""
		},
	} {
		for want, copies := range map[string]int{"fail lost=1": 0, "pass": 1, "fail avoidable=1": 2, "fail unexpected=1": -1} {
			c := all[name+"/"+want]
			c.want, c.plot = want, func(s *story) {
				s.each(func(n int) {
					line, subject := draw(s, n)
					times := 1
					if s.broken() && n == 3 {
						times = copies
					}
					if times >= 0 {
						s.Listed = append(s.Listed, line)
					}
					for range max(times, -times) {
						s.send(line.Recipient, subject+line.Name, fmt.Sprint("Hello ", n))
					}
				})
			}
			all[name+"/"+want] = c
		}
	}
	all.judge(t, Settings{})
}

func TestEmailsOfAnotherKindAreNoFinding(t *testing.T) {
	plots{
		"a notice of each error": {"pass others=1", func(s *story) {
			if s.confirmAll(); s.broken() {
				s.send("anna@shop.test", "Order 3 failed", "451")
				s.send("anna@shop.test", "Order 3 failed", "451")
			}
		}},
		"the same with expect": {"pass others=1", func(s *story) {
			s.expect()
			if s.confirmAll(); s.broken() {
				s.send("anna@shop.test", "Order 3 failed", "451")
			}
		}},
		"a notice of each order, of which one is lost": {"pass", func(s *story) {
			s.confirmAll()
			s.each(func(int) { s.send("anna@books.test", "New order", "Have a look") }, 3)
		}},
		"a copy of each email for the archive, with expect": {"pass", func(s *story) {
			s.expect()
			s.confirmAll()
			s.each(func(n int) { s.send("anna@books.test", fmt.Sprint("Order ", n), "Copy") }, 3)
		}},
		"a Cc on one email, with expect": {"pass others=1", func(s *story) {
			s.expect()
			s.each(func(n int) { s.send(customer(n)+map[int]string{2: ",anna@books.test"}[n], "Receipt", fmt.Sprint(n)) })
		}},
		"a summary that the fault splits in two": {"pass others=1", func(s *story) {
			s.confirmAll()
			for _, n := range [][]int{{8}, {8}, {3, 5}}[s.run] {
				s.send("anna@books.test", "Summary", fmt.Sprint(n, " orders"))
			}
		}},
		"a warning that one run without a fault has": {"pass", func(s *story) {
			if s.confirmAll(); s.run == 1 {
				s.send("anna@books.test", "Slow start", "3 s")
			}
		}},
		"digests in changing numbers": {"pass others=2", func(s *story) {
			s.orders()
			s.each(func(n int) { s.send(customer(n), "Your updates", s.code()) })
			for range s.run {
				s.send(customer(2), "Your updates", s.code())
			}
		}},
		"a customer's digest that the fault splits in two": {"pass others=1", func(s *story) {
			s.each(func(n int) { s.send(customer(n), "You have 5 messages", "Log in") }, 3)
			if s.broken() {
				s.send(customer(3), "You have 2 messages", "Log in")
				s.send(customer(3), "You have 3 messages", "Log in")
			}
		}},
		"a good customer is no administrator": {"fail lost=1", func(s *story) {
			s.confirmAll()
			s.each(func(n int) { s.send(customer(1), fmt.Sprint("Order ", 100+n), fmt.Sprint(n)) }, 3)
		}},
		"a reminder on the next day": {"pass", func(s *story) {
			if s.confirmAll(); s.nextDay() {
				s.each(func(n int) { s.send(customer(n), "How was it?", "Tell us") })
			}
		}},
		"the same email again on the next day": {"pass", func(s *story) {
			if s.confirmAll(); s.nextDay() {
				s.confirmAll()
			}
		}},
		"the same, but only after a fault": {"fail avoidable=1", func(s *story) {
			if s.confirmAll(); s.nextDay() && s.broken() {
				s.confirm(3)
			}
		}},
		"tomorrow's orders do not excuse a duplicate": {"fail avoidable=1", func(s *story) {
			if s.confirmAll(); s.nextDay() {
				s.confirm(20)
			}
			if s.broken() {
				s.confirm(3)
			}
		}},
		"a reminder does not replace the email": {"fail lost=1", func(s *story) {
			s.orders()
			if s.confirmAll(3); s.nextDay() {
				s.each(func(n int) { s.send(customer(n), "How was it?", "Tell us") })
			}
		}},
		"a recipient whom only the fault brings": {"invalid others=1", func(s *story) {
			if s.confirmAll(); s.broken() {
				s.confirm(20)
			}
		}},
	}.judge(t, Settings{})
}

func TestEmailOfAnotherCustomerFails(t *testing.T) {
	plots{
		"recipients are kept": {"fail unexpected=1", func(s *story) {
			if s.confirmAll(4); s.broken() {
				s.send(customer(3)+","+customer(4), "Order 4", "Thank you for order 4")
			}
		}},
		"the same with codes": {"fail unexpected=1", func(s *story) {
			if s.each(func(n int) { s.send(customer(n), "Code "+s.code(), "Hello") }, 4); s.broken() {
				s.send(customer(3)+","+customer(4), "Code "+s.code(), "Hello")
			}
		}},
		"the text is kept": {"fail lost=1 unexpected=1", func(s *story) {
			if s.each(func(n int) { s.send(customer(n), "Receipt", fmt.Sprint("Order ", n)) }, 4); s.broken() {
				s.send(customer(4), "Receipt", "Order 3")
			}
		}},
		"the address is kept": {"fail lost=1 unexpected=1", func(s *story) {
			if s.confirmAll(4); s.broken() {
				s.send(customer(3), "Order 4", "Thank you for order 4")
			}
		}},
		"two are swapped": {"fail lost=2 unexpected=2", func(s *story) {
			if s.each(func(n int) { s.send(customer(n), "Code", "For "+customer(n)+": "+s.code()) }, 3, 4); s.broken() {
				s.send(customer(3), "Code", "For "+customer(4)+": "+s.code())
				s.send(customer(4), "Code", "For "+customer(3)+": "+s.code())
			}
		}},
		"a newsletter may be sent in batches": {"pass", func(s *story) {
			if s.each(func(n int) { s.send(customer(n), "News", "Hello") }, 3, 4); s.broken() {
				s.send(customer(3)+","+customer(4), "News", "Hello")
			}
		}},
		"each attempt takes a new number": {"pass unavoidable=1", func(s *story) {
			id := 0
			send := func(n int) { id++; s.send(customer(n), fmt.Sprint("Invoice ", id), "Hello") }
			s.each(func(n int) {
				if send(n); s.broken() && n == 3 {
					s.loseReply()
					send(n)
				}
			})
		}},
	}.judge(t, Settings{})
}

func TestFindingsWithoutAnyFault(t *testing.T) {
	tickets := func(s *story) {
		for n, name := range strings.Fields("Ann Bob Cleo Dan Eve Finn Gus Hal") {
			s.send(customer(n+1), "Your ticket for "+name, "Enjoy")
		}
	}
	for name, c := range (plots{
		"a cancelled order is emailed":    {"fail unexpected=1", func(s *story) { s.expect(3); s.confirmAll() }},
		"the same with names in subjects": {"fail unexpected=1", func(s *story) { s.expect(3); tickets(s) }},
		"expect lists one that is lost": {"fail lost=1", func(s *story) {
			s.confirmAll()
			s.expect()
			s.Listed = append(s.Listed, record.Line{Recipient: customer(20)})
		}},
		"an order has no email": {"fail lost=1", func(s *story) { s.orders(); s.confirmAll(); s.Rows = s.Rows[1:] }},
		"an order has only a reminder": {"fail lost=1", func(s *story) {
			s.orders()
			s.confirmAll()
			s.Rows = s.Rows[1:]
			s.step(facts.Horizon)
			s.each(func(n int) { s.send(customer(n), "How was it?", "Tell us") })
		}},
		"one run loses a second email": {"fail lost=1", func(s *story) {
			s.orders()
			s.confirmAll()
			s.each(func(n int) { s.send(customer(n), "Your invoice", fmt.Sprint(n)) })
			s.Rows = s.Rows[:len(s.Rows)-s.run]
		}},
		"each order is emailed twice": {"fail avoidable=8", func(s *story) { s.orders(); s.confirmAll(); s.confirmAll() }},
		"a second ticket is cancelled": {"fail unexpected=1", func(s *story) {
			s.each(func(n int) {
				s.Listed = append(s.Listed, record.Line{Recipient: customer(n), Name: s.confirm(n).Subject})
			})
			s.send(customer(3), "Order 30", "Thank you for order 30")
		}},
	}) {
		l, _ := tell(1, Settings{}, c.plot)
		require.NoError(t, Unclear(l), name)
		result := Conclude(l, nil)
		require.Equal(t, verify.Fail, result.Verdict, name)
		require.Equal(t, c.want, strings.Split(fixture.Counts(result.Faults[0]), " others")[0], name)
	}
}

func TestWorkloadAloneCannotSayWhatIsRight(t *testing.T) {
	for want, plot := range map[string]func(s *story){
		"the recipients differ": func(s *story) { s.each(func(n int) { s.send(s.code()+"@example.com", "Welcome", "Hello") }) },
		"sent different emails": func(s *story) { s.confirmAll(); s.Rows = s.Rows[s.run:] },
		"with the same text":    func(s *story) { s.confirmAll(); s.confirmAll() },
	} {
		l, _ := tell(1, Settings{}, plot)
		require.ErrorContains(t, Unclear(l), want)
	}
}

func TestMissingIsNotLost(t *testing.T) {
	retried := func(after time.Duration, ahead time.Duration) func(*story) {
		return func(s *story) {
			if s.confirmAll(3); s.broken() {
				s.pass(after)
				s.step(ahead)
				s.confirm(3)
			}
		}
	}
	silent := func(lasted time.Duration, but ...int) func(*story) {
		return func(s *story) {
			if s.confirmAll(but...); s.broken() {
				s.Silence = &record.Silence{Emails: 1, Lasted: lasted, Allowed: 5 * time.Minute}
			}
		}
	}
	pending := func(n int, but ...int) func(*story) {
		return func(s *story) { s.confirmAll(but...); s.Pending = new(5 + s.run/2*n) } // five jobs are for the next day
	}
	plots{
		"it comes after five minutes":               {"pass delayed=1", retried(0, 5*time.Minute)},
		"pending counts it":                         {"undecided late=1", pending(1, 3)},
		"pending counts one of two":                 {"fail lost=1 late=1", pending(1, 3, 4)},
		"pending counts one that has arrived":       {"fail again=1", pending(1)},
		"only the one on the silent connection":     {"pass", silent(time.Second, 3)},
		"others behind it, for five minutes":        {"fail lost=2", silent(5*time.Minute, 3, 4)},
		"others behind it, with a shorter --within": {"undecided lost=2", silent(time.Minute, 3, 4)},
		"the fault had no effect":                   {"invalid", func(s *story) { s.confirmAll(); s.Witness = "" }},
	}.judge(t, Settings{})
	plots{
		"after a within that the user wrote": {"fail late=1 delayed=1", retried(time.Minute, 5*time.Minute)},
		"within begins when the fault has ended": {"pass", func(s *story) {
			if s.confirmAll(3); s.broken() {
				s.Repaired = s.pass(50 * time.Second)
				s.pass(50 * time.Second)
				s.confirm(3)
			}
		}},
	}.judge(t, Settings{WithinWritten: true})
}

func TestClockCountsAsMovedOnlyWithEvidence(t *testing.T) {
	for name, c := range map[string]struct{ follows, slept, want bool }{
		"it was awake with the moved clock": {follows: true, want: true},
		"it slept through the steps":        {follows: true, slept: true},
		"one program is written in Go":      {},
	} {
		l, r := tell(1, Settings{}, func(s *story) {
			s.confirmAll(3)
			s.nextDay()
			s.Followers, s.Slept = map[string]bool{"python3": true, "worker": c.follows}, c.slept
		})
		result := Conclude(l, []Record{r})
		require.Equal(t, verify.Fail, result.Verdict, name)
		require.Equal(t, c.want, result.Faults[0].ClockMoved, name)
		require.Equal(t, c.want, strings.Contains(result.Faults[0].Reason, "moved forward"), name)
		require.Equal(t, "mailproof test --within 10m", result.Faults[0].LongerCommand, name)
	}
}

func TestFindingThatAStepMayHaveCausedIsCheckedAgain(t *testing.T) {
	for name, c := range map[string]struct {
		written, want bool
		after         func(s *story)
	}{
		"two workers send after the step":         {want: true, after: func(s *story) { s.confirm(3); s.confirm(3) }},
		"one from before the step is repeated":    {want: true, after: func(s *story) { s.confirm(3); s.confirm(2) }},
		"late only by the moved clock":            {written: true, want: true, after: func(s *story) { s.confirm(3) }},
		"the same, but no within was written":     {after: func(s *story) { s.confirm(3) }},
		"late in real time too, so late for sure": {written: true, after: func(s *story) { s.pass(time.Minute); s.confirm(3) }},
	} {
		l, r := tell(1, Settings{WithinWritten: c.written}, func(s *story) {
			if s.confirmAll(3); s.broken() {
				s.step(5 * time.Minute)
				c.after(s)
			}
		})
		m := facts.ModelOf(l)
		_, duplicate := facts.DuplicateAfterStep(m.Read((*facts.Record)(&r)))
		require.Equal(t, c.want, duplicate || facts.LateByStep(m.Read((*facts.Record)(&r))), name)
	}
}

func TestOnlyAFaultThatCouldHappenTakesPassAway(t *testing.T) {
	l, passed := tell(1, Settings{Serves: true, Open: true}, func(s *story) { s.confirmAll() })
	require.Contains(t, Conclude(l, []Record{passed}).Untested(), "that a new order gets its email after fault ("+NoOrder)
	noChild := Record{Fault: "killed-child", Kills: true, Skipped: "no child", Inapplicable: true}
	spared := Record{Fault: "stopped", Kills: true, Skipped: "web has kill: no"}
	result := Conclude(l, []Record{passed, noChild})
	require.Equal(t, verify.Pass, result.Verdict)
	require.Equal(t, Conclude(l, []Record{passed}).NotTested, result.NotTested)
	require.Equal(t, verify.SkippedRun, Conclude(l, []Record{noChild}).Verdict, "nothing was tested")
	result = Conclude(l, []Record{passed, spared})
	require.Equal(t, verify.SkippedRun, result.Verdict)
	require.Contains(t, result.NotTested[0], "web has kill: no; write order")
}
