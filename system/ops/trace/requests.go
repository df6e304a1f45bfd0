package trace

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/system/contract"
	"mailproof/system/delivery"
)

// DeletedMail is what the retention has left of a request's email.
type DeletedMail struct {
	DedupeKey string    `json:"dedupe_key"`
	Status    string    `json:"status"`
	EndedAt   time.Time `json:"ended_at"`
	Answer    string    `json:"answer"`
}

// DeletedAnswer is the answer about a row of which only the key, the status and the times are kept.
func DeletedAnswer(r delivery.Row) Answer {
	const deleted = " Its details were deleted after the retention."
	at := Clock(r.ChangedAt)
	switch r.Status {
	case delivery.Sent:
		return Answer{Tone: Good, Short: "Sent", Text: "It was sent on " + at + ". Its details, and any bounce, were deleted after the retention."}
	case delivery.Cancelled:
		return Answer{Tone: Neutral, Short: "No", Text: "It was not sent: it was cancelled on " + at + "." + deleted}
	case delivery.Expired:
		return Answer{Tone: Neutral, Short: "No", Text: "It was not sent: it expired on " + at + "." + deleted}
	}
	return Answer{Tone: Neutral, Short: "No", Text: "It was not sent." + deleted}
}

// CallersKey returns the key that a caller gave its request, if the query is the key of one of its sendings.
func (q Query) CallersKey() string {
	first, _, _ := strings.Cut(q.Text, again)
	return strings.TrimPrefix(first, contract.RequestKey(""))
}

// addRequests adds the requests whose key or reference was asked for, also those that the retention has deleted.
func (t Tracer) addRequests(ctx context.Context, q Query, s *Report) error {
	keys, err := q.Referenced(ctx, t.Audit.DB, "", most+1)
	if err != nil {
		return err
	}
	hasMore := len(keys) > most
	keys = keys[:min(len(keys), most)]
	slices.Reverse(keys)
	if !slices.Contains(keys, q.CallersKey()) {
		keys = append(keys, q.CallersKey())
	}
	requests, err := t.Store.Requests().RequestedEach(ctx, keys)
	if err != nil {
		return err
	}
	if len(s.Mails) == 0 && len(requests) > 0 {
		s.Findings = nil // they say that nothing was found
	}
	for _, key := range keys {
		request, isKnown := requests[contract.RequestKey(key)]
		if !isKnown {
			continue
		}
		for _, sending := range append([]delivery.Requested{request}, request.Resends...) {
			if err := t.addSending(ctx, sending, s); err != nil {
				return err
			}
		}
	}
	if hasMore {
		s.Findings = append(s.Findings, fmt.Sprintf("these are the newest %d requests with this reference; the support page lists all", most))
	}
	return nil
}

func (t Tracer) addSending(ctx context.Context, sending delivery.Requested, s *Report) error {
	r := sending.Row
	if !sending.Deleted {
		return t.addMail(ctx, r, s)
	}
	answer := DeletedAnswer(r)
	s.Deleted = append(s.Deleted, DeletedMail{
		DedupeKey: r.DedupeKey, Status: string(r.Status), EndedAt: r.ChangedAt, Answer: answer.Short + ". " + answer.Text,
	})
	return nil
}
