package httpcore

import (
	"fmt"
	"net/http"
	"slices"

	"mailproof/fakes/script"
)

// The stages and the actions of every HTTP API. Package resendapi explains each.
const (
	StageConnect   script.Stage = "connect"
	StageHeaders   script.Stage = "headers"
	StageBody      script.Stage = "body"
	StageRequest   script.Stage = "request"
	StageEntry     script.Stage = "entry"
	StageReserved  script.Stage = "reserved"
	StageStored    script.Stage = "stored"
	StageReplied   script.Stage = "replied"
	StageOther     script.Stage = "other"
	StageLifecycle script.Stage = "lifecycle"
	StageWebhook   script.Stage = "webhook"

	SlowHeaders script.Kind = "alter-slow-headers"
	Empty       script.Kind = "alter-empty"
	NoID        script.Kind = "alter-no-id"
	Truncate    script.Kind = "alter-truncate"
)

// Vocabulary is what the core can do, and a provider's own actions.
func Vocabulary(check func(script.Action) error, own map[script.Kind][]script.Stage) script.Vocabulary {
	stages := []script.Stage{
		StageConnect, StageHeaders, StageBody, StageRequest, StageEntry, StageReserved, StageStored, StageReplied,
		StageOther, StageLifecycle, StageWebhook,
	}
	answered := []script.Stage{StageOther, StageHeaders, StageRequest, StageReserved, StageStored}
	anywhere := slices.Concat([]script.Stage{StageConnect, StageBody, StageReplied}, answered)
	actions := map[script.Kind][]script.Stage{
		script.Accept: stages,
		script.Reply:  slices.Concat(answered, []script.Stage{StageEntry}),
		script.Rate:   {StageConnect, StageHeaders, StageRequest, StageOther},
	}
	for _, kind := range []script.Kind{script.Drop, script.Delay, script.Reset, script.Hang, script.HoldUntilReleased} {
		actions[kind] = anywhere
	}
	for _, kind := range []script.Kind{script.Drip, script.Cut, script.Garbage, SlowHeaders, Empty, NoID, Truncate} {
		actions[kind] = answered
	}
	for kind, at := range own {
		actions[kind] = slices.Concat(at, actions[kind])
	}
	return script.Vocabulary{
		Stages: stages, Actions: actions, KeyKnownAt: stages[1:], Known: map[string][]script.Stage{"transport": stages[1:]}, Check: check,
		RecipientKnownAt: []script.Stage{StageRequest, StageEntry, StageReserved, StageStored, StageReplied, StageLifecycle, StageWebhook},
	}
}

// CheckStatus refuses a Reply whose code cannot be answered at its stage.
func CheckStatus(a script.Action) error {
	if a.Code < 200 || a.Code > 599 || http.StatusText(a.Code) == "" {
		return fmt.Errorf("action.code %d is no final HTTP status", a.Code)
	}
	if a.Code < 400 && a.Stage != StageReserved && a.Stage != StageStored {
		return fmt.Errorf("action.code %d: a positive response to a send can only be scripted at stage reserved or stored", a.Code)
	}
	return nil
}
