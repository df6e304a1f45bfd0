package logtail

import (
	"bytes"
	"compress/bzip2"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"time"
)

const (
	// headSize is how many of its first bytes identify a file after it was copied or compressed.
	headSize = 4096
	// tailSize is how many bytes are read again with each chunk, to notice that the file was truncated and has grown since.
	tailSize = 256
)

var errTruncated = errors.New("the file was truncated")

// handle is an open file.
type handle struct {
	*os.File
	info        fs.FileInfo // when it was opened
	compression string
}

func openHandle(path, compression string) (*handle, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	h := &handle{File: file, compression: compression}
	h.info, err = file.Stat()
	if err != nil {
		h.release()
		return nil, err
	}
	return h, nil
}

// release closes the file. It accepts nil.
func (h *handle) release() {
	if h != nil {
		_ = h.Close() // it was only read
	}
}

// content returns the text of the file from its start.
func (h *handle) content() (io.Reader, error) {
	raw := io.NewSectionReader(h, 0, math.MaxInt64)
	switch h.compression {
	case "":
		return raw, nil
	case ".gz":
		return gzip.NewReader(raw)
	case ".bz2":
		return bzip2.NewReader(raw), nil
	}
	return nil, errors.New("only gzip and bzip2 are supported")
}

func (h *handle) readHead() ([]byte, error) {
	content, err := h.content()
	if err != nil {
		return nil, h.explain(err)
	}
	head, err := io.ReadAll(io.LimitReader(content, headSize))
	return head, h.explain(err)
}

// explain adds the remedy to an error of a compressed file.
func (h *handle) explain(err error) error {
	if err == nil || h.compression == "" {
		return err
	}
	return fmt.Errorf("decompress %s: %w: replace it by a plain or gzip file, or move it and all older files to another folder", h.Name(), err)
}

// logFile is the text that was written to the log between two rotations, under whichever name it has now.
type logFile struct {
	handle *handle // nil while there is nothing to read
	lines  splitter

	head, tail []byte // of the text that was read
	offset     int64
	// isFinal: a compressed file was read to its end, and cannot grow.
	isFinal bool
	// gapAfter says why lines may be missing between this file and the next. It is empty once it was passed on.
	gapAfter string
}

func (f *logFile) close() {
	f.handle.release()
	f.handle = nil
}

// hasText reports that another file begins with the same text. Either file may have been read only in part.
func (f *logFile) hasText(head []byte) bool {
	n := min(len(head), len(f.head))
	return n > 0 && bytes.Equal(head[:n], f.head[:n])
}

// refreshHead extends the head by what was appended since. It returns errTruncated if the text was replaced.
func (f *logFile) refreshHead() error {
	if f.handle == nil || f.handle.compression != "" {
		return nil
	}
	head, err := f.handle.readHead()
	if err != nil {
		return err
	}
	if !bytes.HasPrefix(head, f.head) {
		return errTruncated
	}
	f.head = head
	return nil
}

// readPlain passes on the lines up to a size that the file had at a time.
func (f *logFile) readPlain(size int64, at time.Time, buffer []byte) error {
	if size < f.offset {
		return errTruncated
	}
	for isFirst := true; isFirst || f.offset < size; isFirst = false {
		again := len(f.tail)
		chunk := buffer[:again+int(min(size-f.offset, chunkSize))]
		_, err := f.handle.ReadAt(chunk, f.offset-int64(again))
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if err != nil || !bytes.HasPrefix(chunk, f.tail) {
			return errTruncated
		}
		fresh := chunk[again:]
		if known := int64(len(f.head)) - f.offset; known >= 0 && known < int64(len(fresh)) {
			missing := fresh[known:]
			f.head = append(f.head, missing[:min(len(missing), headSize-len(f.head))]...)
		}
		f.offset += int64(len(fresh))
		f.tail = append(f.tail[:0], chunk[max(0, len(chunk)-tailSize):]...)
		if err := f.lines.write(fresh); err != nil {
			return err
		}
	}
	f.lines.origin.AppendedAfter = at
	return nil
}

// readCompressed passes on the lines that were not read before the file was compressed, and closes the file.
func (f *logFile) readCompressed() error {
	defer f.close()
	f.isFinal = true
	content, err := f.handle.content()
	if err == nil {
		_, err = io.CopyN(io.Discard, content, f.offset)
	}
	if errors.Is(err, io.EOF) { // the original has grown after it was compressed or copied
		return nil
	}
	if err == nil {
		err = f.lines.readAll(content)
	}
	return f.handle.explain(err)
}
