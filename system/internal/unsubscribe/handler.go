package unsubscribe

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"mailproof/system/delivery"
	"mailproof/system/internal/address"
	"mailproof/system/notify/logging"
)

// Handler answers a link.
type Handler struct {
	Links *Links
	Store *delivery.Store
	// Sender is the shop's name on the page.
	Sender string
	// Timeout bounds the statements of one request.
	Timeout time.Duration
	Log     *slog.Logger
}

// ServeHTTP takes a POST with any body: a signed link says enough, and a reader who is refused
// for the form of the body goes on getting emails.
func (h Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodGet && r.Method != http.MethodHead && r.Method != http.MethodPost {
		w.Header().Set("Allow", "GET, HEAD, POST")
		w.WriteHeader(http.StatusMethodNotAllowed)
		return
	}
	key, signature := linkOf(r)
	if _, _, ok := address.OfKey(key); !ok {
		h.show(w, r, http.StatusBadRequest, broken)
		return
	}
	// A client that does not wait for the answer has unsubscribed all the same.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), h.Timeout)
	defer cancel()
	genuine, err := h.Links.Genuine(ctx, key, signature)
	if err == nil && genuine && r.Method == http.MethodPost {
		err = h.Store.SuppressRecipient(ctx, delivery.ReasonUnsubscribed, key, "")
	}
	switch log := h.Log.With(logging.DedupeKey, key); {
	case err != nil:
		log.Warn("unsubscribe not stored", "method", r.Method, "error", err)
		w.Header().Set("Retry-After", "30")
		h.show(w, r, http.StatusServiceUnavailable, failed)
	case !genuine:
		log.Warn("link to unsubscribe refused: its signature is wrong or missing", "signed", signature != "")
		h.show(w, r, http.StatusForbidden, broken)
	case r.Method == http.MethodPost:
		log.Info("unsubscribed")
		h.show(w, r, http.StatusOK, done)
	default:
		h.show(w, r, http.StatusOK, question)
	}
}

// linkOf also reads a link that a mail program copied from the HTML with its &amp;, and one that a
// shop's own site passes on as a form.
func linkOf(r *http.Request) (key, signature string) {
	u := *r.URL
	u.RawQuery = strings.NewReplacer("&amp;", "&", "&amp%3B", "&").Replace(u.RawQuery)
	q := u.Query()
	return cmp.Or(q.Get("key"), r.PostFormValue("key")), cmp.Or(q.Get("sig"), r.PostFormValue("sig"))
}
