package proxy

import "io"

// Bytes passes any protocol on. Its connections can be refused, cut and stalled, but lose no chosen answer.
func Bytes(s *session) {
	s.both(func() { copyWhile(s.server, s.client, s.passRequest) }, func() { copyWhile(s.client, s.server, s.passAnswer) })
}

func copyWhile(to io.Writer, from io.Reader, pass func() bool) {
	buffer := make([]byte, 32<<10)
	for {
		n, err := from.Read(buffer)
		if err != nil || !pass() {
			return
		}
		if _, err := to.Write(buffer[:n]); err != nil {
			return
		}
	}
}
