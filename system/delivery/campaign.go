package delivery

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"
)

// Campaigns stops and counts campaigns, and leaves their suppressed readers out.
type Campaigns struct {
	table
	maxAttempts int
}

// StopCampaign sets the flag that each claim of the campaign's emails reads (C-14). Emails that are
// claimed already are sent, and later claims make their emails CANCELLED. It may be repeated, and
// cannot be undone.
func (s Campaigns) StopCampaign(ctx context.Context, campaignID string) error {
	if _, err := s.db.Exec(ctx, sqlStopCampaign, campaignID); err != nil {
		return fmt.Errorf("stop campaign %q: %w", campaignID, err)
	}
	return nil
}

// CampaignStopped is when the campaign was stopped; nil: it was not.
func (s Campaigns) CampaignStopped(ctx context.Context, campaignID string) (*time.Time, error) {
	res, err := s.db.Query(ctx, sqlCampaignStopped, campaignID)
	if err != nil {
		return nil, fmt.Errorf("campaign %q: %w", campaignID, err)
	}
	at, err := pgx.CollectRows(res, pgx.RowTo[time.Time])
	if err != nil {
		return nil, fmt.Errorf("campaign %q: %w", campaignID, err)
	}
	if len(at) == 0 {
		return nil, nil
	}
	return &at[0], nil
}

// ErrCampaignPurged refuses the emails of a campaign that has lost a row.
var ErrCampaignPurged = errors.New("the retention has deleted emails of this campaign, so its recipients could get a second one. " +
	"For a new campaign, use a new id")

// CampaignPurged reports whether any row of the campaign was deleted.
func (s Campaigns) CampaignPurged(ctx context.Context, campaignID string) (bool, error) {
	purged, err := scalar[bool](ctx, s.db, sqlCampaignPurged, campaignID)
	if err != nil {
		return false, fmt.Errorf("campaign %q: %w", campaignID, err)
	}
	return purged, nil
}

// CampaignState is a campaign as its rows show it. Times are the database's; nil
// where there is none yet.
type CampaignState struct {
	StoppedAt                   *time.Time
	Purged                      bool // the other fields leave out the rows that were deleted
	Total                       int64
	Suppressed                  int64            // are CANCELLED because of their address, or wait for that
	Counts                      map[Status]int64 // of states that have rows
	FirstAccepted, LastAccepted *time.Time       // rows made
	FirstSent, LastSent         *time.Time
}

// Campaign counts a campaign's emails by state. Total is 0 for a campaign that
// nobody has sent yet.
func (s Campaigns) Campaign(ctx context.Context, campaignID string) (CampaignState, error) {
	c := CampaignState{Counts: map[Status]int64{}}
	var err error
	if c.StoppedAt, err = s.CampaignStopped(ctx, campaignID); err != nil {
		return c, err
	}
	c.Purged, err = s.CampaignPurged(ctx, campaignID)
	if err != nil {
		return c, err
	}
	res, err := s.db.Query(ctx, sqlCampaignState, campaignID)
	if err != nil {
		return c, fmt.Errorf("campaign %q: %w", campaignID, err)
	}
	var status Status
	var n, suppressed int64
	var firstAccepted, lastAccepted time.Time
	var firstSent, lastSent *time.Time
	_, err = pgx.ForEachRow(res, []any{&status, &n, &firstAccepted, &lastAccepted, &firstSent, &lastSent, &suppressed}, func() error {
		c.Total += n
		c.Suppressed += suppressed
		c.Counts[status] = n
		c.FirstAccepted = earlier(c.FirstAccepted, &firstAccepted)
		c.LastAccepted = later(c.LastAccepted, &lastAccepted)
		c.FirstSent, c.LastSent = earlier(c.FirstSent, firstSent), later(c.LastSent, lastSent)
		return nil
	})
	if err != nil {
		return c, fmt.Errorf("campaign %q: %w", campaignID, err)
	}
	return c, nil
}

