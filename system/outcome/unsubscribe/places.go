package unsubscribe

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"mailproof/system/platform/httpserver"
)

// How many requests use the database at once. They are few, because the connections are the tickets'.
const (
	postPlaces = 3
	viewPlaces = 1
)

// On returns the route for a server. Its requests wait for none of the server's other routes, and a POST waits for
// no scanner's GET.
func (h Handler) On(server *httpserver.Server) http.Handler {
	posts := h.limited(server, postPlaces)
	views := h.limited(server, viewPlaces)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			posts.ServeHTTP(w, r)
		} else {
			views.ServeHTTP(w, r)
		}
	})
}

var errBusy = errors.New("too many requests at once")

func (h Handler) limited(server *httpserver.Server, places int) http.Handler {
	h.places = make(chan struct{}, places)
	busy := func(w http.ResponseWriter, r *http.Request) { h.fail(w, r, errBusy) }
	return server.PublicApart(h, http.HandlerFunc(busy))
}

// withPlace waits for a place as long as ctx allows, because RFC 8058 promises no second POST.
func (h Handler) withPlace(ctx context.Context, do func() error) error {
	if h.places == nil {
		return do()
	}
	select {
	case h.places <- struct{}{}:
		defer func() { <-h.places }()
		return do()
	case <-ctx.Done():
		return fmt.Errorf("wait for other unsubscribes: %w", ctx.Err())
	}
}
