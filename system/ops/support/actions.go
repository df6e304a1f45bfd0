package support

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/jackc/pgx/v5"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/parked"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/ops/trace"
)

const (
	maxField = 1000 // characters
	// formLifetime bounds the age of a form, because a state returns when the retention deletes a copy.
	formLifetime = time.Hour
	// actionTimeouts is the limit of an action, in statement timeouts. An operation would wait for RabbitMQ for ever.
	actionTimeouts = 3
)

// action is a form.
type action struct {
	Do, Label, Effect string
	Risk              notice
	Target            string // a message's key, or a parked event's id
	State             string // of the message

	Path, User string
	Shown      int64 // Unix time
}

// For completes the form for a screen.
func (a action) For(path, user string) action {
	a.Path, a.User, a.Shown = path, user, time.Now().Unix()
	return a
}

var sendsNothing = notice{neutral, "No duplicate: nothing is sent."}

// noticeOf confirms an action for as long as that is still true, because a reload asks for the notice again.
func noticeOf(done string, traced trace.Mail, m message) notice {
	isWaiting := func(s summary) bool { return s.Tone == waiting }
	isDiscard := done == "discard" || done == "discard-unknown"
	switch {
	case done == "replay" && isAudited(traced, done) && isWaiting(m.summary):
		return notice{neutral, "Replayed. Reload in a moment to see the outcome."}
	case done == "send-again" && slices.ContainsFunc(m.Others, isWaiting):
		return notice{neutral, "A copy is on its way. Reload in a moment to see the outcome."}
	case isDiscard && traced.Facts.IsDiscarded():
		return notice{good, "Discarded."}
	case done == "found" && isAudited(traced, done) && m.Tone == good:
		return notice{good, "Recorded as arrived."}
	case done == "handled" && isAudited(traced, done):
		return notice{good, "Marked as handled."}
	}
	return notice{}
}

func isAudited(traced trace.Mail, action string) bool {
	return slices.ContainsFunc(traced.Audit, func(e dlq.Entry) bool { return e.Action == action })
}

func actionsOf(r delivery.Row, traced trace.Mail, m message, state string) (all []action) {
	offer := func(when bool, do, label, effect string, risk notice) {
		if when {
			all = append(all, action{Do: do, Label: label, Effect: effect, Risk: risk, Target: r.DedupeKey, State: state})
		}
	}
	dead := r.Status == delivery.Dead
	unknown := r.Status == delivery.Unknown
	open := !traced.Facts.IsDiscarded()
	cancelled := traced.Facts.IsCancelled()
	sendable := r.Recipient != "" && !cancelled
	repeatable := r.Status == delivery.Sent || r.Status == delivery.Expired || unknown
	kept := " Its content is deleted after the retention."
	if sendable {
		kept += " Until then, an operator can still send it."
	}
	risk := duplicateRisk(append([]summary{m.summary}, m.Others...))
	replays := "Tries to send it again, to the same recipient. Fix the cause first."
	if !open {
		replays = "It was discarded, and this overrules that decision. " + replays
	}
	offer(dead && sendable && !traced.Facts.HasMalformedRecipient(), "replay", "Replay", replays, risk)
	copyable := repeatable && sendable
	copiesTo := "the same recipient"
	if newest := len(m.Others) - 1; newest >= 0 && m.Others[newest].To != r.Recipient {
		copyable = m.Others[newest].To != "" && !cancelled
		copiesTo = m.Others[newest].To + ", like the last one"
	}
	offer(copyable && !isCopy(r), "send-again", "Send again",
		"Sends a copy to "+copiesTo+". Any code or link in it stays the same, and may have expired.", risk)
	offer(unknown, "found", "Record as arrived", "Use this if the recipient or the provider confirms it.", sendsNothing)
	offer(dead && open, "discard", "Discard", "Takes it off the first screen."+kept, sendsNothing)
	offer(unknown && open, "discard-unknown", "Discard", "Takes it off the first screen, and ends its alert."+kept, sendsNothing)
	lost := m.Tone == bad && (r.Status == delivery.Sent || r.Status == delivery.Expired)
	handled := isAudited(traced, "handled")
	listed := lost && sendable && r.Type != contract.Marketing
	offer(listed && !handled, "handled", "Mark as handled", "Takes it off the first screen. Use this if the recipient was reached in another way, or cannot be.", sendsNothing)
	return all
}

func duplicateRisk(sendings []summary) notice {
	risk := notice{neutral, "No duplicate is expected: this message has not been delivered."}
	for _, s := range sendings {
		switch s.Tone {
		case good:
			return notice{unsure, "Expect a duplicate: this message was sent before."}
		case unsure, waiting:
			risk = notice{unsure, "This may cause a duplicate: the message may have arrived, or may still arrive."}
		}
	}
	return risk
}

