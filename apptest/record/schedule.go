package record

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"mailproof/apptest/faults"
	"mailproof/internal/textfile"
)

// Schedule is the faults of one run of a search. Its chains take place one after the other.
type Schedule struct {
	Format int    `json:"format"`
	Seed   uint64 `json:"seed"`
	// Copies of each process that may have some; 0 means one.
	Copies int            `json:"copies,omitempty"`
	Chains []faults.Chain `json:"chains"`
}

// The format of a [Schedule], and its limits.
const (
	ScheduleFormat = 1

	mostScheduleBytes = 1 << 20
	mostLinks         = 1000
	mostCopies        = 4
	longestLink       = 10 * time.Minute
)

// Links lists the faults of all chains.
func (s Schedule) Links() (all []faults.Link) {
	for _, c := range s.Chains {
		all = append(all, c.Faults...)
	}
	return all
}

func (s Schedule) String() string {
	var chains []string
	for _, c := range s.Chains {
		var links []string
		for _, l := range c.Faults {
			links = append(links, l.String())
		}
		text := strings.Join(links, " + ")
		if c.Customers > 1 {
			text += fmt.Sprintf(" among %d customers", c.Customers)
		}
		chains = append(chains, text)
	}
	if s.Copies > 1 {
		chains = append(chains, fmt.Sprintf("%d copies of each worker", s.Copies))
	}
	return strings.Join(chains, "; ")
}

// LoadSchedule reads one that a search has saved, or that somebody has written.
func LoadSchedule(path string) (s Schedule, err error) {
	file, err := os.Open(path)
	if err != nil {
		return s, fmt.Errorf("schedule: %w", err)
	}
	defer func() { _ = file.Close() }()
	body, err := io.ReadAll(io.LimitReader(file, mostScheduleBytes+1))
	if err == nil {
		err = s.decode(body)
	}
	if err != nil {
		return s, fmt.Errorf("schedule %s: %w", path, err)
	}
	return s, nil
}

func (s *Schedule) decode(body []byte) error {
	if len(body) > mostScheduleBytes {
		return fmt.Errorf("it is larger than the limit of %d MiB", mostScheduleBytes>>20)
	}
	body = textfile.Decode(body)
	var head struct {
		Format  int
		Variant string
	}
	switch err := json.Unmarshal(body, &head); {
	case err != nil:
		return fmt.Errorf("this is no schedule in JSON and UTF-8: %w", err)
	case head.Variant != "":
		return errors.New("it is for the notification system: leave out mailproof.yaml")
	case head.Format > ScheduleFormat:
		return fmt.Errorf("it has format %d; this mailproof reads up to format %d", head.Format, ScheduleFormat)
	}
	in := json.NewDecoder(bytes.NewReader(body))
	in.DisallowUnknownFields()
	if err := in.Decode(s); err != nil {
		return err
	}
	return s.problem()
}

func (s *Schedule) problem() error {
	switch {
	case len(s.Chains) == 0 || slices.ContainsFunc(s.Chains, func(c faults.Chain) bool { return len(c.Faults) == 0 }):
		return errors.New("it needs chains, and each chain needs faults")
	case len(s.Links()) > mostLinks:
		return fmt.Errorf("it has more than %d faults", mostLinks)
	case s.Copies < 0 || s.Copies > mostCopies:
		return fmt.Errorf("copies is %d, not from 0 to %d", s.Copies, mostCopies)
	case slices.ContainsFunc(s.Chains, func(c faults.Chain) bool { return c.Customers < 0 || c.Customers > mostLinks }):
		return fmt.Errorf("customers must be from 0 to %d", mostLinks)
	}
	var known []string
	for _, f := range faults.All() {
		if f.Once != nil {
			known = append(known, f.Name)
		}
	}
	for _, l := range s.Links() {
		switch k := faults.Of(l.Name); {
		case k.Once == nil:
			return fmt.Errorf("fault %q is none of %s", l.Name, strings.Join(known, ", "))
		case l.Skip < 0:
			return fmt.Errorf("fault %s: skip is negative", l.Name)
		case k.Once.Lasts > 0 && l.Lasts == 0:
			return fmt.Errorf(`fault %s needs lasts, such as "3s"`, l.Name)
		case k.Once.Lasts == 0 && l.Lasts > 0:
			return fmt.Errorf("fault %s takes no time: leave out lasts", l.Name)
		case max(l.Lasts, l.After).D() > longestLink:
			return fmt.Errorf("fault %s: after and lasts may be %s at most", l.Name, longestLink)
		}
	}
	return nil
}
