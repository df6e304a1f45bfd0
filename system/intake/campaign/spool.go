package campaign

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
)

const (
	// maxInMemory is the part of a list, in bytes, that needs no file.
	maxInMemory = 8 << 20
	// maxList, in bytes, bounds the disk space of one call.
	maxList = 4 << 30
)

// spool holds a whole list, so that it can be read more than once.
type spool struct {
	head []byte
	// rest is nil if head has everything. The file has no name, so it ends with the process.
	rest *os.File
}

// newSpool reads r to its end. The caller must close the spool.
func newSpool(r io.Reader) (*spool, error) {
	in := &input{r: r}
	head, err := io.ReadAll(io.LimitReader(in, maxInMemory))
	s := &spool{head: head}
	if err == nil && len(head) == maxInMemory {
		err = s.writeRest(in)
	}
	if err == nil {
		return s, nil
	}
	s.close()
	if in.broken() {
		return nil, fmt.Errorf("%w: %w", ErrBody, in.err)
	}
	return nil, err
}

func (s *spool) writeRest(r io.Reader) error {
	var err error
	s.rest, err = os.CreateTemp("", "list")
	if err != nil {
		return tempFileError(err)
	}
	if err := os.Remove(s.rest.Name()); err != nil {
		return tempFileError(err)
	}
	_, err = io.CopyN(s.rest, r, maxList-maxInMemory+1)
	switch {
	case err == nil:
		return fmt.Errorf("%w: the list has more than %d GiB: remove the columns that the emails do not need", ErrInvalid, maxList>>30)
	case errors.Is(err, io.EOF):
		return nil
	}
	return tempFileError(err)
}

func tempFileError(err error) error {
	return fmt.Errorf("%w: %w", ErrTempFile, err)
}

// open returns the list from its start. Reading fails once ctx has ended.
func (s *spool) open(ctx context.Context) io.Reader {
	var all io.Reader = bytes.NewReader(s.head)
	if s.rest != nil {
		all = io.MultiReader(all, io.NewSectionReader(s.rest, 0, maxList))
	}
	return cancellable{ctx, all}
}

func (s *spool) close() {
	if s.rest != nil {
		_ = s.rest.Close() // its content is no longer needed
	}
}

type cancellable struct {
	ctx context.Context
	r   io.Reader
}

func (c cancellable) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	if n > 0 && c.ctx.Err() != nil { // a list that was read to its end is complete
		return 0, c.ctx.Err()
	}
	return n, err
}
