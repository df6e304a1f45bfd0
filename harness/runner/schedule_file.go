package runner

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"unicode/utf8"

	"mailproof/internal/jsonc"
	"mailproof/internal/textfile"
)

// MaxScheduleSize limits a schedule file, in bytes. It is enough for 20,000 customers.
const MaxScheduleSize = 8 << 20

// LoadSchedule reads a schedule file. An error names the file, and the line if one is at fault.
func LoadSchedule(name string) (Schedule, error) {
	f, err := os.Open(name)
	if err != nil {
		return Schedule{}, fmt.Errorf("schedule: %w", err)
	}
	defer func() { _ = f.Close() }()
	body, err := io.ReadAll(io.LimitReader(f, MaxScheduleSize+1))
	if err != nil {
		return Schedule{}, fmt.Errorf("schedule: %w", err)
	}
	return ParseSchedule(name, body)
}

// ParseSchedule is [LoadSchedule] for a file that has been read. name is for its errors.
func ParseSchedule(name string, body []byte) (s Schedule, err error) {
	if err = s.decode(body); err == nil {
		err = s.problem()
	}
	if err != nil && len(s.ignoredFields) > 0 { // it may have been meant as the field that is missing
		err = fmt.Errorf("%w (%s)", err, s.ignoredFields[0])
	}
	if err != nil {
		return s, fmt.Errorf("schedule %s: %w", name, err)
	}
	return s.withCampaign(), nil
}

func (s *Schedule) decode(body []byte) error {
	if len(body) > MaxScheduleSize {
		return fmt.Errorf("it is larger than the limit of %d MiB", MaxScheduleSize>>20)
	}
	body = textfile.Decode(body)
	switch {
	case len(bytes.TrimSpace(body)) == 0:
		return errors.New("it is empty")
	case bytes.IndexByte(body, 0) >= 0 || !utf8.Valid(body):
		return errors.New("it is no UTF-8 text: save it as UTF-8")
	}
	body = jsonc.Strict(body)
	form, err := s.unmarshal(body)
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		return atLine(body, syntax.Offset, fmt.Errorf("this is no JSON: %w", syntax))
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		mismatch, _ := jsonc.FindMismatch(err, body, form)
		return atLine(body, wrong.Offset, wrongType(mismatch.Field, wrong))
	}
	var mistake error
	s.ignoredFields, mistake = checkFields(body, form)
	s.zeroShares = zeroShares(body)
	return cmp.Or(mistake, err)
}

// zeroShares finds the faults with an explicit share of 0, which [Scheduled] cannot tell from a missing share.
func zeroShares(body []byte) (indexes []int) {
	var file struct{ Faults []struct{ Share *float64 } }
	_ = json.Unmarshal(body, &file) // the caller reports what is wrong with the file
	for i, f := range file.Faults {
		if f.Share != nil && *f.Share == 0 {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

// unmarshal reads customers as a list or in their short form, and returns the type of the file.
func (s *Schedule) unmarshal(body []byte) (reflect.Type, error) {
	var peek struct{ Customers json.RawMessage }
	if json.Unmarshal(body, &peek) != nil || !bytes.HasPrefix(peek.Customers, []byte("{")) {
		return reflect.TypeFor[Schedule](), json.Unmarshal(body, s)
	}
	var short shortSchedule
	err := json.Unmarshal(body, &short)
	*s = Schedule(short.scheduleFields)
	s.Generated = short.Customers
	return reflect.TypeFor[shortSchedule](), err
}

// atLine names the line of the byte before offset.
func atLine(body []byte, offset int64, err error) error {
	return fmt.Errorf("line %d: %w", 1+bytes.Count(body[:max(0, offset-1)], []byte("\n")), err)
}

func wrongType(field string, e *json.UnmarshalTypeError) error {
	want := map[reflect.Kind]string{
		reflect.Struct: "an object", reflect.Map: "an object", reflect.Slice: "a list", reflect.String: "a string", reflect.Bool: "true or false",
		reflect.Float64: "a number", reflect.Int: "a whole number", reflect.Uint64: "a whole number from 0 on",
	}[e.Type.Kind()]
	if field == "" {
		return fmt.Errorf("a schedule is %s, found %s", want, e.Value)
	}
	if strings.EqualFold(field, "customers") && e.Type.Kind() == reflect.Slice {
		want = `a list, or an object such as {"count": 100, "per_second": 10}`
	}
	return fmt.Errorf("%s must be %s, found %s", field, want, e.Value)
}

// ScheduleFile is the name of a schedule beside its evidence.
const ScheduleFile = "schedule.json"

// SaveSchedule writes the schedule, if there is one, to [ScheduleFile] in dir.
func (s Setup) SaveSchedule(dir string) error {
	if s.Schedule == nil {
		return nil
	}
	body, err := json.MarshalIndent(s.Schedule, "", " ")
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, ScheduleFile), append(body, '\n'), 0o644)
	}
	if err != nil {
		return fmt.Errorf("saving the schedule: %w", err)
	}
	return nil
}
