package ledger

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
)

// maxRow bounds one row of a file, so that a wrong file cannot fill the memory.
const maxRow = 64 << 20

var errLongRow = fmt.Errorf("it is larger than the limit of %d MiB", maxRow>>20)

// Decode reads rows from JSON lines, as the export of any release writes them. JSON that is not a
// row is an error: it must not look like an email that was not stored.
func Decode(r io.Reader) ([]Attempt, error) {
	var out []Attempt
	in := &io.LimitedReader{R: r}
	dec := json.NewDecoder(in)
	for {
		in.N = maxRow
		a, err := decodeRow(dec)
		switch {
		case err == nil:
			out = append(out, a)
			continue
		case in.N == 0:
			err = errLongRow
		case err == io.EOF:
			return out, nil
		}
		return out, fmt.Errorf("ledger row %d: %w", len(out)+1, err)
	}
}

const howToExport = "a ledger has one JSON object a line, as GET /ledger?format=jsonl returns it"

func decodeRow(dec *json.Decoder) (Attempt, error) {
	var row struct {
		Attempt
		Stored *bool `json:"stored"`
	}
	err := dec.Decode(&row)
	var syntax *json.SyntaxError
	var wrong *json.UnmarshalTypeError
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return Attempt{}, errors.New("the file ends in the middle of it")
	case errors.As(err, &syntax):
		return Attempt{}, errors.New("it is not JSON; " + howToExport)
	case errors.As(err, &wrong) && wrong.Field != "":
		return Attempt{}, fmt.Errorf("%s must not be a JSON %s; %s", strings.TrimPrefix(wrong.Field, "Attempt."), wrong.Value, howToExport)
	case err != nil && wrong == nil:
		return Attempt{}, err
	case wrong != nil, row.Stored == nil && (row.ID == 0 || row.Key+row.Recipient == ""):
		return Attempt{}, errors.New("it is not an attempt; " + howToExport)
	}
	row.Attempt.Stored = row.Stored != nil && *row.Stored
	return row.Attempt, nil
}
