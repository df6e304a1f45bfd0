package logtail

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"time"
)

const (
	// maxLine is far more than a mail server writes. The rest of a longer line is skipped.
	maxLine = 64 << 10
	// chunkSize is how many bytes are read at once.
	chunkSize = 64 << 10
)

// Line is a line of the log, or a gap between two lines.
type Line struct {
	Text string
	// Gap says why lines may be missing at this place. A gap has no Text.
	Gap string
	// File counts the files in the order in which they were found. It falls if an older file is still being written.
	File int
	// AppendedAfter is a time at which the file did not have the line yet. It is zero if the file had the line when
	// the file was first read.
	AppendedAfter time.Time
}

// Consumer takes the lines in order. Its error ends the reading.
type Consumer func(Line) error

// Read passes on the lines of a stream until the stream ends. The stream may be compressed with gzip or bzip2.
func Read(stream io.Reader, consume Consumer) error {
	text, err := decompressed(stream)
	if err != nil {
		return err
	}
	lines := &splitter{consume: consume}
	err = lines.readAll(text)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("the compressed input is incomplete: %w", err)
	}
	if err != nil {
		return err
	}
	return lines.flush()
}

// splitter cuts bytes into lines, and drops empty lines.
type splitter struct {
	consume Consumer
	origin  Line   // the fields that each line gets
	partial []byte // the start of a line whose end has not come yet
}

func (s *splitter) readAll(stream io.Reader) error {
	chunk := make([]byte, chunkSize)
	for {
		n, readErr := stream.Read(chunk)
		if err := s.write(chunk[:n]); err != nil {
			return err
		}
		if errors.Is(readErr, io.EOF) {
			return nil
		}
		if readErr != nil {
			return readErr
		}
	}
}

func (s *splitter) write(chunk []byte) error {
	for piece := range bytes.Lines(chunk) {
		room := maxLine - len(s.partial)
		s.partial = append(s.partial, piece[:min(len(piece), room)]...)
		if piece[len(piece)-1] != '\n' {
			break
		}
		if err := s.flush(); err != nil {
			return err
		}
	}
	return nil
}

// flush ends the current line.
func (s *splitter) flush() error {
	line := s.origin
	line.Text = string(bytes.TrimSpace(s.partial))
	s.partial = s.partial[:0]
	if line.Text == "" {
		return nil
	}
	return s.consume(line)
}
