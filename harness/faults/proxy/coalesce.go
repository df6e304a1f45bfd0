package proxy

import (
	"bufio"
	"io"
)

// coalesced returns buffers for one direction of a connection. Messages that arrived together leave in one write,
// before the reader waits for more. A write for each would wake the peer for every row of a result, and the
// system under test would pay for that. The caller flushes when it stops reading.
func coalesced(from io.Reader, to io.Writer) *bufio.ReadWriter {
	out := bufio.NewWriterSize(to, buffer)
	in := bufio.NewReaderSize(flushingReader{from: from, out: out}, buffer)
	return bufio.NewReadWriter(in, out)
}

type flushingReader struct {
	from io.Reader
	out  *bufio.Writer
}

func (r flushingReader) Read(p []byte) (int, error) {
	if err := r.out.Flush(); err != nil {
		return 0, err
	}
	return r.from.Read(p)
}
