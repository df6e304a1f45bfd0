package judge

import (
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"mailproof/internal/apptest/content"
	"mailproof/internal/apptest/facts"
)

// Counting cannot tell a token from the id of a batch that had one email without a fault. What the email calls it can.
var (
	technical = regexp.MustCompile(`(?i)(?:\b|_)(?:utm_\w+|(?:batch|run|trace|worker|process|pid|host|server|instance|build|version|campaign|mailing|error|attempt)(?:e?s|_?id)?)(?:\b|_)`)
	offer     = regexp.MustCompile(`(?i)coupon|promo|discount`)
	access    = regexp.MustCompile(`(?i)reset|verif|confirm(?:\b|_|ation_token)|activat|magic|log-?in|sign.?in|password|one-time|\botp\b`)
	tokenKey  = regexp.MustCompile(`(?i)\?(?:\w*token|key|code|secret|t)$`)
	greeting  = regexp.MustCompile(`(?i)\b(?:hi|hello|hey|dear|hallo|hola|bonjour)(?: customer| user)?$`)
	reference = regexp.MustCompile(`(?i)\b(?:order|invoice|receipt|booking|ticket|customer|user|account)s?(?: number| no| id)?$`)
	document  = regexp.MustCompile(`(?i)invoice|receipt|ticket|order|statement|payslip`)
	private   = regexp.MustCompile(`(?i)(?:token|unsubscribe|/(?:order|invoice|ticket|booking|invite|account)s?)$`)
	digits    = regexp.MustCompile(`\d+`)
	customerN = regexp.MustCompile(`(?i)customer\d+`)
)

// unlikely is the probability below which equal codes in a run are no chance.
const unlikely = 2e-5

// incidental reports whether a value says when or by what an email was sent, not to whom.
func incidental(p content.Part) bool {
	return content.Blank(p.Value) || p.Type != content.InFile && content.IsTime(p.Value) || technical.MatchString(p.Label)
}

// credential reports whether the email says that a value gives access to an account.
func credential(p content.Part) bool {
	return access.MatchString(p.Label) && (p.Code || p.Type == content.InLink && (!strings.Contains(p.Label, "?") || tokenKey.MatchString(p.Label)))
}

// holdings has for each slot and value the first message of each customer who got it, by time.
type holdings map[content.Slot]map[string][]*message

func holdingsOf(messages []*message) holdings {
	h := holdings{}
	for _, s := range messages {
		for _, p := range s.parts {
			if incidental(p) || p.Type == content.InFile && slices.ContainsFunc(s.Files, func(f content.File) bool { return f.Digest == p.Value && f.Size == 0 }) {
				continue
			}
			if h[p.Slot] == nil {
				h[p.Slot] = map[string][]*message{}
			}
			if !holds(h[p.Slot][p.Value], s.of.Recipient) {
				h[p.Slot][p.Value] = append(h[p.Slot][p.Value], s)
			}
		}
	}
	return h
}

func holds(holders []*message, customer string) bool {
	return slices.ContainsFunc(holders, func(s *message) bool { return s.of.Recipient == customer })
}

// slotFacts say how the values of a slot were spread over the customers without a fault.
type slotFacts struct {
	// alone and shared count the customers' values that nobody else had, and that some others had too.
	// stable counts those of alone that the customer had in both runs.
	alone, shared, stable int
	// erratic is true if other customers shared values in the second run than in the first.
	erratic bool
	// numbered is true if each value has the $N of a customer, and more than a third went to that one.
	numbered bool
	// self and other count the values that name their recipient, and another customer.
	self, other int
	// space estimates how many values are possible.
	space float64
}

// own reports whether each customer has a value of their own, but for what looks like a race.
func (f slotFacts) own() bool {
	return f.alone >= 2*facts.Several && (f.shared == 0 || f.erratic && f.alone >= 2*f.shared)
}

func (t *template) learnSlots() {
	t.slots = map[content.Slot]slotFacts{}
	for _, h := range t.held {
		for slot := range h {
			t.slots[slot] = t.factsOf(slot)
		}
	}
}

