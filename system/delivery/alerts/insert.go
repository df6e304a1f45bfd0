package alerts

import (
	"context"

	"mailproof/system/delivery"
)

// Filter is a table that passes some alerts on to another table.
type Filter interface {
	RaiseFiltered(ctx context.Context, all []delivery.Incident) (fresh []delivery.Incident, err error)
}

// Insert stores alerts in one statement, where their table can do that. It returns those that are new, also if it
// fails after them. Unlike a [Raiser], it neither logs nor counts them.
//
// It asks for the type and not for its method, because a table that embeds it may override RaiseIncident.
func Insert(ctx context.Context, table Table, all []delivery.Incident) (fresh []delivery.Incident, err error) {
	switch table := table.(type) {
	case delivery.Incidents:
		return table.RaiseIncidents(ctx, all)
	case Filter:
		return table.RaiseFiltered(ctx, all)
	}
	for _, one := range all {
		isNew, err := table.RaiseIncident(ctx, one.Kind, one.Key, one.Occurrence, one.Details)
		if err != nil {
			return fresh, err
		}
		if isNew {
			fresh = append(fresh, one)
		}
	}
	return fresh, nil
}