// storable reports whether Postgres takes every value.
func storable(form url.Values) bool {
	for _, values := range form {
		for _, v := range values {
			if !utf8.ValidString(v) || strings.ContainsRune(v, 0) || utf8.RuneCountInString(v) > maxField {
				return false
			}
		}
	}
	return true
}

func stateOf(ctx context.Context, db delivery.DB, key string) (string, error) {
	state, err := collect[struct{ Text string }](ctx, db, sqlState, key)
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, state))), err
}

// submission is a posted [action].
type submission struct {
	parked.Audit
	do, target, state string
	note              bool
}

func (p *page) act(r *http.Request, do func(context.Context, submission) (screen, error)) (screen, error) {
	form := r.PostForm
	s := submission{
		Audit: parked.Audit{Actor: strings.TrimSpace(form.Get("actor")), Why: strings.TrimSpace(form.Get("why"))},
		do:    form.Get("do"), target: form.Get("target"), state: form.Get("state"), note: form.Has("note"),
	}
	if s.Actor == "" || s.Why == "" {
		return problem(http.StatusBadRequest, "Nothing was done", "Go back, and give your name and a reason for the audit log."), nil
	}
	if shown, _ := strconv.ParseInt(form.Get("shown"), 10, 64); time.Since(time.Unix(shown, 0)) > formLifetime {
		return problem(http.StatusConflict, "Nothing was done", "The page was open for more than an hour. Go back, and reload it."), nil
	}
	// A second click ends the request of the first, whose action must still finish.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), actionTimeouts*p.Operator.Timeout)
	defer cancel()
	return do(ctx, s)
}

var (
	errStale    = errors.New("the message has changed")
	errNoAction = errors.New("no such action")
)

func (p *page) actOnMessage(ctx context.Context, s submission) (screen, error) {
	err := p.operate(ctx, s)
	refused, isRefused := errors.AsType[*delivery.SendAgainRefused](err)
	var text string
	switch {
	case err == nil:
		return screen{redirect: "message?" + url.Values{"key": {s.target}, "done": {s.do}}.Encode()}, nil
	case errors.Is(err, errNoAction):
		return problem(http.StatusBadRequest, "Nothing was done", "There is no such action."), nil
	case isRefused:
		text = "It was not sent again: " + refused.Reason + "."
	case errors.Is(err, errStale), errors.Is(err, dlq.ErrInvalid), errors.Is(err, delivery.ErrNoRow):
		text = "This click did nothing: the message had changed since you opened it, perhaps by your own first click. This is its state now."
	default:
		p.Log.Warn("action on the support page failed", "action", s.do, "error", err)
		return problem(http.StatusServiceUnavailable, "This may not have been done",
			"The database or the queue did not respond. Go back and reload: the timeline shows whether it was done."), nil
	}
	conflict, err := p.message(ctx, s.target, "")
	conflict.Notice = notice{unsure, text}
	conflict.status = http.StatusConflict
	return conflict, err
}

// Check fails unless the message is still as the form's page showed it. The lock makes that hold for all processes.
func (s submission) Check(ctx context.Context, tx pgx.Tx) error {
	if _, err := tx.Exec(ctx, sqlLock, s.target); err != nil {
		return err
	}
	state, err := stateOf(ctx, tx, s.target)
	if err == nil && state != s.state {
		return errStale
	}
	return err
}

func (p *page) operate(ctx context.Context, s submission) (err error) {
	if s.target == "" { // it would be no filter
		return errNoAction
	}
	o := p.Operator
	o.Precondition = s
	r := dlq.Request{Key: s.target, Actor: s.Actor, Why: s.Why, Note: s.note}
	switch s.do {
	case "replay":
		err = changedOne(o.Replay(ctx, r))
	case "discard":
		err = changedOne(o.Discard(ctx, r))
	case "discard-unknown":
		_, err = o.DiscardUnknown(ctx, r)
	case "send-again":
		_, err = o.SendAgain(ctx, r)
	case "found":
		_, err = o.Found(ctx, r)
	case "handled":
		err = pgx.BeginFunc(ctx, p.Pool, func(tx pgx.Tx) error { return s.markHandled(ctx, tx) })
	default:
		err = errNoAction
	}
	return err
}

// markHandled only writes the audit, which the lists read. The message does not change.
func (s submission) markHandled(ctx context.Context, tx pgx.Tx) error {
	if err := s.Check(ctx, tx); err != nil {
		return err
	}
	tag, err := tx.Exec(ctx, sqlHandled, s.target, s.Actor, s.Why)
	if err == nil && tag.RowsAffected() == 0 {
		return errStale
	}
	return err
}

// changedOne drops an error that came after the change: the service removes a dead letter by itself.
func changedOne(report *dlq.Report, err error) error {
	switch {
	case report != nil && report.Replayed+report.Discarded > 0:
		return nil
	case err == nil:
		return errStale
	}
	return err
}