func (t *template) factsOf(slot content.Slot) slotFacts {
	f, sharers, values := slotFacts{}, [2]map[string]bool{{}, {}}, map[string]bool{}
	numbers, all := map[string]bool{}, true
	for i, h := range t.held {
		for value, holders := range h[slot] {
			var names []string
			for _, s := range holders {
				if names = append(names, s.of.Recipient); isNamed(value, s.of.Recipient) {
					f.self++
				} else if customerN.MatchString(value) {
					f.other++
				}
			}
			switch slices.Sort(names); {
			case len(holders) == t.customers: // a constant beside the customer's own, such as the terms beside the invoice
				continue
			case len(holders) > 1:
				f.shared, sharers[i][strings.Join(names, " ")] = f.shared+len(holders), true
			case holds(t.held[1-i][slot][value], names[0]):
				f.alone, f.stable = f.alone+1, f.stable+1
			default:
				f.alone++
			}
			values[value] = true
			if slices.ContainsFunc(names, func(name string) bool { return hasNumber(value, name) }) {
				numbers[value] = true
			}
			all = all && slices.ContainsFunc(t.samples, func(s *message) bool { return hasNumber(value, s.of.Recipient) })
		}
	}
	f.erratic = len(t.held[0]) > 0 && len(t.held[1]) > 0 && !maps.Equal(sharers[0], sharers[1])
	f.numbered, f.space = all && len(numbers) >= facts.Several && facts.Several*len(numbers) > len(values), spaceOf(values)
	return f
}

// spaceOf multiplies the numbers of characters seen at each position, so a prefix or a counter adds little.
func spaceOf(values map[string]bool) float64 {
	space := 1.0
	for i := 1; i <= 64; i++ {
		seen := map[byte]bool{}
		for v := range values {
			if len(v) >= i {
				seen[v[len(v)-i]] = true
			}
		}
		space *= float64(max(1, len(seen)))
	}
	return space
}

func isNamed(value, customer string) bool {
	name := customerN.FindString(value)
	return name != "" && strings.HasPrefix(customer, strings.ToLower(name)+"@")
}

func hasNumber(value, customer string) bool {
	n, err := strconv.Atoi(digits.FindString(value))
	return err == nil && n > 0 && n == facts.CustomerNumber(customer)
}

// spread is the messages of one kind in the run that is judged.
type spread struct {
	*facts.Run
	usual *template
	group []*message
	held  holdings
}

// leaks finds the messages that have a value of another customer.
func leaks(r *facts.Run, usual *template, group []*message) map[*message]cause {
	const advice = "Build each email from its own data. Look for a message, list, template context, cache or file name that two emails share: " +
		"between threads, or left over from the email before."
	x, found := spread{r, usual, group, holdingsOf(group)}, map[*message]cause{}
	piled := x.piledUp()
	for _, s := range group {
		for _, p := range s.parts {
			if p.Type == content.InEnvelope {
				if piled[p.Slot] && p.Value == s.of.Recipient && facts.TransactionOf(x.held[p.Slot][p.Value][0].row) != facts.TransactionOf(s.row) && len(s.of.With) > 0 {
					found[s] = because(wrongRecipient, "each email also goes to the recipients of the one before", advice)
				}
			} else if why := x.foreign(s, p, piled[p.Slot]); why != "" {
				found[s] = because(leakedValue, "it has "+showPart(p)+", "+why, advice)
				break
			}
		}
	}
	return found
}

