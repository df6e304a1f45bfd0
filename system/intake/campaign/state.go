package campaign

import (
	"strings"
	"time"

	"mailproof/system/delivery"
)

// State is a campaign as people see it.
type State struct {
	Campaign  string     `json:"campaign"`
	Stopped   bool       `json:"stopped"`
	StoppedAt *time.Time `json:"stopped_at,omitempty"`
	Total     int64      `json:"total"`
	// Counts by status in lower case; a status without emails is left out.
	Counts map[string]int64 `json:"counts"`
	// Suppressed counts the emails that are CANCELLED because of their address, or will be when their turn comes.
	Suppressed int64 `json:"suppressed,omitempty"`
	// Reports counts the provider's reports about SENT emails: bounced, complained, failed, suppressed.
	Reports       map[string]int64 `json:"provider_reports,omitempty"`
	FirstAccepted *time.Time       `json:"first_accepted,omitempty"`
	LastAccepted  *time.Time       `json:"last_accepted,omitempty"`
	FirstSent     *time.Time       `json:"first_sent,omitempty"`
	LastSent      *time.Time       `json:"last_sent,omitempty"`
	// Warning is set for a campaign without emails, or with deleted ones.
	Warning string `json:"warning,omitempty"`
}

func stateOf(id string, c delivery.CampaignState) State {
	s := State{
		Campaign: id, Stopped: c.StoppedAt != nil, StoppedAt: c.StoppedAt, Total: c.Total, Suppressed: c.Suppressed, Counts: map[string]int64{},
		FirstAccepted: c.FirstAccepted, LastAccepted: c.LastAccepted, FirstSent: c.FirstSent, LastSent: c.LastSent,
	}
	switch {
	case c.Purged:
		s.Warning = "the retention has deleted emails of this campaign: they are not counted, and it accepts no more"
	case c.Total == 0:
		s.Warning = "this campaign has no emails: check the spelling of its id"
	}
	for status, n := range c.Counts {
		s.Counts[strings.ToLower(string(status))] = n
	}
	return s
}
