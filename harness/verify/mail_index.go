package verify

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"mailproof/harness/evidence"
)

// MailIndex has everything about one email in one place.
type MailIndex struct {
	All   []*Mail          // in the order of their keys
	ByKey map[string]*Mail // by dedupe key
	// Strays is evidence that belongs to no known email. An example is an attempt without headers
	// to a recipient who expects several emails.
	Strays Mail

	run evidence.Span
}

// newMailIndex gives each record of the history to its email.
func newMailIndex(h *evidence.History, columns MailColumns, config *systemConfig) *MailIndex {
	mails := &MailIndex{ByKey: make(map[string]*Mail, len(h.Ops)), Strays: Mail{runEnd: h.End}, run: between(h.Start, h.End)}
	ops := mails.addOps(h.Ops)
	mails.addTransitions(columns, h.Changes)
	mails.addAttempts(h.Attempts, keysOfRecipients(ops))
	mails.addFinal(h.Final)
	mails.shareEvents()
	mails.addSuppressions(config, h.Ops, h.Attempts)
	mails.All = slices.AppendSeq(make([]*Mail, 0, len(mails.ByKey)), maps.Values(mails.ByKey))
	slices.SortFunc(mails.All, func(a, b *Mail) int { return strings.Compare(a.Key, b.Key) })
	return mails
}

// Lifetime is the span from an email's first operation to the end of the run. Without an email, it is the whole run.
func (mails *MailIndex) Lifetime(key string) evidence.Span {
	if m := mails.ByKey[key]; m != nil && len(m.Ops) > 0 {
		return evidence.Span{From: m.Ops[0].Call, To: mails.run.To}
	}
	return mails.run
}

func (mails *MailIndex) mail(key string) *Mail {
	if key == "" {
		return &mails.Strays
	}
	m := mails.ByKey[key]
	if m == nil {
		m = &Mail{Key: key, runEnd: mails.run.To}
		mails.ByKey[key] = m
	}
	return m
}

// addOps gives each email the operations that it is about, those on its whole
// campaign included, and returns them all.
func (mails *MailIndex) addOps(ops []evidence.Op) []*evidence.Op {
	campaigns := map[string][]string{} // id → keys
	all := make([]*evidence.Op, 0, len(ops))
	add := func(m *Mail, o *evidence.Op) {
		m.Ops = append(m.Ops, o)
		m.take(o)
		all = append(all, o)
	}
	for i := range ops {
		o := &ops[i]
		c := o.Campaign
		if o.Name == evidence.OpUnsubscribe {
			continue // see addSuppressions
		}
		if c == nil {
			add(mails.mail(o.Key), o)
			for _, p := range o.Also {
				add(mails.mail(p.Key), ofPart(o, p))
			}
			continue
		}
		for n, key := range c.Keys {
			m := mails.mail(key)
			if m.Campaign == "" {
				m.Campaign, m.SendAfter, m.ExpiresAt = c.ID, c.SendAfter, c.ExpiresAt
				campaigns[c.ID] = append(campaigns[c.ID], key)
			}
			add(m, ofOne(o, key, c.Recipients[n]))
		}
		if len(c.Keys) > 0 {
			continue
		}
		for _, key := range campaigns[c.ID] {
			add(mails.mail(key), ofOne(o, key, ""))
		}
	}
	return all
}

// take keeps the terms of the first request, or of the last replacement: a repeat has the same.
func (m *Mail) take(o *evidence.Op) {
	t := o.Terms
	isFirst := m.terms == (evidence.Terms{}) && m.Campaign == ""
	if isFirst || o.Replaces() {
		m.terms, m.SendAfter, m.ExpiresAt = t, t.SendAfter, t.ExpiresAt
	}
}

// ofOne is the part of an operation on a campaign that is about one email.
func ofOne(o *evidence.Op, key, recipient string) *evidence.Op {
	one := *o
	one.Key, one.Recipient, one.Campaign = key, recipient, nil
	if versions := o.Campaign.Emails; len(versions) > 0 {
		one.Email = &versions[evidence.Version(recipient, len(versions))]
	}
	return &one
}

// ofPart is what an operation means for one more message of its booking.
func ofPart(o *evidence.Op, p evidence.Part) *evidence.Op {
	one := *o
	one.Key, one.Recipient, one.Email, one.Terms, one.Also, one.Answer = p.Key, p.Recipient, p.Email, p.Terms, nil, ""
	return &one
}

// keysOfRecipients finds the keys of the emails that each recipient expects.
func keysOfRecipients(ops []*evidence.Op) map[string][]string {
	keys := map[string][]string{}
	for _, o := range ops {
		if to := strings.ToLower(o.Recipient); to != "" && asks(o) && !o.Refused() && !slices.Contains(keys[to], o.Key) {
			keys[to] = append(keys[to], o.Key)
		}
	}
	return keys
}

// addAttempts gives each email its attempts. A server that refuses a recipient never sees the
// headers, and so no key: such an attempt gets the key of its email here.
func (mails *MailIndex) addAttempts(attempts []evidence.Attempt, expected map[string][]string) {
	var keyless []*evidence.Attempt
	apart := map[*evidence.Attempt]int64{}
	for i := range attempts {
		if a := &attempts[i]; a.Key == "" {
			keyless = append(keyless, a)
			_, apart[a] = mails.keyOf(attempts, a, expected[strings.ToLower(a.Recipient)])
		}
	}
	// The best matches choose first. The attempt of a killed worker matches the end of no claim, and gets the one that is left.
	slices.SortStableFunc(keyless, func(a, b *evidence.Attempt) int { return cmp.Compare(apart[a], apart[b]) })
	keys := map[*evidence.Attempt]string{}
	for _, a := range keyless {
		keys[a], _ = mails.keyOf(attempts, a, expected[strings.ToLower(a.Recipient)])
		if a.DotAt == 0 {
			a.Key = keys[a]
		}
	}
	for i := range attempts {
		a := &attempts[i]
		m := mails.mail(cmp.Or(a.Key, keys[a]))
		m.Attempts = append(m.Attempts, a)
	}
}

