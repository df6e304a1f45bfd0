package delivery

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// Incidents stores alerts.
type Incidents struct{ table }

// Incident is a row of table alerts. The same kind, key and occurrence make one alert.
type Incident struct {
	Kind, Key, Occurrence, Details string
	EventID                        string
	Attempts                       int
	// ForPosting: the alert webhook is to get it.
	ForPosting bool
}

// RaiseIncident records that a person must look at something, and reports whether that is
// new: the same kind, key and incident make one alert. It does not record mail-unknown while a healthy
// reader of Postfix's log may still decide the email.
func (s Incidents) RaiseIncident(ctx context.Context, kind, key, incident, details string) (bool, error) {
	fresh, err := s.RaiseIncidents(ctx, []Incident{{Kind: kind, Key: key, Occurrence: incident, Details: details}})
	return len(fresh) == 1, err
}

// RaiseIncidents is [Incidents.RaiseIncident] for several alerts in one statement. It returns those that are new.
func (s Incidents) RaiseIncidents(ctx context.Context, all []Incident) ([]Incident, error) {
	if len(all) == 0 {
		return nil, nil
	}
	var kinds, keys, occurrences, details, eventIDs []string
	var attempts []int
	var forPosting []bool
	for _, one := range all {
		kinds = append(kinds, one.Kind)
		keys = append(keys, one.Key)
		occurrences = append(occurrences, one.Occurrence)
		details = append(details, one.Details)
		eventIDs = append(eventIDs, one.EventID)
		attempts = append(attempts, one.Attempts)
		forPosting = append(forPosting, one.ForPosting)
	}
	fresh, err := collect(ctx, s.db, pgx.RowToStructByPos[Incident], sqlRaiseAlert, kinds, keys, occurrences, details, eventIDs, attempts, forPosting)
	if err != nil {
		return nil, fmt.Errorf("alert %s for %s: %w", kinds[0], firstOf(keys), err)
	}
	return fresh, nil
}
