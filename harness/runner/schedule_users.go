package runner

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/faults/responses"
	"mailproof/harness/verify/scenariocheck"
	"mailproof/internal/sleep"
)

// users are the [faults.Users] of a run.
type users struct{ *Env }

// Book lets n more customers of a domain book, 100 a second.
func (u users) Book(ctx context.Context, id string, n int, domain string) {
	r, more := u.Rand(id), make([]Booking, n)
	for i := range more {
		more[i] = Booking{ID: DrawUUID(r), Recipient: fmt.Sprintf("%s-%d@%s", id, i, domain), At: Duration(i) * Duration(10*time.Millisecond)}
	}
	NewClients(u.Target, evidence.Now, u.Record).Drive(ctx, evidence.Now(), more, nil)
}

func (u users) BookAs(ctx context.Context, id, address string) (confirmation evidence.Op) {
	one := []Booking{{ID: DrawUUID(u.Rand(id)), Recipient: address}}
	record := func(r evidence.Record) {
		u.Record(r) // it adds what the email must be
		if r.Op != nil && r.Op.Name == "confirm" {
			confirmation = *r.Op
		}
	}
	NewClients(u.Target, evidence.Now, record).Drive(ctx, evidence.Now(), one, nil)
	return confirmation
}

func (u users) BookByPhone(ctx context.Context, id string, n int) {
	const firstNumber = 1_000_000 // the customers of a schedule have lower ones
	r := u.Rand(id)
	more := make([]Booking, n)
	first := firstNumber + r.IntN(8*firstNumber)
	for i := range more {
		more[i] = Booking{ID: DrawUUID(r), Recipient: fmt.Sprintf("%s-%d@customers.test", id, i)}
		u.Parts.Bookings.BySMS(more[i].ID, responses.PhoneNumber(responses.AcceptedNumber, first+i), true)
	}
	NewClients(u.Target, evidence.Now, u.Record).Drive(ctx, evidence.Now(), more, nil)
}

func (u users) MalformedEvents(id string) (int, func(context.Context, int) error) {
	topics := u.Parts.Topics
	records := MalformedRecords(u.Rand(id), BookingEvent())
	return len(records), func(ctx context.Context, n int) error {
		return topics.ProduceRecord(ctx, topics.Events, fmt.Sprint(n), records[n%len(records)])
	}
}

func (u users) MalformedMessages(id string) (int, func(context.Context, int) error) {
	topics := u.Parts.Topics
	r := u.Rand(id)
	messages := MalformedMessages(r)
	events := MalformedRecords(r, MailEvent())
	return 2 * max(len(messages), len(events)), func(ctx context.Context, n int) error {
		i := n / 2
		if n%2 == 0 {
			return u.Parts.Queues.PublishMalformed(ctx, messages[i%len(messages)])
		}
		event := events[i%len(events)]
		return topics.ProduceRecord(ctx, topics.Mail, event, event)
	}
}

func (u users) OldEvents(string) (int, func(context.Context, int) error) {
	const usualCount = 5
	return usualCount, u.confirmLate
}

// ReplayDead lets a slow operator replay the DEAD emails, while a fast one does the same again and again.
// A call may fail, because another fault kills the process.
func (u users) ReplayDead(ctx context.Context) (faults.Witness, error) {
	var replayed atomic.Int64
	replay := func(perSecond float64) {
		report, _ := u.Parts.Admin.ReplayDead(ctx, ReplayAttempts, perSecond)
		replayed.Add(int64(report.Replayed))
	}
	var slow sync.WaitGroup
	slow.Go(func() { replay(0.5) })
	for n := 0; n < 8 && sleep.For(ctx, 500*time.Millisecond); n++ {
		replay(0)
	}
	slow.Wait()
	if n := int(replayed.Load()); n > 0 {
		return faults.Witness{Text: fmt.Sprintf("%d replays", n), Count: n}, nil
	}
	return faults.Witness{}, ctx.Err()
}

// ExpiringCampaign submits more marketing than can be sent before it expires, with some readers in
// two spellings. Then it stops another campaign, which must cancel none of these emails.
func (u users) ExpiringCampaign(ctx context.Context, id string) (faults.Witness, error) {
	m := NewMarketing(u.Env, id, "late", 10*scenariocheck.SlowMarketing)
	for _, to := range m.Recipients[:10] {
		m.Add(strings.Replace(to, "@subscribers.test", "@SUBSCRIBERS.test", 1))
	}
	if _, err := m.HandOver(ctx, time.Now().Add(2*time.Second)); err != nil {
		return faults.Witness{}, err
	}
	w := faults.Witness{Text: fmt.Sprintf("%d marketing emails were accepted", len(m.keys)), Count: len(m.keys)}
	return w, NewMarketing(u.Env, "withdrawn-"+id, "", 0).stop(ctx)
}

// ReplayAttempts is the number of further attempts of a replayed email.
const ReplayAttempts = 2
