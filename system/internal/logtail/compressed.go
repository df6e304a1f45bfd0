package logtail

import (
	"bufio"
	"bytes"
	"compress/bzip2"
	"compress/gzip"
	"fmt"
	"io"
)

// decompressed returns the text of a stream that is plain, or compressed with gzip or bzip2. It decides by the first
// bytes, because a pipe has no name.
func decompressed(stream io.Reader) (io.Reader, error) {
	buffered := bufio.NewReader(stream)
	magic, err := buffered.Peek(len("BZh"))
	switch {
	case err == io.EOF:
		return bytes.NewReader(magic), nil
	case err != nil:
		return nil, err
	case bytes.HasPrefix(magic, []byte("\x1f\x8b")):
		text, err := gzip.NewReader(buffered)
		if err != nil {
			return nil, fmt.Errorf("decompress gzip: %w", err)
		}
		return text, nil
	case bytes.HasPrefix(magic, []byte("BZh")):
		return bzip2.NewReader(buffered), nil
	}
	return buffered, nil
}
