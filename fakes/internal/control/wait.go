package control

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"mailproof/fakes/internal/address"
	"mailproof/fakes/internal/mailbox"
	"mailproof/fakes/internal/mailpit"
	"mailproof/fakes/ledger"
	"mailproof/fakes/script"
)

const defaultWait, maxWait = 10 * time.Second, 10 * time.Minute

type waitRequest struct {
	search, recipient string
	withSpaces        string // recipient before plusForSpace
	query             mailbox.Query
	timeout           time.Duration
	after, searched   int64 // numbers of messages: the cursor, and the newest that was looked at
}

// wait returns the oldest message after the cursor that matches. On a timeout it says what happened instead.
func (h *handler) wait(w http.ResponseWriter, r *http.Request) {
	req, err := h.parseWait(r.URL.Query())
	if err != nil {
		fail(w, http.StatusBadRequest, err)
		return
	}
	began := h.Now()
	ctx, cancel := context.WithTimeout(r.Context(), req.timeout)
	defer cancel()
	w.Header().Set("Cache-Control", "no-store")
	var m *mailbox.Message
	m, req.searched = h.inbox.Box.Wait(ctx, req.query, req.after)
	switch {
	case m != nil:
		write(w, struct {
			mailpit.Message
			Cursor string
		}{h.inbox.Open(m), m.PublicID()})
	case r.Context().Err() != nil:
		fail(w, http.StatusServiceUnavailable, errors.New("the server is stopping"))
	default:
		history, attempts := h.explain(req, began)
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusRequestTimeout)
		enc := json.NewEncoder(w)
		enc.SetEscapeHTML(false)
		_ = enc.Encode(struct {
			Error    string           `json:"error"` // first, because test runners cut a long response off
			Attempts []ledger.Attempt `json:"attempts"`
		}{req.failure() + "; " + history, attempts})
	}
}

func (h *handler) parseWait(q url.Values) (req waitRequest, err error) {
	req.search, req.recipient = strings.TrimSpace(q.Get("query")), plusForSpace(q.Get("recipient"))
	req.withSpaces = q.Get("recipient")
	if req.search == "" && req.recipient == "" {
		return req, errors.New("say what to wait for: query=to:ann@example.com, or recipient=ann@example.com")
	}
	if strings.HasSuffix(req.recipient, ">") {
		return req, fmt.Errorf("recipient=%q: give the address without a name or angle brackets", q.Get("recipient"))
	}
	if req.query, err = mailbox.ParseQuery(req.search, q.Get("tz")); err != nil {
		return req, err
	}
	if req.recipient != "" {
		concerns := req.concerns
		req.query = req.query.And(func(m *mailbox.Message) bool { return slices.ContainsFunc(m.Recipients, concerns) })
	}
	if cursor := q.Get("after"); cursor != "" {
		var ok bool
		if req.after, ok = h.inbox.Box.Number(cursor); !ok {
			return req, fmt.Errorf("after=%q is not the Cursor or ID of a message of this server", cursor)
		}
	}
	req.timeout, err = parseTimeout(q.Get("timeout"))
	return req, err
}

// plusForSpace restores the + of ann+shop@x or +15550100, which a query string turns into a space.
func plusForSpace(recipient string) string {
	if strings.Contains(recipient, `"`) {
		return recipient
	}
	return strings.ReplaceAll(recipient, " ", "+")
}

func parseTimeout(text string) (time.Duration, error) {
	if text == "" {
		return defaultWait, nil
	}
	withUnit := text
	if _, err := strconv.ParseFloat(text, 64); err == nil {
		withUnit += "s"
	}
	d, err := time.ParseDuration(withUnit)
	if err != nil || d < 0 || d > maxWait {
		return 0, fmt.Errorf("timeout=%q is no duration from 0 to 10m, such as 5s; a number alone counts seconds", text)
	}
	return d, nil
}

func (req waitRequest) failure() string {
	text := "no message"
	if req.recipient != "" {
		text += " to " + req.recipient
	}
	if req.after > 0 {
		text += " after the cursor"
	}
	if req.search == "" {
		return fmt.Sprintf("%s arrived within %s", text, req.timeout)
	}
	return fmt.Sprintf("%s matched %q within %s", text, req.search, req.timeout)
}

// concerns reports whether the request waits for an email to this recipient.
func (req waitRequest) concerns(recipient string) bool {
	if req.recipient != "" {
		isPattern := strings.Contains(req.recipient, "*")
		isSame := address.Same(req.recipient, recipient) || address.Same(req.withSpaces, recipient)
		return isSame || (isPattern && script.Glob(address.Unquote(req.recipient), address.Unquote(recipient)))
	}
	lower := strings.ToLower(address.Unquote(recipient))
	return slices.ContainsFunc(req.query.Recipients, func(text string) bool { return strings.Contains(lower, text) })
}
