package campaign

import (
	"bufio"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
)

// maxHeadBytes bounds the rows that are read ahead into memory. The others wait in a [spool].
const maxHeadBytes = 8 << 20

// settleGates finds out whether each plain Status or State has values of a subscription. The first such value may be
// in the last row and decide about the first, so no row is used until then.
func (t *table) settleGates() error {
	size := 0
	for _, r := range t.head {
		t.tightenGates(r)
	}
	for t.hasOpenGate() && t.headErr == nil {
		var r row
		r, t.headErr = t.readRow()
		if t.headErr != nil {
			break
		}
		t.tightenGates(r)
		size += len(r.text)
		if size <= maxHeadBytes {
			t.head = append(t.head, r)
		} else if err := t.spool.add(r); err != nil {
			return err
		}
	}
	if t.hasOpenGate() && !errors.Is(t.headErr, io.EOF) { // the rest cannot be read, and might have decided
		t.head = nil
		t.spool.close()
	}
	return t.spool.rewind()
}

func (t *table) hasOpenGate() bool {
	return slices.ContainsFunc(t.gates, func(g gate) bool { return !g.strict })
}

func (t *table) tightenGates(r row) {
	cells, _ := t.cells(r, t.seps) // such a row is refused in its turn
	for i, g := range t.gates {
		if !g.strict {
			t.gates[i].strict = g.kind.showsSubscription(cellAt(cells, g.index))
		}
	}
}

// spool keeps rows in a temporary file, which has no name so that it ends with the process. The zero value is empty.
type spool struct {
	file    *os.File
	buffer  *bufio.Writer
	encoder *gob.Encoder
	decoder *gob.Decoder
	rows    int // that were added and not yet taken
}

type spooledRow struct {
	Number int
	Text   string
}

func (s *spool) add(r row) error {
	if s.file == nil {
		file, err := os.CreateTemp("", "campaign")
		if err != nil {
			return spoolError(err)
		}
		s.file = file
		s.buffer = bufio.NewWriter(file)
		s.encoder = gob.NewEncoder(s.buffer)
		if err := os.Remove(file.Name()); err != nil {
			return spoolError(err)
		}
	}
	s.rows++
	return spoolError(s.encoder.Encode(spooledRow{r.number, r.text}))
}

// rewind ends the adding.
func (s *spool) rewind() error {
	if s.file == nil {
		return nil
	}
	if err := s.buffer.Flush(); err != nil {
		return spoolError(err)
	}
	s.decoder = gob.NewDecoder(s.file)
	_, err := s.file.Seek(0, io.SeekStart)
	return spoolError(err)
}

func (s *spool) take() (row, error) {
	var r spooledRow
	s.rows--
	if err := s.decoder.Decode(&r); err != nil {
		return row{}, spoolError(err)
	}
	return row{r.Number, r.Text}, nil
}

func (s *spool) close() {
	if s.file != nil {
		_ = s.file.Close() // its content is no longer needed
	}
	*s = spool{}
}

// spoolError does not wrap its cause, because io.EOF would pass for the end of the list.
func spoolError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("a long list with a column Status or State needs a temporary file (TMPDIR): %s", err.Error())
}
