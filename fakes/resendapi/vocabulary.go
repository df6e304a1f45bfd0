package resendapi

import (
	"errors"
	"fmt"
	"time"

	"mailproof/fakes/internal/control"
	"mailproof/fakes/internal/dialect"
	"mailproof/fakes/internal/httpcore"
	"mailproof/fakes/script"
)

// The stages of a request that sends, in order, and of what follows. A rule
// applies when the stage begins: at StageRequest the whole request was read and
// not validated, at StageReserved it is valid and holds its
// idempotency key, at StageStored the email is kept and not yet answered, at
// StageReplied the answer was written.
const (
	StageConnect  script.Stage = "connect"  // accepted, nothing read
	StageHeaders  script.Stage = "headers"  // the request's head was read
	StageBody     script.Stage = "body"     // inside the body, after Action.Bytes
	StageRequest  script.Stage = "request"  // the whole request
	StageEntry    script.Stage = "entry"    // once for each email of the request: a Reply refuses only that one, if the request allows it
	StageReserved script.Stage = "reserved" // checked, key in flight, nothing kept
	StageStored   script.Stage = "stored"
	StageReplied  script.Stage = "replied"
	// StageOther is any request that sends nothing (GET /emails/{id},
	// webhooks), its head read. Match ":path" and ":method" as headers to tell
	// them apart.
	StageOther script.Stage = "other"
	// StageLifecycle is asked once for each recipient of a kept email: what becomes of that copy.
	StageLifecycle script.Stage = "lifecycle"
	// StageWebhook is asked before each attempt to deliver an event; the header
	// ":type" is its type.
	StageWebhook script.Stage = "webhook"
)

// Actions of an HTTP API beside those of package script.
const (
	// SlowHeaders sends the head of the reply byte by byte, For apart, then the body at once.
	SlowHeaders script.Kind = "alter-slow-headers"
	// Empty sends the regular status with an empty body.
	Empty script.Kind = "alter-empty"
	// NoID sends {} in place of the body.
	NoID script.Kind = "alter-no-id"
	// Truncate sends a correct answer whose JSON ends in the middle.
	Truncate script.Kind = "alter-truncate"
	// ExpireKey forgets the request's idempotency key at this point.
	ExpireKey script.Kind = "alter-expire-key"

	// The delivery outcomes, at StageLifecycle. Each happens Action.For after the email was sent.
	Deliver  script.Kind = "deliver"
	Bounce   script.Kind = "bounce"   // Action.Error is its type: Permanent, Transient …
	Complain script.Kind = "complain" // delivered, then complained
	Suppress script.Kind = "suppress"
	Fail     script.Kind = "fail"  // Action.Error is its reason, such as reached_daily_quota
	Defer    script.Kind = "defer" // delivery_delayed, delivered For later

	// BadSignature signs a webhook wrongly, StaleTimestamp dates and signs it
	// For (10 minutes) in the past.
	BadSignature   script.Kind = "alter-signature"
	StaleTimestamp script.Kind = "alter-timestamp"
)

var (
	life = []script.Stage{StageLifecycle}
	hook = []script.Stage{StageWebhook}
)

var vocabulary = httpcore.Vocabulary(checkAction, map[script.Kind][]script.Stage{
	ExpireKey:        {StageHeaders, StageRequest, StageReserved, StageStored},
	Deliver:          life,
	Bounce:           life,
	Complain:         life,
	Suppress:         life,
	Fail:             life,
	Defer:            life,
	script.Drop:      hook,
	script.Delay:     hook,
	script.Duplicate: hook,
	script.Reorder:   hook,
	BadSignature:     hook,
	StaleTimestamp:   hook,
})

// checkActionOfAny also accepts what only one of the other providers knows.
func checkActionOfAny(a script.Action) error {
	if dialect.CheckAction(dialect.All(), a) == nil {
		return nil
	}
	return checkAction(a)
}

func checkAction(a script.Action) error {
	switch {
	case a.Kind == Bounce:
		return checkBounce(a)
	case a.Kind != script.Reply && a.Kind != Fail && a.Error != "":
		return errors.New(`action.error goes with "reply", "bounce" and "fail" only`)
	case a.Kind == script.Reply:
		return checkReply(a)
	}
	return nil
}

func checkReply(a script.Action) error {
	if a.Error != "" {
		if _, ok := errorNamed(a.Code, a.Error); !ok {
			return fmt.Errorf("action.error %q with code %d is not in the table of errors", a.Error, a.Code)
		}
		return nil
	}
	return httpcore.CheckStatus(a)
}

// bounceTypes are the types of a bounce, as webhooks name them, and a subtype of
// each.
var bounceTypes = map[string]string{"Permanent": "General", "Transient": "MailboxFull", "Undetermined": "Undetermined"}

func checkBounce(a script.Action) error {
	if _, ok := bounceTypes[a.Error]; !ok && a.Error != "" {
		return fmt.Errorf("action.error %q of a bounce is not Permanent, Transient or Undetermined", a.Error)
	}
	return nil
}

// On begins a rule: this action at this stage.
func On(stage Stage, kind script.Kind) Builder { return script.On(stage, kind) }

func presets() []control.Preset {
	return []control.Preset{
		{Name: "do the work, lose each first response", Rule: On(StageStored, Drop).First(1).Rule()},
		{Name: "lose half of the responses", Rule: On(StageStored, Drop).Chance(0.5).Rule()},
		{Name: "500 after the work, once an email", Rule: On(StageStored, Reply).Code(500).First(1).Rule()},
		{Name: "503 before it", Rule: On(StageHeaders, Reply).Code(503).Times(5).Rule()},
		{Name: "429, come again in 2 s", Rule: On(StageRequest, Reply).Code(429).For(2 * time.Second).Times(5).Rule()},
		{Name: "hold while the key is in flight", Rule: On(StageReserved, HoldUntilReleased).Times(1).Rule()},
		{Name: "reply 200 and discard", Rule: On(StageReserved, Reply).Code(200).Times(1).Rule()},
		{Name: "bounce", Rule: On(StageLifecycle, Bounce).Times(1).Rule()},
		{Name: "webhooks twice", Rule: On(StageWebhook, Duplicate).Times(5).Rule()},
	}
}