// keyOf finds the email of an attempt among those that its recipient expects. A reopened
// booking has several. It chooses the claim without an attempt that ended nearest to the reply,
// because a worker records the outcome immediately. nearest is the time between the two.
func (mails *MailIndex) keyOf(attempts []evidence.Attempt, a *evidence.Attempt, keys []string) (own string, nearest int64) {
	if len(keys) == 1 {
		return keys[0], 0
	}
	nearest = math.MaxInt64
	for _, key := range keys {
		for _, c := range mails.mail(key).claims() {
			apart := max(c.end-a.To, a.To-c.end)
			if apart < nearest && c.At < a.From+sameInstant && c.end > a.From && !slices.ContainsFunc(attempts, func(b evidence.Attempt) bool {
				return b.Key == key && b.From > c.At-sameInstant && b.From < c.end
			}) {
				own, nearest = key, apart
			}
		}
	}
	return own, nearest
}

func (mails *MailIndex) addTransitions(columns MailColumns, changes []evidence.Change) {
	last := map[string]map[string]string{} // row → its columns after the latest change
	for i := range changes {
		ch := &changes[i]
		if ch.Table != columns.Table {
			continue
		}
		row := ch.New
		if row == nil {
			row = ch.Old
		}
		id := ch.Database + "/" + row[columns.ID]
		before := last[id]
		if ch.Op == "UPDATE" && before == nil {
			before = ch.Old // the row is older than the log
		}
		transition := Transition{Change: ch, ID: id, Before: before, From: before[columns.Status], To: ch.New[columns.Status]}
		transition.claim = transition.To == stSending && (transition.From != stSending || before[columns.Token] != ch.New[columns.Token])
		key := row[columns.Key]
		if key == "" {
			key = before[columns.Key]
		}
		m := mails.mail(key)
		m.Transitions = append(m.Transitions, transition)
		if ch.Op == "DELETE" {
			delete(last, id)
			continue
		}
		last[id] = ch.New
	}
}

func (mails *MailIndex) addFinal(f *evidence.Final) {
	if f == nil {
		return
	}
	for i := range f.Rows {
		m := mails.mail(f.Rows[i].Key)
		m.Rows = append(m.Rows, &f.Rows[i])
	}
	for i := range f.Outbox {
		m := mails.mail(f.Outbox[i].Key)
		m.Outbox = append(m.Outbox, &f.Outbox[i])
	}
	places := map[string]string{} // partition/offset → key
	for i := range f.Topic {
		rec := &f.Topic[i]
		m := mails.mail(rec.Key)
		m.Topic = append(m.Topic, rec)
		places[fmt.Sprintf("%d/%d", rec.Partition, rec.Offset)] = rec.Key
	}
	for i := range f.DLQ {
		mails.mail(f.DLQ[i].Key).DeadLetters++
	}
	for i := range f.Alerts {
		a := &f.Alerts[i]
		key := a.Key
		if _, place, ok := strings.Cut(key, "/"); ok && alertKind(a) == alertParked { // topic/partition/offset
			key = cmp.Or(places[place], key)
		}
		m := mails.mail(key)
		m.Alerts = append(m.Alerts, a)
	}
}

// shareEvents gives each message the events of the booking that asked for it, and each reminder the
// cancellations of its booking.
func (mails *MailIndex) shareEvents() {
	for _, m := range mails.ByKey {
		if of := mails.ByKey[m.terms.Event]; of != nil && of != m {
			m.Outbox, m.Topic = slices.Concat(of.Outbox, m.Outbox), slices.Concat(of.Topic, m.Topic)
		}
		m.reminds = mails.ByKey[m.terms.Reminds]
		if m.reminds != nil {
			for _, o := range m.reminds.Ops {
				if shared := *o; o.Name == "cancel" {
					shared.Answer = "" // it was about the other message
					m.Ops = append(m.Ops, &shared)
				}
			}
		}
	}
}

// addSuppressions gives each marketing email the unsubscribes of its reader. An attempt that may have
// bounced counts as an unsubscribe without an answer, if the system suppresses such addresses.
func (mails *MailIndex) addSuppressions(config *systemConfig, ops []evidence.Op, attempts []evidence.Attempt) {
	left := map[string][]*evidence.Op{} // by address
	add := func(o *evidence.Op) {
		to := strings.ToLower(o.Recipient)
		left[to] = append(left[to], o)
	}
	for i := range ops {
		if ops[i].Name == evidence.OpUnsubscribe {
			add(&ops[i])
		}
	}
	for i := range attempts {
		a := &attempts[i]
		if config.Params[evidence.ParamSuppresses] != "" && (failedPermanently(a) || strings.Contains(a.Fault, "lifecycle:")) {
			add(&evidence.Op{Name: evidence.OpUnsubscribe, Recipient: a.Recipient, Call: a.From, Return: a.To, Outcome: evidence.OpUnknown, Err: "the address may have bounced"})
		}
	}
	for _, m := range mails.ByKey {
		if m.Campaign != "" && len(left) > 0 {
			m.Ops = append(m.Ops, left[strings.ToLower(m.Ops[0].Recipient)]...)
		}
	}
}
