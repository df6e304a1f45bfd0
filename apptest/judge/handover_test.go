package judge

import (
	"testing"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/record"
)

// handedOver lists the email of customer 3, which plot replaces.
func handedOver(plot func(*story)) func(*story) {
	return instead(func(s *story) {
		plot(s)
		s.HandedOver = append(s.HandedOver, record.Line{Recipient: customer(3)})
	})
}

// hangUpAt ends an attempt for customer 3 at a stage, without a reply.
func (s *story) hangUpAt(stage string) {
	a := s.confirm(3)
	a.Stored, a.ReplyWritten, a.Code, a.Stage, a.Fault = false, false, 0, stage, stage+":drop"
}

func TestAHandoverPassesOnlyIfTheOutcomeIsUnknownOrFinal(t *testing.T) {
	const passes, lost = "pass handed-over=1", "fail lost=1"
	plots{
		"the reply to the final dot is lost": {passes, handedOver(func(s *story) { s.hangUpAt("dot") })},
		"the connection breaks at RCPT":      {lost, handedOver(func(s *story) { s.hangUpAt("rcpt") })},
		"the sender is killed":               {passes, handedOver(func(s *story) { s.killInAttempt(3) })},
		"a kill before any attempt":          {passes, handedOver(func(s *story) { s.event("worker", application.Killed) })},
		"a pause":                            {passes, handedOver(func(s *story) { s.event("worker", application.Paused) })},
		"its store is away":                  {passes, handedOver(func(s *story) { s.outage(customer(3)) })},
		"the address is rejected for good": {passes, handedOver(func(s *story) {
			s.refuse("smtp", 550, "550")
			s.Excused = []string{customer(3)}
		})},
		"nothing has happened":  {lost, handedOver(func(*story) {})},
		"a temporary rejection": {lost, handedOver(func(s *story) { s.refuse("smtp", 451, "451") })},
		"pending counts it too": {lost, handedOver(func(s *story) { s.refuse("smtp", 451, "451"); s.Pending = new(1) })},
		"a kill long after that rejection": {lost, handedOver(func(s *story) {
			s.refuse("smtp", 451, "451")
			s.pass(time.Minute)
			s.event("worker", application.Killed)
		})},
		"a kill before the order": {lost, handedOver(func(s *story) {
			s.event("worker", application.Killed)
			s.Orders[2].From = s.pass(time.Second)
			s.Orders[2].To = s.pass(1)
		})},
		"the sender abandons it at SIGTERM": {lost, handedOver(func(s *story) {
			s.hangUpAt("dot")
			s.event("worker", application.Terminated)
			s.Rows[len(s.Rows)-1].To = s.pass(1)
		})},
		"another customer is listed": {lost, instead(func(s *story) {
			s.killInAttempt(3)
			s.HandedOver = []record.Line{{Recipient: customer(4)}}
		})},
		"another subject is listed": {lost, instead(func(s *story) {
			s.killInAttempt(3)
			s.HandedOver = []record.Line{{Recipient: customer(3), Name: "Your invoice"}}
		})},
		"its subject is listed": {passes, instead(func(s *story) {
			s.killInAttempt(3)
			s.HandedOver = []record.Line{{Recipient: customer(3), Name: "Order 3"}}
		})},
		"one line for two missing emails": {"fail lost=1 handed-over=1", func(s *story) {
			s.orders()
			s.confirmAll(3)
			s.each(func(n int) { s.send(customer(n), "Your invoice", "Please pay") }, 3)
			if s.broken() {
				s.event("worker", application.Killed)
				s.HandedOver = []record.Line{{Recipient: customer(3)}}
			}
		}},
	}.judge(t, Settings{})
}
