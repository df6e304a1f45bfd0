package resendhook

import (
	"context"
	"fmt"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/platform/logging"
)

// Report is what the provider reported about an email that it had accepted.
type Report struct {
	// Event is the provider's word without "email.": one of [Events].
	Event      string `json:"event"`
	ProviderID string `json:"provider_id"`
	// Reason in the provider's words, empty where it gave none. It may name an
	// address.
	Reason     string    `json:"reason,omitempty"`
	ReportedAt time.Time `json:"told_at"` // by the database's clock
}

// Reports keeps reports in table provider_reports.
type Reports struct{ DB *pgxpool.Pool }

const (
	writeReport = `-- write_report
INSERT INTO provider_reports (notification_id, event, provider_id, reason, marketing)
VALUES ($1, $2, $3, $4, coalesce((SELECT type = 'MARKETING' FROM notifications WHERE id = $1), false)) ON CONFLICT DO NOTHING`

	reportsOf = `-- reports_of
SELECT event, provider_id, reason, told_at FROM provider_reports
WHERE notification_id = $1 ORDER BY told_at, event`

	// Reports are few compared with the emails of a campaign.
	reportsOfCampaign = `-- reports_of_campaign
SELECT r.event, count(*) FROM provider_reports r JOIN notifications n ON n.id = r.notification_id
WHERE n.campaign_id = $1 GROUP BY r.event`
)

// maxReason bounds a reason, in bytes.
const maxReason = 1000

// Write stores a report. It returns false if the report exists already.
func (s Reports) Write(ctx context.Context, mail uuid.UUID, r Report) (bool, error) {
	tag, err := s.DB.Exec(ctx, writeReport, mail, r.Event, r.ProviderID, logging.Plain(r.Reason, maxReason))
	if err != nil {
		return false, fmt.Errorf("report %s of email %s: %w", r.Event, mail, err)
	}
	return tag.RowsAffected() == 1, nil
}

// Of lists the reports of an email, the oldest first.
func (s Reports) Of(ctx context.Context, mail uuid.UUID) ([]Report, error) {
	res, err := s.DB.Query(ctx, reportsOf, mail)
	if err != nil {
		return nil, fmt.Errorf("reports of email %s: %w", mail, err)
	}
	out, err := pgx.CollectRows(res, pgx.RowToStructByPos[Report])
	if err != nil {
		return nil, fmt.Errorf("reports of email %s: %w", mail, err)
	}
	return out, nil
}

// OfCampaign counts the reports of a campaign's emails by event.
func (s Reports) OfCampaign(ctx context.Context, campaignID string) (map[string]int64, error) {
	res, err := s.DB.Query(ctx, reportsOfCampaign, campaignID)
	if err != nil {
		return nil, fmt.Errorf("reports of campaign %q: %w", campaignID, err)
	}
	counts := map[string]int64{}
	var event string
	var n int64
	_, err = pgx.ForEachRow(res, []any{&event, &n}, func() error { counts[event] = n; return nil })
	if err != nil {
		return nil, fmt.Errorf("reports of campaign %q: %w", campaignID, err)
	}
	return counts, nil
}
