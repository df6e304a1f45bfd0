package delivery

import (
	"context"
	"fmt"
	"uuid"

	"github.com/jackc/pgx/v5"
)

// change is one request of a worker: a claim, or an accepted email.
type change struct {
	claim  *claiming
	accept *Acceptance
}

func (q change) id() uuid.UUID {
	if q.claim != nil {
		return q.claim.id
	}
	return q.accept.ID
}

// changeResult is the answer to a change.
type changeResult struct {
	claim   Claim
	outcome Outcome
}

type roomKey struct{}

// WithRoom returns a context for a worker that may begin its next email as soon as
// [BatchingStore.Accepted] calls room. The next claim is then committed together with this outcome,
// or after it.
func WithRoom(ctx context.Context, room func()) context.Context {
	return context.WithValue(ctx, roomKey{}, room)
}

func (s Attempts) change(ctx context.Context, q change) (a changeResult, err error) {
	if q.claim != nil {
		a.claim, err = s.Claim(ctx, q.claim.id, q.claim.claimID)
	} else {
		a.outcome, err = s.Accepted(ctx, q.accept.ID, q.accept.Token, q.accept.ProviderID)
	}
	return a, err
}

// changes answers in order, with nil for a row that needs its single statement.
func (s Attempts) changes(ctx context.Context, asked []change) ([]*changeResult, error) {
	var claims []claiming
	var accepts []Acceptance
	for _, q := range asked {
		if q.claim != nil {
			claims = append(claims, *q.claim)
		} else {
			accepts = append(accepts, *q.accept)
		}
	}
	outcomes, won, err := s.exchange(ctx, accepts, claims)
	if err != nil {
		return nil, err
	}
	out := make([]*changeResult, len(asked))
	for i, q := range asked {
		if q.claim != nil {
			if won[0] != nil {
				out[i] = &changeResult{claim: *won[0]}
			}
			won = won[1:]
		} else {
			if outcomes[0] != nil {
				out[i] = &changeResult{outcome: *outcomes[0]}
			}
			outcomes = outcomes[1:]
		}
	}
	return out, nil
}

// exchange is accepted_group and claim_group in one transaction and one round trip.
func (s Attempts) exchange(ctx context.Context, accepts []Acceptance, claims []claiming) (outcomes []*Outcome, won []*Claim, err error) {
	pool, pipelines := s.db.(interface {
		SendBatch(context.Context, *pgx.Batch) pgx.BatchResults
	})
	if !pipelines || len(accepts) == 0 || len(claims) == 0 {
		if len(accepts) > 0 {
			outcomes, err = s.AcceptEach(ctx, accepts)
		}
		if len(claims) > 0 && err == nil {
			won, err = s.claimGroup(ctx, claims)
		}
		return outcomes, won, err
	}
	var both pgx.Batch
	var rows []Row
	both.Queue(s.statement(sqlAcceptedGroup), acceptedArgs(accepts)...).Query(func(res pgx.Rows) (err error) {
		outcomes, err = readAccepted(res, accepts)
		return err
	})
	both.Queue(sqlClaimGroup, s.claimArgs(claims)...).Query(func(res pgx.Rows) (err error) {
		rows, err = pgx.CollectRows(res, scanWithMail)
		return err
	})
	if err := pool.SendBatch(ctx, &both).Close(); err != nil {
		return nil, nil, fmt.Errorf("accepted %d emails and claim %d rows: %w", len(accepts), len(claims), err)
	}
	return outcomes, s.answerClaims(ctx, claims, rows), nil
}
