package smtp

import (
	"fmt"
	"slices"

	"mailproof/fakes/script"
)

// The stages of a session, in order. A rule applies when the stage begins:
// at StageMail the MAIL command was read and not yet answered, at StageDot the
// final dot was read and nothing is stored yet, at StageStored the copy is kept
// and not yet answered, at StageReplied the final answer was written.
const (
	StageConnect  script.Stage = "connect"  // accepted, greeting not yet written
	StageEHLO     script.Stage = "ehlo"     // EHLO or HELO
	StageSTARTTLS script.Stage = "starttls" // before the handshake
	StageAuth     script.Stage = "auth"
	StageMail     script.Stage = "mail"
	StageRcpt     script.Stage = "rcpt"
	StageData     script.Stage = "data" // DATA, or an email's first BDAT
	StageBody     script.Stage = "body" // inside the body, after Action.Bytes
	StageDot      script.Stage = "dot"  // final dot, or BDAT LAST and its chunk
	StageStored   script.Stage = "stored"
	StageReplied  script.Stage = "replied"
	StageRset     script.Stage = "rset"
	StageNoop     script.Stage = "noop" // NOOP and VRFY
	StageQuit     script.Stage = "quit"
)

// Actions of SMTP beside those of package script.
const (
	// StripCaps removes the capabilities named in Action.Strip from the answer
	// to EHLO ("STARTTLS", "AUTH", "PIPELINING" …).
	StripCaps script.Kind = "alter-strip"
	// BreakTLS answers STARTTLS with 220 and closes inside the handshake.
	BreakTLS script.Kind = "tls-fail"
	// Mismatch answers in several lines whose codes differ.
	Mismatch script.Kind = "alter-mismatch"
	// Disagree answers with an enhanced code of another class than the basic
	// one: "451 5.7.1". The basic one counts (RFC 5321 4.3.2).
	Disagree script.Kind = "alter-disagree"
	// Tarpit reads the body slowly: For between two chunks of 128 bytes.
	Tarpit script.Kind = "alter-tarpit"
	// CloseIdle gives the connection an idle timeout from this stage on. After For without a command,
	// the server sends the action's reply (default 421) unasked, and closes.
	CloseIdle script.Kind = "alter-idle"
	// RefuseSession sends the action's reply (default 451), and repeats it for each later MAIL, RCPT and DATA
	// of the connection, as Postfix does when it has lost its milter. Other connections are not affected.
	RefuseSession script.Kind = "refuse-session"
)

var vocabulary = script.Vocabulary{
	Stages: []script.Stage{
		StageConnect, StageEHLO, StageSTARTTLS, StageAuth, StageMail, StageRcpt, StageData, StageBody,
		StageDot, StageStored, StageReplied, StageRset, StageNoop, StageQuit, StageLifecycle,
	},
	Actions: map[script.Kind][]script.Stage{
		script.Accept:            append([]script.Stage{StageLifecycle}, everywhere...),
		script.Reply:             answered,
		script.Drop:              everywhere,
		script.Reset:             everywhere,
		script.Hang:              everywhere,
		script.HoldUntilReleased: everywhere,
		script.Delay:             everywhere,
		script.Swallow:           answered,
		script.Drip:              answered,
		script.Cut:               answered,
		script.Garbage:           answered,
		Mismatch:                 answered,
		script.Rate:              {StageConnect, StageEHLO, StageMail, StageRcpt, StageData, StageDot},
		script.Quota:             {StageData, StageDot},
		script.Parallel:          {StageMail, StageData, StageDot},
		Disagree:                 answered,
		script.Greylist:          {StageRcpt},
		Tarpit:                   {StageBody},
		CloseIdle:                everywhere,
		RefuseSession:            refusable,
		StripCaps:                {StageEHLO},
		BreakTLS:                 {StageSTARTTLS},
		Bounce:                   {StageLifecycle},
		Complain:                 {StageLifecycle},
	},
	KeyKnownAt: []script.Stage{StageDot, StageStored, StageReplied, StageLifecycle},
	Known: map[string][]script.Stage{
		"client":       append(except(StageConnect), StageLifecycle),
		"sender":       {StageMail, StageRcpt, StageData, StageBody, StageDot, StageStored, StageReplied, StageLifecycle},
		"recipient":    {StageRcpt, StageData, StageBody, StageDot, StageStored, StageReplied, StageLifecycle},
		"nth":          {StageRcpt, StageData, StageBody, StageDot, StageStored, StageReplied, StageLifecycle},
		"message":      {StageMail, StageRcpt, StageData, StageBody, StageDot, StageStored, StageReplied, StageLifecycle},
		"recipient_no": {StageRcpt},
	},
	Check: checkAction,
}

func except(one script.Stage) []script.Stage {
	return slices.DeleteFunc(slices.Clone(everywhere), func(s script.Stage) bool { return s == one })
}

var answered = []script.Stage{
	StageConnect, StageEHLO, StageSTARTTLS, StageAuth, StageMail, StageRcpt, StageData,
	StageDot, StageStored, StageRset, StageNoop, StageQuit,
}

var everywhere = append([]script.Stage{StageBody, StageReplied}, answered...)

func checkAction(a script.Action) error {
	if a.Kind == script.Reply || a.Code != 0 && (a.Kind == script.Quota || a.Kind == script.Parallel) {
		return checkCode(a)
	}
	if a.Kind == CloseIdle || a.Kind == RefuseSession {
		return checkLasting(a)
	}
	if a.Kind == Bounce {
		return checkBounce(a)
	}
	if a.Kind == Tarpit && a.For == 0 {
		return fmt.Errorf("action %q needs \"for\"", a.Kind)
	}
	if a.Kind == StripCaps && len(a.Strip) == 0 {
		return fmt.Errorf("action %q needs \"strip\"", a.Kind)
	}
	return nil
}

func checkCode(a script.Action) error {
	if a.Code < 200 || a.Code > 599 {
		return fmt.Errorf("action.code %d is no SMTP reply code", a.Code)
	}
	// Before the dot, a scripted positive reply would leave client and server in different states.
	// After the dot it is the useful fault "250 and discard".
	if a.Code < 400 && a.Stage != StageDot && a.Stage != StageStored {
		return fmt.Errorf("action.code %d: a positive response can only be scripted at stage dot or stored", a.Code)
	}
	if a.Code < 200 || (a.Code >= 300 && a.Code < 400) {
		return fmt.Errorf("action.code %d is no final response", a.Code)
	}
	if a.Enhanced == "" || a.Enhanced == script.NoEnhancedCode {
		return nil
	}
	var x, y, z int
	if _, err := fmt.Sscanf(a.Enhanced, "%d.%d.%d", &x, &y, &z); err != nil || fmt.Sprintf("%d.%d.%d", x, y, z) != a.Enhanced {
		return fmt.Errorf("action.enhanced %q is not of the form 4.7.1", a.Enhanced)
	}
	return nil
}
