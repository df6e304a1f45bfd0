package httpserver

import (
	"io"
	"net/http"
	"time"
)

// maxRest of a body is read after its response, in bytes.
const maxRest = 1 << 30

// body knows whether anything is left to read.
type body struct {
	io.ReadCloser
	conn *conn
	// patient is set for an authorised client. Any other has only the time of a usual request.
	patient bool
	err     error
}

func (b *body) Read(p []byte) (n int, err error) {
	if b.err != nil {
		return 0, b.err
	}
	b.conn.waits()
	if b.patient {
		_ = b.conn.SetReadDeadline(time.Now().Add(silenceTimeout)) // fails only on a closed connection
	}
	if n, b.err = b.ReadCloser.Read(p); b.err == io.EOF {
		b.conn.complete()
	}
	return n, b.err
}

// readingRest sends h's response, and then reads what h left of the body. A client that writes all
// before it reads would otherwise see a broken connection, and not the response.
func readingRest(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		control := http.NewResponseController(w)
		_ = control.EnableFullDuplex() // net/http's own writer supports it
		b := &body{ReadCloser: r.Body, conn: connOf(r)}
		own := *r // net/http recognises Expect: 100-continue by the type of r.Body
		own.Body = b
		h.ServeHTTP(w, &own)
		if b.err == io.EOF {
			return
		}
		_ = control.Flush() // fails if the client has gone
		if _, err := io.CopyN(io.Discard, b, maxRest); err != io.EOF {
			_ = b.conn.Close() // what follows on it is no request
		}
	})
}
