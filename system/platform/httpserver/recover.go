package httpserver

import (
	"net/http"
	"strconv"

	"mailproof/system/platform/retry"
)

const panicAnswer = "the request failed inside the service; it may have had an effect\n"

// recovered answers 500 where next panics, and calls OnPanic. net/http alone would close
// the connection without an answer, and count nothing.
func (s *Server) recovered(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		err := retry.Safely(func() error { next.ServeHTTP(w, r); return nil })
		if err == nil {
			return
		}
		s.cfg.OnPanic(r.Context(), "HTTP "+r.Pattern, err)
		w.Header().Set("Content-Length", strconv.Itoa(len(panicAnswer)))
		w.WriteHeader(http.StatusInternalServerError)
		_, _ = w.Write([]byte(panicAnswer))
		_ = http.NewResponseController(w).Flush()
		// If next had begun to answer, the client must not take it for the whole answer.
		panic(http.ErrAbortHandler)
	})
}