// campaignDiffers compares a campaign's email with the row that its recipient has already.
func campaignDiffers(asked NewRow, have Row) (content, times bool) {
	if asked.CampaignID == "" || have.Recipient == "" { // suppressed or erased: nothing to compare with
		return false, false
	}
	// jsonb keeps neither the order of the members nor their spelling. The unsubscribe URL is no content.
	var a, b struct{ Template, Data any }
	content = json.Unmarshal(asked.Payload, &a) != nil || json.Unmarshal(have.Payload, &b) != nil || !reflect.DeepEqual(a, b)
	return content, !sameTime(asked.SendAfter, have.SendAfter) || !sameTime(asked.ExpiresAt, have.ExpiresAt)
}

// sameTime compares as exactly as the database stores.
func sameTime(a, b *time.Time) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Sub(*b).Abs() < time.Microsecond
}

// earlier copies what it returns: the caller scans into the same place again.
func earlier(a, b *time.Time) *time.Time {
	if b == nil || a != nil && a.Before(*b) {
		return a
	}
	at := *b
	return &at
}

func later(a, b *time.Time) *time.Time {
	if b == nil || a != nil && a.After(*b) {
		return a
	}
	at := *b
	return &at
}

const sqlExistingKeys = `-- existing_keys
SELECT ARRAY(SELECT n.dedupe_key FROM notifications n WHERE n.dedupe_key = ANY($1::text[]))`

// ExistingKeys returns those of the keys that have a row.
func (s Campaigns) ExistingKeys(ctx context.Context, keys []string) ([]string, error) {
	found, err := scalar[[]string](ctx, s.db, sqlExistingKeys, keys)
	if err != nil {
		return nil, fmt.Errorf("find existing emails: %w", err)
	}
	return found, nil
}

const sqlSuppressedKeys = `-- suppressed_keys
SELECT coalesce(array_agg(u.key), '{}') FROM unnest($1::text[]) AS u(key) WHERE ` + keyIsSuppressed

// sqlInsertSuppressed: absent, suppressed → CANCELLED tombstone, which holds nothing about the person.
const sqlInsertSuppressed = `-- insert_suppressed
WITH hit AS (
  SELECT u.id, u.key FROM unnest($2::uuid[], $3::text[]) AS u(id, key) WHERE ` + keyIsSuppressed + `
), made AS (
  INSERT INTO notifications
    (id, dedupe_key, booking_id, campaign_id, type, channel, recipient, payload, status, generation, attempt_limit, cancel_requested, last_error)
  SELECT id, key, '', $1, 'MARKETING', 'EMAIL', '', '{}', 'CANCELLED', 1, $4, true, '` + SuppressedError + `' FROM hit
  ORDER BY key
  ON CONFLICT DO NOTHING
  RETURNING id
)
SELECT ARRAY(SELECT key FROM hit), (SELECT count(*) FROM made)`

// SuppressedKeys returns the keys of a campaign whose address is suppressed.
func (s Campaigns) SuppressedKeys(ctx context.Context, keys []string) ([]string, error) {
	found, err := scalar[[]string](ctx, s.db, sqlSuppressedKeys, keys)
	if err != nil {
		return nil, fmt.Errorf("find suppressed addresses: %w", err)
	}
	return found, nil
}

// InsertSuppressed is [Campaigns.SuppressedKeys] that also leaves a tombstone for each such key without
// a row. Call it before [Intake.Insert], which then stores neither the address nor its text.
func (s Campaigns) InsertSuppressed(ctx context.Context, campaignID string, keys []string) (found []string, made int, err error) {
	ids := make([]uuid.UUID, len(keys))
	for i := range ids {
		ids[i] = uuid.NewV7()
	}
	res, err := s.db.Query(ctx, sqlInsertSuppressed, campaignID, binary(ids), keys, s.maxAttempts)
	if err == nil {
		_, err = pgx.ForEachRow(res, []any{&found, &made}, func() error { return nil })
	}
	if err != nil {
		return nil, 0, fmt.Errorf("leave out suppressed addresses: %w", err)
	}
	return found, made, nil
}
