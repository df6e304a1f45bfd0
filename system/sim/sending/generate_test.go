package sending

import (
	"slices"
	"strings"
	"time"

	"pgregory.net/rapid"

	"mailproof/system/contract"
	"mailproof/system/delivery"
)

// lastStart is when the last behaviour, group or choice may begin.
const lastStart = 2 * time.Minute

const (
	ms  = time.Millisecond
	sec = time.Second
)

// below draws each number below n equally often. rapid's own integers favour small values, and so would
// favour the first entries of each list.
func below(t *rapid.T, n int) int {
	value := 0
	for range 16 {
		value *= 2
		if rapid.Bool().Draw(t, "bit") {
			value++
		}
	}
	return value % n
}

func oneOf[T any](t *rapid.T, values ...T) T { return values[below(t, len(values))] }

func oneIn(t *rapid.T, n int) bool { return below(t, n) == 0 }

// startTime is often the start of a group or shortly after it, where a fault meets emails.
func startTime(t *rapid.T, groups []group) time.Duration {
	if len(groups) > 0 && oneIn(t, 2) {
		return oneOf(t, groups...).At + oneOf(t, 0, 0, 500*ms, 2*sec, 5*sec)
	}
	return oneOf(t, 0, time.Duration(below(t, int(lastStart/sec)))*sec)
}

var schedules = rapid.Custom(func(t *rapid.T) schedule {
	s := schedule{
		Monolith:  oneIn(t, 2),
		Processes: oneOf(t, 1, 1, 2),
		Policy:    oneOf(t, delivery.AtLeastOnce, delivery.AtMostOnce, delivery.Idempotent),
		Backup:    !oneIn(t, 3),
	}
	servers := []int{primary}
	if s.Backup {
		servers = []int{primary, primary, backup}
	}
	for i := range 1 + below(t, 4) {
		s.Customers = append(s.Customers, drawGroup(t, s, string(rune('a'+i))))
	}
	for range 1 + below(t, 4) {
		s.Behaviours = append(s.Behaviours, drawBehaviour(t, s, oneOf(t, servers...)))
	}
	if oneIn(t, 2) { // a provider far away, to which the lanes open many connections
		s.Behaviours = append(s.Behaviours, behaviour{Until: forever, Action: delays, Stage: atDot, Delay: oneOf(t, 200*ms, 700*ms)})
	}
	if oneIn(t, 2) { // after a lull, which finds the system as the trouble has left it
		late := drawGroup(t, s, "z")
		late.At = oneOf(t, s.Behaviours...).From + oneOf(t, 30*sec, 70*sec)
		s.Customers = append(s.Customers, late)
	}
	if oneIn(t, 4) {
		s.StatedRate[oneOf(t, slices.Compact(slices.Clone(servers))...)] = oneOf(t, 1.0, 5, 14)
	}
	if oneIn(t, 4) {
		s.NoSuchUser = []string{drawRecipient(t, s)}
	}
	for s.Backup && oneIn(t, 5) {
		s.Choices = append(s.Choices, choice{startTime(t, nil), oneOf(t, "backup", "backup", "primary", "auto")})
	}
	if oneIn(t, 3) {
		s.Behaviours = append(s.Behaviours, drawEveryday(t, s, oneOf(t, servers...)))
	}
	return s
})

const (
	idleTimeout   = "451 4.4.2 Timeout waiting for data from client." // Amazon SES
	milterIsGone  = "451 4.7.1 Service unavailable - try again later"
	soundsTooFast = "454 Temporary service failure"
)

