package campaign

import (
	"context"
	"time"
	"uuid"

	"mailproof/system/contract"
	"mailproof/system/delivery"
)

// Store is what campaigns need of the row store.
type Store interface {
	Insert(ctx context.Context, rows []delivery.NewRow) ([]delivery.Inserted, error)
	MarkPublished(ctx context.Context, ids []uuid.UUID) error
	CampaignStopped(ctx context.Context, id string) (*time.Time, error)
	CampaignPurged(ctx context.Context, id string) (bool, error)
	StopCampaign(ctx context.Context, id string) error
	Campaign(ctx context.Context, id string) (delivery.CampaignState, error)
	CountDue(ctx context.Context, t contract.MailType) (int64, error)
}

// StoreOf returns those parts of a row store.
func StoreOf(s *delivery.Store) Store {
	return struct {
		delivery.Intake
		delivery.Campaigns
		delivery.Sweeps
	}{s.Intake(), s.Campaigns(), s.Sweeps()}
}
