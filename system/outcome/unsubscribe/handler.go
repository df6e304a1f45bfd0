package unsubscribe

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"mailproof/system/contract/address"
	"mailproof/system/delivery"
	"mailproof/system/platform/logging"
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
	// Count gets one of [Results] for each request.
	Count func(result string)

	places chan struct{} // one element for each request that uses the database; nil: no limit
}

// The results of a POST, and then those of a GET or HEAD, which scanners also send.
const (
	resultStored   = "stored"
	resultRefused  = "refused"
	resultFailed   = "failed"
	resultShown    = "shown"
	resultNotShown = "not-shown"
)

// Results are the labels of the counter.
func Results() []string {
	return []string{resultStored, resultRefused, resultFailed, resultShown, resultNotShown}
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
		h.countError(r, resultRefused)
		h.show(w, r, http.StatusBadRequest, broken)
		return
	}
	// A client that does not wait for the answer has unsubscribed all the same.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), h.Timeout)
	defer cancel()
	genuine, err := h.isGenuine(ctx, key, signature)
	if err == nil && genuine && r.Method == http.MethodPost {
		err = h.withPlace(ctx, func() error {
			return h.Store.Suppressions().SuppressRecipient(ctx, delivery.ReasonUnsubscribed, key, "")
		})
	}
	switch log := h.Log.With(logging.DedupeKey, key); {
	case err != nil:
		h.fail(w, r, err, logging.DedupeKey, key)
	case !genuine:
		log.Warn("link to unsubscribe refused: its signature is wrong or missing", "method", r.Method, "signed", signature != "")
		h.countError(r, resultRefused)
		h.show(w, r, http.StatusForbidden, broken)
	case r.Method == http.MethodPost:
		log.Info("unsubscribed")
		h.Count(resultStored)
		h.show(w, r, http.StatusOK, done)
	default:
		h.Count(resultShown)
		h.show(w, r, http.StatusOK, question)
	}
}

// isGenuine takes a place only if it needs the database, so that links with a wrong signature keep nobody waiting.
func (h Handler) isGenuine(ctx context.Context, key, signature string) (genuine bool, err error) {
	if signature != "" && h.Links.loaded.Load() != nil {
		return h.Links.Genuine(ctx, key, signature)
	}
	err = h.withPlace(ctx, func() (err error) {
		genuine, err = h.Links.Genuine(ctx, key, signature)
		return err
	})
	return genuine, err
}

func (h Handler) fail(w http.ResponseWriter, r *http.Request, err error, attrs ...any) {
	h.Log.Warn("unsubscribe not stored", append(attrs, "method", r.Method, "error", err)...)
	h.countError(r, resultFailed)
	w.Header().Set("Retry-After", "30")
	h.show(w, r, http.StatusServiceUnavailable, failed)
}

func (h Handler) countError(r *http.Request, resultOfPost string) {
	if r.Method == http.MethodPost {
		h.Count(resultOfPost)
	} else {
		h.Count(resultNotShown)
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
