// Package campaignwatch raises one alert for a campaign of which a large share has failed permanently.
// Every list has some bad addresses, so their number alone says nothing.
package campaignwatch

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
)

// A campaign is failing if its DEAD emails exceed both limits.
const (
	maxDead        = 50
	maxDeadPercent = 10
)

// failingSQL looks only at the campaigns that have lost an email in the last hour. It stops counting a campaign's
// emails once there are enough to explain its DEAD ones.
const failingSQL = `-- failing_campaigns
SELECT c.campaign_id, dead.n, total.n
FROM (
  SELECT DISTINCT campaign_id FROM notifications WHERE status = 'DEAD' AND changed_at > now() - interval '1 hour'
) c, LATERAL (
  SELECT count(*) AS n FROM notifications WHERE campaign_id = c.campaign_id AND status = 'DEAD'
) dead, LATERAL (
  SELECT count(*) AS n FROM (SELECT FROM notifications WHERE campaign_id = c.campaign_id LIMIT dead.n * 100 / $2 + 1) counted
) total
WHERE dead.n > $1 AND dead.n * 100 > total.n * $2`

// Watch may run in several processes at once.
type Watch struct {
	DB      delivery.DB
	Raise   func(context.Context, ...alerts.Alert) error
	Timeout time.Duration // of a round
}

// Round raises the alert of each failing campaign.
func (w Watch) Round(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, w.Timeout)
	defer cancel()
	rows, _ := w.DB.Query(ctx, failingSQL, maxDead, maxDeadPercent) // CollectRows returns its error
	failing, err := pgx.CollectRows(rows, scanAlert)
	if err != nil {
		return fmt.Errorf("look for failing campaigns: %w", err)
	}
	return w.Raise(ctx, failing...)
}

func scanAlert(row pgx.CollectableRow) (alerts.Alert, error) {
	var id string
	var dead, total int64
	err := row.Scan(&id, &dead, &total)
	return alerts.Alert{
		Kind: alerts.CampaignFailing, Subject: "campaign:" + id,
		Detail: fmt.Sprintf("%d of the campaign's %d emails have failed permanently; notifyd dlq list shows why, and notifyd campaign stop %s ends it", dead, total, id),
	}, err
}
