package judge

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/fixture"
	"mailproof/apptest/record"
)

// over sends the usual email of a customer through an API.
func (s *story) over(provider string, n int) *facts.Attempt {
	a := s.confirm(n)
	a.Transport, a.Code, a.Reply = provider, 200, "200 OK"
	return a
}

// text sends the words of the usual email as an SMS.
func (s *story) text(n int) {
	a := s.over("twilio", n)
	a.Subject = application.SMS + a.Subject
}

// both serves all customers but some by email and SMS.
func (s *story) both(but ...int) { s.each(func(n int) { s.over("ses", n); s.text(n) }, but...) }

// third serves the third customer in another way in the run with a fault.
func third(way func(s *story)) func(*story) {
	return func(s *story) {
		s.orders()
		if s.both(3); s.broken() {
			way(s)
		}
	}
}

// listing adds the lines that expect prints for each customer.
func listing(lines func(n int) []record.Line, plot func(*story)) func(*story) {
	return func(s *story) {
		s.each(func(n int) { s.Listed = append(s.Listed, lines(n)...) })
		plot(s)
	}
}

func TestEmailAndSMSAreTwoPromises(t *testing.T) {
	all, noText := third(func(s *story) { s.over("ses", 3); s.text(3) }), third(func(s *story) { s.over("ses", 3) })
	bare := func(n int) []record.Line {
		return []record.Line{{Recipient: customer(n), Name: ""}, {Recipient: customer(n), Name: application.SMS}}
	}
	named := func(n int) []record.Line {
		return []record.Line{{Recipient: customer(n), Name: fmt.Sprint("Order ", n)}, {Recipient: customer(n), Name: application.SMS}}
	}
	plots{
		"both arrive":                     {"pass", all},
		"the SMS is missing":              {"fail lost=1", noText},
		"a second SMS is not the email":   {"fail lost=1 avoidable=1", third(func(s *story) { s.text(3); s.text(3) })},
		"expect lists both":               {"pass", listing(bare, all)},
		"expect lists both, one is lost":  {"fail lost=1", listing(bare, noText)},
		"expect names only the subject":   {"pass", listing(named, all)},
		"the email is sent again with it": {"fail avoidable=1", third(func(s *story) { s.over("ses", 3); s.over("ses", 3); s.text(3) })},
		"a fail-over after a lost reply": {"pass unavoidable=1", third(func(s *story) {
			s.over("ses", 3)
			s.loseReply()
			s.send(customer(3), "Order 3", "built in another way")
			s.text(3)
		})},
		"500 after storing": {"pass unavoidable=1", third(func(s *story) { s.over("ses", 3).Code = 500; s.over("ses", 3); s.text(3) })},
		"a request that the fake lacks": {"invalid lost=1", third(func(s *story) {
			s.text(3)
			s.Unanswered = []string{"The application asked for /other."}
		})},
	}.judge(t, Settings{})
}

func TestDuplicateOfTheSDKIsNamed(t *testing.T) {
	l, r := tell(1, Settings{}, third(func(s *story) {
		s.over("ses", 3).Invocation = "one call"
		s.loseReply()
		s.over("ses", 3).Invocation = "one call"
		s.text(3)
	}))
	require.Contains(t, Judge(l, r).Emails[0].Detail, "SDK")
}

func TestRequestThatTheFakeLacksExcusesOnlyIfItMayHaveBeenTheEmail(t *testing.T) {
	lacking := func(plot func(*story)) func(*story) {
		return func(s *story) { s.Unanswered = []string{"The application asked for /other."}; plot(s) }
	}
	plots{"harmless without a fault": {"fail lost=1", lacking(third(func(s *story) { s.text(3) }))}}.judge(t, Settings{})

	l, _ := tell(1, Settings{}, lacking(func(s *story) { s.orders(); s.confirm(1) }))
	require.Equal(t, "invalid lost=7", fixture.Counts(Conclude(l, nil).Faults[0]))
}

func TestEmailThatIsSentAgainWithItsSMSIsNamed(t *testing.T) {
	l, r := tell(1, Settings{}, third(func(s *story) {
		s.over("ses", 3)
		s.text(3)
		s.loseReply()
		s.over("ses", 3)
		s.text(3)
	}))
	require.Contains(t, Judge(l, r).Emails[0].Detail, "over twilio failed")
}

func TestReplyOfAnAPIIsShownWithoutNoise(t *testing.T) {
	for _, c := range []struct {
		attempt facts.Attempt
		shown   string
	}{
		{facts.Attempt{Transport: "smtp", Code: 250, Reply: "250 ok"}, `"250 ok"`},
		{facts.Attempt{Transport: "postmark", Code: 200, Reply: `200 [{"ErrorCode":0,"Mess`}, "200"},
		{facts.Attempt{Transport: "mailgun", Code: 200, Reply: `200 {} (test mode: nothing is sent)`}, `"200 {} (test mode: nothing is sent)"`},
		{facts.Attempt{Transport: "mailgun", Code: 429, Reply: "429 {\"message\":\"slow down\"}\n"}, `429 {"message":"slow down"}`},
		{facts.Attempt{Transport: "ses", Code: 500, Reply: "500 \"\x1b[2J"}, `"500 \"\x1b[2J"`},
	} {
		c.attempt.Stored = c.attempt.Transport == "postmark"
		require.Equal(t, c.shown, facts.ShownReply(c.attempt))
	}
}
