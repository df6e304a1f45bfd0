package logtail

import (
	"bufio"
	"bytes"
	"compress/bzip2"
	"compress/gzip"
	"fmt"
	"io"
	"os"
)

const (
	gzipMagic  = "\x1f\x8b"
	bzip2Magic = "BZh"
)

// isCompressed reports a file that [decompressed] would decompress. An unreadable one is not.
func isCompressed(path string) bool {
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer func() { _ = file.Close() }() // it was only read
	magic, _ := bufio.NewReader(file).Peek(len(bzip2Magic))
	return bytes.HasPrefix(magic, []byte(gzipMagic)) || bytes.HasPrefix(magic, []byte(bzip2Magic))
}

// decompressed returns the text of a stream that is plain, or compressed with gzip or bzip2. It decides by the first
// bytes, because a pipe has no name.
func decompressed(stream io.Reader) (io.Reader, error) {
	buffered := bufio.NewReader(stream)
	magic, err := buffered.Peek(len(bzip2Magic))
	switch {
	case err == io.EOF:
		return bytes.NewReader(magic), nil
	case err != nil:
		return nil, err
	case bytes.HasPrefix(magic, []byte(gzipMagic)):
		text, err := gzip.NewReader(buffered)
		if err != nil {
			return nil, fmt.Errorf("decompress gzip: %w", err)
		}
		return text, nil
	case bytes.HasPrefix(magic, []byte(bzip2Magic)):
		return bzip2.NewReader(buffered), nil
	}
	return buffered, nil
}
