package smtp

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"time"

	"mailproof/fakes/internal/bounces"
	"mailproof/fakes/script"
)

// StageLifecycle is asked once for each recipient of a stored email, also if its 250 is then lost.
const StageLifecycle script.Stage = "lifecycle"

// The actions at [StageLifecycle]. Each posts an email to Options.BounceURL after Action.For; default 1 second.
const (
	// Bounce reports an unknown user (RFC 3464), or with the Action.Error "Transient" a full mailbox.
	// Code, Enhanced and Text quote another reply.
	Bounce script.Kind = "bounce"
	// Complain reports that the recipient marked the email as spam (RFC 5965).
	Complain script.Kind = "complain"
)

// bounceCodes are by the Resend fake's types of bounces, so that one rule fits both.
var bounceCodes = map[string]int{"": 550, "Permanent": 550, "Transient": 552, "Undetermined": 554}

func checkBounce(a script.Action) error {
	if bounceCodes[a.Error] == 0 {
		return fmt.Errorf("action.error %q of a bounce is not Permanent, Transient or Undetermined", a.Error)
	}
	a.Code = cmp.Or(a.Code, bounceCodes[a.Error])
	return checkCode(a)
}

// vocabulary refuses a report that has nowhere to go, or a test would pass without its fault.
func (o *Options) vocabulary() script.Vocabulary {
	v := vocabulary
	if o.BounceURL == "" {
		v.Check = func(a script.Action) error {
			if err := checkAction(a); err != nil || a.Stage != StageLifecycle {
				return err
			}
			return errors.New("a bounce or complaint needs --bounce-url (in Go, Options.BounceURL)")
		}
	}
	return v
}

// lifecycle asks the rules what becomes of one recipient's stored copy.
func (s *Server) lifecycle(t *tx, r *row) {
	if s.opt.BounceURL == "" || s.engine.QuietFor(r.recipient) {
		return
	}
	ev := t.event(StageLifecycle)
	ev.Recipients = []string{r.recipient}
	if len(t.rcpts) > 1 { // each has its own draw
		ev.Subject += " to " + r.recipient
	}
	for _, fault := range s.engine.Decide(ev) {
		report := bounces.Report{
			Row: r.ID(), Domain: s.opt.Domain, Sender: t.sender, Recipient: r.recipient, Headers: headerSection(t.head),
		}
		if a := fault.Action; a.Kind == Bounce {
			a.Code = cmp.Or(a.Code, bounceCodes[a.Error])
			quoted := scripted(a)
			report.Status, report.Reply = cmp.Or(quoted.enhanced, strconv.Itoa(a.Code/100)+".0.0"), quoted.line()
		}
		s.bounces.Send(report, fault.Action.For.Or(time.Second))
		t.note(ev, fault)
	}
}

// headerSection returns the whole fields within headLimit.
func headerSection(email []byte) []byte {
	for end := 0; ; {
		field, _ := cutField(email[end:])
		if field == nil || end+len(field) > headLimit {
			return email[:end]
		}
		end += len(field)
	}
}