// drawEveryday draws what a server does that accepts every email.
func drawEveryday(t *rapid.T, s schedule, server int) behaviour {
	b := behaviour{Server: server, Until: forever, Action: oneOf(t, closesIdle, spoils, delays)}
	switch b.Action {
	case closesIdle:
		b.Delay = oneOf(t, sec, 4*sec, 10*sec)
		b.Reply = oneOf(t, "", idleTimeout, "421 4.4.2 mail.test Error: timeout exceeded")
	case spoils:
		b.From = startTime(t, s.Customers)
		b.Until = b.From
		b.Stage = atMail
		b.Reply = oneOf(t, milterIsGone, soundsTooFast)
	case delays: // as after a DNS timeout
		b.From = startTime(t, s.Customers)
		b.Until = oneOf(t, forever, b.From+time.Minute)
		b.Stage = oneOf(t, atGreeting, atAuth, atMail, atRcpt, atData)
		b.Delay = oneOf(t, 12*sec, 15*sec)
	}
	return b
}

func drawGroup(t *rapid.T, s schedule, name string) group {
	g := group{
		Name:    name,
		Type:    oneOf(t, contract.TicketConfirmation, contract.Urgent),
		At:      startTime(t, s.Customers),
		Domains: oneOf(t, 1, 5, 1000),
	}
	if oneIn(t, 3) { // a burst
		g.Emails = oneOf(t, 20, 60, 150, 400)
		g.Every = oneOf(t, 0, 10*ms)
	} else {
		g.Emails = oneOf(t, 1, 3, 10, 30)
		g.Every = oneOf(t, 100*ms, sec, 5*sec)
	}
	if !s.Monolith && oneIn(t, 10) {
		g.Type = contract.Marketing
	}
	if oneIn(t, 6) {
		g.CancelAfter = oneOf(t, 10*ms, 3*sec, 40*sec)
	}
	return g
}

func drawRecipient(t *rapid.T, s schedule) string {
	g := oneOf(t, s.Customers...)
	return g.recipient(below(t, g.Emails))
}

func drawReply(t *rapid.T, meanings ...meaning) (text string, at stage) {
	r := oneOf(t, slices.DeleteFunc(slices.Clone(knownReplies), func(r reply) bool {
		return !slices.Contains(meanings, r.meaning)
	})...)
	return r.text, oneOf(t, r.at...)
}

func drawBehaviour(t *rapid.T, s schedule, server int) behaviour {
	b := behaviour{Server: server, From: startTime(t, s.Customers), Until: forever}
	if oneIn(t, 2) {
		b.Until = b.From + oneOf(t, sec, 5*sec, 20*sec, time.Minute)
	}
	const rateLimit, connectionLimit action = "rate", "connections"
	b.Action = oneOf(t, replies, replies, replies, resets, hangs, hangs, delays, delays, rateLimit, connectionLimit)
	b.Stage = oneOf(t, atDot, oneOf(t, allStages...))
	switch b.Action {
	case replies:
		b.Reply, b.Stage = drawReply(t, trouble, sender, verdict, badAddress)
	case resets, hangs:
		b.Stores = b.Stage == atDot && oneIn(t, 2)
		b.Resumes = b.Action == hangs && !b.Stores && oneIn(t, 3)
	case delays:
		b.Delay = oneOf(t, 200*ms, 700*ms, 3*sec)
		if b.Stage == atDot && oneIn(t, 4) {
			b.Delay = oneOf(t, 15*sec, 2*time.Minute)
		}
	case rateLimit:
		b.Action = replies
		b.Reply, b.Stage = drawReply(t, tooFast)
		b.Window = oneOf(t, sec, sec, time.Minute)
		b.MaxEmails = oneOf(t, 1, 5, 14) * int(b.Window/sec)
	case connectionLimit:
		b.Action = oneOf(t, replies, resets, hangs)
		b.Stage = atGreeting
		b.MaxConnections = oneOf(t, 1, 3, 8, 50)
		b.Resumes = b.Action == hangs && oneIn(t, 2)
		if b.Action == replies {
			b.Reply, _ = drawReply(t, tooManyConnections)
		}
	}
	if slices.Contains(withRecipient, b.Stage) && !b.isLimit() {
		recipient := drawRecipient(t, s)
		b.Only = oneOf(t, "", "", recipient, recipient[strings.IndexByte(recipient, '@'):])
	}
	return b
}