// foreign says what shows that a part is another customer's, "" if nothing does.
func (x spread) foreign(s *message, p content.Part, piled bool) string {
	holders, f, me := x.held[p.Slot][p.Value], x.usual.slots[p.Slot], s.of.Recipient
	if len(holders) == 0 || isNamed(p.Value, me) || slices.ContainsFunc(s.of.With, func(address string) bool { return reads(x.Run, address) }) {
		return ""
	}
	greeted := greeting.MatchString(p.Label)
	if customerN.MatchString(p.Value) && (greeted && x.Order || f.self >= facts.Several && (f.other == 0 || f.erratic && f.self > f.other)) {
		for customer := range x.Promises {
			if isNamed(p.Value, customer) {
				return "which belongs to " + customer
			}
		}
	}
	// Test data that is picked from a list by $N repeats when there are more orders than without a fault.
	if f.stable > 0 && slices.ContainsFunc(holders, func(o *message) bool { return !x.GetsOwnEmails(o.of.Recipient) || x.OrdersBy(o.of.Recipient) > 1 }) {
		return ""
	}
	owner := x.ownerOf(p)
	if owner != "" && owner != me && greeted && f.stable == f.alone && f.own() && x.OrdersFailed()+len(x.Repeats) == 0 {
		return "which belongs to " + owner
	}
	first := holders[max(0, slices.IndexFunc(holders, func(o *message) bool {
		return o.of.Recipient == owner || f.numbered && hasNumber(p.Value, o.of.Recipient)
	}))]
	// An id, and whatever is made from it, is given again after a rollback.
	if first.of.Recipient == me || (f.stable > 0 || p.Type == content.InFile) && (x.OrderFailed(me) || x.OrderFailed(first.of.Recipient) || x.WorkloadFailed != "") {
		return ""
	}
	if piled && !x.constant(p) || x.personal(s, first, p) {
		return "which " + first.of.Recipient + " got too"
	}
	return ""
}

// ownerOf is the only customer who had a value in both runs without a fault.
func (x spread) ownerOf(p content.Part) (owner string) {
	for _, s := range x.usual.held[0][p.Slot][p.Value] {
		if holds(x.usual.held[1][p.Slot][p.Value], s.of.Recipient) {
			if owner != "" {
				return ""
			}
			owner = s.of.Recipient
		}
	}
	return owner
}

// constant reports whether all customers had a value without a fault.
func (x spread) constant(p content.Part) bool {
	return max(len(x.usual.held[0][p.Slot][p.Value]), len(x.usual.held[1][p.Slot][p.Value])) == x.usual.customers
}

// personal reports whether neither design nor chance explains that two messages have one value.
func (x spread) personal(s, first *message, p content.Part) bool {
	f := x.usual.slots[p.Slot]
	// A link that differs in something else may be the customer's own.
	decisive := p.Code || p.Type == content.InLink && p.Name != "" && (slices.Contains(first.Links, p.Link) || tokenKey.MatchString(p.Label) && !otherToken(s, p))
	switch {
	case x.Order && decisive && credential(p) && x.random(p) && (content.IsToken(p.Value) || x.beyondChance(s, first, p)):
		return true
	case x.constant(p), offer.MatchString(p.Label) && f.shared > 0:
		return false
	case x.Order && f.numbered && (greeting.MatchString(p.Label) || f.erratic && reference.MatchString(p.Label)):
		return true
	case x.Order && f.erratic && decisive && content.IsToken(p.Value) && x.random(p) && private.MatchString(p.Label):
		return true // in a race that hits most customers
	case !f.own(), x.besideOwn(s, p):
		return false
	case p.Type == content.InFile: // one that differs only by its time is equal in a burst
		return 2*f.stable > f.alone || document.MatchString(p.Label) || f.shared == 0 && x.usual.hadBurst()
	case p.Type == content.InFileName:
		return 2*f.stable > f.alone && x.ownerOf(p) != "" && (document.MatchString(p.Label) || len(s.Files) > len(x.usual.samples[0].Files))
	case 2*f.stable > f.alone && x.ownerOf(p) != "": // a bare number may be a count or a price
		return decisive && !strings.Contains(p.Label, "?") || reference.MatchString(p.Label) || greeting.MatchString(p.Label) ||
			content.IsToken(p.Value) || decisive && tokenKey.MatchString(p.Label) || p.Type == content.InText && facts.Shape(p.Value) == p.Value
	}
	return decisive && x.beyondChance(s, first, p)
}

