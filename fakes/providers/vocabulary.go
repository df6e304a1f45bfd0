package providers

import (
	"time"

	"mailproof/fakes/internal/control"
	"mailproof/fakes/internal/dialect"
	"mailproof/fakes/internal/httpcore"
	"mailproof/fakes/ledger"
	"mailproof/fakes/script"
)

// Aliases, so that a test needs only this package.
type (
	Rule    = script.Rule
	Builder = script.Builder
	Stage   = script.Stage
	Hold    = script.Hold
	Attempt = ledger.Attempt
	Verdict = ledger.Verdict
	// Port is a further address to listen on: Port{Addr: ":443", TLS: true}.
	Port = httpcore.Port
	// SMS has the fields SID, Account, To, From, Body, Service, Media, Status, ErrorCode, Created, Sent and Updated.
	SMS = dialect.SMS
	// Callback has the fields SID, Status, Code (of the receiver's reply), Error and Fault.
	Callback = dialect.Callback
)

// The stages of a request that sends, in order, and of what follows. A rule applies when the stage begins.
const (
	StageConnect = httpcore.StageConnect // accepted, nothing read
	StageHeaders = httpcore.StageHeaders // the request's head was read
	StageBody    = httpcore.StageBody    // inside the body, after Action.Bytes
	StageRequest = httpcore.StageRequest // the whole request was read, and not checked
	// StageEntry is asked once for each email of the request. A Reply fails only that email if the provider answers
	// a batch with a result for each; otherwise it fails the request.
	StageEntry    = httpcore.StageEntry
	StageReserved = httpcore.StageReserved // checked, nothing stored
	StageStored   = httpcore.StageStored   // stored, not answered
	StageReplied  = httpcore.StageReplied
	// StageOther is any request that sends nothing. Match ":path" and ":method" as headers to tell them apart.
	StageOther = httpcore.StageOther
	// StageLifecycle is asked once for each stored SMS: what becomes of it.
	StageLifecycle = httpcore.StageLifecycle
	// StageWebhook is asked before each status callback; the header ":type" is the status.
	StageWebhook = httpcore.StageWebhook
)

// The actions of package script, under this package's name.
const (
	Accept            = script.Accept
	Reply             = script.Reply
	Drop              = script.Drop
	Reset             = script.Reset
	Hang              = script.Hang
	HoldUntilReleased = script.HoldUntilReleased
	Delay             = script.Delay
	Drip              = script.Drip
	Cut               = script.Cut
	Garbage           = script.Garbage
	Rate              = script.Rate
	Duplicate         = script.Duplicate
	Reorder           = script.Reorder
)

// Changes of a reply.
const (
	SlowHeaders = httpcore.SlowHeaders // its head comes byte by byte, For apart
	Empty       = httpcore.Empty       // its body is empty
	NoID        = httpcore.NoID        // its body is {}
	Truncate    = httpcore.Truncate    // its body ends in the middle
)

// What becomes of an SMS, at StageLifecycle. Action.Error is Twilio's number of the error.
const (
	Deliver     = dialect.Deliver     // sent at once, delivered after For
	Undelivered = dialect.Undelivered // sent at once, undelivered after For; default error 30003
	Fail        = dialect.Fail        // queued, failed after For; default error 30008
	Defer       = dialect.Defer       // queued until For is over, then sent and delivered

	// BadSignature signs a callback wrongly, at StageWebhook.
	BadSignature = dialect.BadSignature
)

// On begins a rule: this action at this stage.
func On(stage Stage, kind script.Kind) Builder { return script.On(stage, kind) }

func presets(provider string) []control.Preset {
	all := []control.Preset{
		{Name: "send, lose each first reply", Rule: On(StageStored, Drop).First(1).Rule()},
		{Name: "500 after sending, once a message", Rule: On(StageStored, Reply).Code(500).First(1).Rule()},
		{Name: "503 before it", Rule: On(StageHeaders, Reply).Code(503).Times(5).Rule()},
		{Name: "throttle", Rule: On(StageRequest, Reply).Code(429).For(2 * time.Second).Times(5).Rule()},
		{Name: "hold before sending", Rule: On(StageReserved, HoldUntilReleased).Times(1).Rule()},
	}
	switch provider {
	case SES, Postmark:
		all = append(all, control.Preset{Name: "fail one email of a batch", Rule: On(StageEntry, Reply).Code(500).Times(1).Rule()})
	case Twilio:
		all = append(all,
			control.Preset{Name: "the recipient has opted out", Rule: On(StageRequest, Reply).Error("21610").Times(1).Rule()},
			control.Preset{Name: "undelivered", Rule: On(StageLifecycle, Undelivered).Times(1).Rule()})
	}
	return all
}
