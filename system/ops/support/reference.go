package support

import (
	"context"
	"net/url"
	"slices"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/ops/trace"
)

// addReferenced adds one page of the requests whose reference was searched for. They have pages of their own, because a
// deleted one has no [position]. after is the key of the last one on the previous page, or "".
func (p *page) addReferenced(ctx context.Context, q trace.Query, after string, l *list) error {
	keys, err := q.Referenced(ctx, p.db, after, pageSize+1)
	if err != nil {
		return err
	}
	if len(keys) > pageSize {
		keys = keys[:pageSize]
		l.OlderReferenced = "?" + url.Values{"q": {q.Text}, "after": {contract.RequestKey(keys[pageSize-1])}}.Encode()
	}
	requests, err := p.store.Requests().RequestedEach(ctx, keys)
	if err != nil {
		return err
	}
	for _, key := range keys {
		request, isKnown := requests[contract.RequestKey(key)]
		if !isKnown {
			continue
		}
		sendings, err := p.summariseRequest(ctx, request)
		if err != nil {
			return err
		}
		l.Referenced = append(l.Referenced, sendings...)
	}
	// A reference may also be a booking or a key.
	l.Messages = slices.DeleteFunc(l.Messages, func(found summary) bool {
		return slices.ContainsFunc(l.Referenced, func(s summary) bool { return s.Key == found.Key })
	})
	return nil
}

// summariseRequest returns the sendings of a request, the newest first.
func (p *page) summariseRequest(ctx context.Context, request delivery.Requested) ([]summary, error) {
	var all []summary
	for _, sending := range slices.Backward(append([]delivery.Requested{request}, request.Resends...)) {
		if sending.Deleted {
			all = append(all, summariseDeleted(sending.Row))
			continue
		}
		stored, err := p.summaries(ctx, []delivery.Row{sending.Row})
		if err != nil {
			return nil, err
		}
		all = append(all, stored...)
	}
	return all, nil
}