// besideOwn reports whether a value can be the constant that all samples have in this slot, which may change with
// the day or the process: the message still has its own values, and no more than usual.
func (x spread) besideOwn(s *message, p content.Part) bool {
	sample := x.usual.samples[0]
	own := func(s *message, h holdings) int {
		return len(slices.DeleteFunc(s.values(p.Slot), func(v string) bool { return len(h[p.Slot][v]) != 1 }))
	}
	return len(s.values(p.Slot)) <= len(sample.values(p.Slot)) && own(s, x.held) >= max(1, own(sample, x.usual.held[sample.run]))
}

// hadBurst reports whether three samples came within a second, so that two of them have the same time.
func (t *template) hadBurst() bool {
	for i := 2; i < len(t.samples); i++ {
		if a, b := t.samples[i-2], t.samples[i]; a.run == b.run && facts.Since(b.row.From, a.row.From) < time.Second {
			return true
		}
	}
	return false
}

func otherToken(s *message, p content.Part) bool {
	return slices.ContainsFunc(s.parts, func(q content.Part) bool {
		return q.Link == p.Link && q.Name != "" && q.Value != p.Value && content.IsToken(q.Value)
	})
}

// random is false for a value that both runs without a fault had, such as a fixed code for tests.
func (x spread) random(p content.Part) bool {
	a, b := x.usual.held[0][p.Slot], x.usual.held[1][p.Slot]
	return a != nil && b != nil && (a[p.Value] == nil || b[p.Value] == nil)
}

// beyondChance compares the number of equal values in a slot with what random ones would give.
func (x spread) beyondChance(s, first *message, p content.Part) bool {
	n, equal := 0, 0
	for value, holders := range x.held[p.Slot] {
		if value == p.Value || len(value) == len(p.Value) && !x.constant(content.Part{Slot: p.Slot, Value: value}) {
			n, equal = n+len(holders), equal+len(holders)-1
		}
	}
	pairs := float64(n*(n-1)) / 2
	injected := slices.DeleteFunc(slices.Clone(x.Rows), func(a facts.Attempt) bool { return a.Fault == "" })
	if slices.ContainsFunc(injected, func(a facts.Attempt) bool { return facts.RecipientOf(a) == first.of.Recipient && a.ID+1 == s.row.ID }) {
		pairs = float64(len(injected)) // it directly follows a failed attempt with this value
	}
	space := x.usual.slots[p.Slot].space
	if credential(p) && len(x.held[p.Slot][p.Value]) > facts.Several { // too few different ones for an estimate
		space = max(space, math.Pow(10, float64(min(len(p.Value), 6))))
	}
	orderings, _ := math.Lgamma(float64(equal + 1))
	return len(p.Value) >= 4 && float64(equal)*math.Log(pairs/space)-orderings < math.Log(unlikely)
}

func (s *message) values(slot content.Slot) (values []string) {
	for _, p := range s.parts {
		if p.Slot == slot && p.Value != "" {
			values = append(values, p.Value)
		}
	}
	slices.Sort(values)
	return slices.Compact(values)
}

// piledUp finds the files and recipients that accumulate: several emails in a row each have all those of the one
// before, and one that nobody had yet. Optional attachments do not go on like that.
func (x spread) piledUp() map[content.Slot]bool {
	piled := map[content.Slot]bool{}
	for slot, held := range x.held {
		if slot.Type != content.InFile && slot.Type != content.InFileName && (slot.Type != content.InEnvelope || !x.Order) {
			continue
		}
		length, emails, grown, longest := map[string]int{}, map[facts.Transaction]bool{}, 0, 0
		for _, s := range x.group {
			if emails[facts.TransactionOf(s.row)] {
				continue
			}
			emails[facts.TransactionOf(s.row)] = true
			all := s.values(slot)
			old := slices.DeleteFunc(slices.Clone(all), func(v string) bool { return len(held[v]) > 0 && held[v][0] == s })
			if len(old) < len(all) {
				n := length[strings.Join(old, " ")] + 1
				length[strings.Join(all, " ")], grown, longest = n, grown+1, max(longest, n)
			}
		}
		piled[slot] = longest >= facts.Several && grown > facts.Several && 2*grown > len(emails)
	}
	return piled
}
