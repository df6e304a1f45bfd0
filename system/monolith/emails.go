package monolith

import (
	"context"
	"slices"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/platform/pgsession"
)

// claimingStore is the worker's store. Its claims also look at the order.
type claimingStore struct {
	*delivery.BatchingStore
	s *Service
}

// StoreRendered keeps an email with attachments out of the shared statement, which it would delay.
func (c claimingStore) StoreRendered(ctx context.Context, id uuid.UUID, token int64, mail []byte) ([]byte, error) {
	if len(mail) > 64<<10 {
		return c.Attempts.StoreRendered(ctx, id, token, mail)
	}
	return c.BatchingStore.StoreRendered(ctx, id, token, mail)
}

func (c claimingStore) Claim(ctx context.Context, id, _ uuid.UUID) (delivery.Claim, error) {
	return c.s.loop.Claim(ctx, id)
}

func (c claimingStore) Accepted(ctx context.Context, id uuid.UUID, token int64, providerID string) (delivery.Outcome, error) {
	if shared := c.s.loop.Record(ctx, delivery.Acceptance{ID: id, Token: token, ProviderID: providerID}); shared != nil {
		c.s.loop.Sent()
		return *shared, nil
	}
	outcome, err := c.BatchingStore.Accepted(ctx, id, token, providerID)
	if err == nil {
		c.s.loop.Sent()
	}
	return outcome, err
}

// A damaged index or a trigger can make a row reject every UPDATE, and so each batch with it.
const (
	// proofs is how often in a row a claim must fail while the database works.
	proofs = 3
	// rejectsFor is how long its row is left out at first. The time doubles, up to rejectsLongest.
	rejectsFor     = 10 * time.Second
	rejectsLongest = 10 * time.Minute
)

// exchange records and claims a batch. If that fails, it records nothing, and claims one email after the other. After an
// error it still returns what it has won.
func (s *Service) exchange(ctx context.Context, accepted []delivery.Acceptance, ids []uuid.UUID) ([]*delivery.Outcome, []delivery.Claim, error) {
	recorded, won, err := s.commitClaims(ctx, accepted, ids)
	if err == nil {
		for _, id := range ids {
			delete(s.leftOut, id)
		}
		return recorded, won, nil
	}
	won = nil
	for _, id := range ids {
		claim, err := s.claimOne(ctx, id)
		if err != nil {
			return nil, won, err
		}
		won = append(won, claim...)
	}
	return nil, won, nil
}

// claimOne returns no claim if the row rejects it, after an alert, and an error if the database
// does not work.
func (s *Service) claimOne(ctx context.Context, id uuid.UUID) ([]delivery.Claim, error) {
	var cause error
	for range proofs {
		_, won, err := s.commitClaims(ctx, nil, []uuid.UUID{id})
		if err == nil {
			return won, nil
		}
		if pgsession.Disconnected(err) || s.works(ctx) != nil {
			return nil, err
		}
		cause = err
	}
	s.leftOut[id] = min(max(2*s.leftOut[id], rejectsFor), rejectsLongest)
	s.loop.LeaveOut(id, s.leftOut[id])
	return nil, s.alerts.Raise(ctx, alerts.Alert{Kind: alerts.MessageFailed, Subject: "notification/" + id.String(), Detail: cause.Error()})
}

// commitClaims claims emails, and records accepted ones. It commits before anything is sent. If the reply to the commit
// was lost, the next call gives the claimed emails back first.
func (s *Service) commitClaims(
	ctx context.Context, accepted []delivery.Acceptance, ids []uuid.UUID,
) (recorded []*delivery.Outcome, won []delivery.Claim, err error) {
	if err := s.giveBack(ctx); err != nil {
		return nil, nil, err
	}
	s.unsure = uuid.New()
	s.unsureRows = nil
	err = pgx.BeginFunc(ctx, s.pool, func(tx pgx.Tx) (err error) {
		if len(ids) > 0 {
			won, err = s.claimStanding(ctx, tx, ids)
		}
		if len(accepted) > 0 && err == nil { // last, so that these rows are not locked while a claim waits
			recorded, err = s.emails.On(tx).Attempts().AcceptEach(ctx, accepted)
		}
		return err
	})
	if err == nil {
		s.unsure = uuid.Nil()
	}
	return recorded, won, err
}

// claimStanding claims emails, and keeps requests and those whose order is still PLACED (A1-05, C-03).
func (s *Service) claimStanding(ctx context.Context, tx pgx.Tx, ids []uuid.UUID) (won []delivery.Claim, err error) {
	emails := s.emails.On(tx)
	claims, err := emails.Attempts().ClaimEach(ctx, ids, s.unsure)
	if err != nil {
		return nil, err
	}
	for _, c := range claims {
		s.unsureRows = append(s.unsureRows, c.Row.ID)
	}
	standing, err := standingOrders(ctx, tx, claims)
	if err != nil {
		return nil, err
	}
	for _, c := range claims {
		if contract.IsRequestKey(c.Row.DedupeKey) || slices.Contains(standing, c.Row.BookingID) {
			won = append(won, c)
		} else if err := withdraw(ctx, emails, c); err != nil {
			return nil, err
		}
	}
	return won, nil
}

// standingOrders returns those orders of the claims that are still PLACED. Requests need no statement.
func standingOrders(ctx context.Context, tx pgx.Tx, claims []delivery.Claim) ([]string, error) {
	var orders []string
	for _, c := range claims {
		if !contract.IsRequestKey(c.Row.DedupeKey) {
			orders = append(orders, c.Row.BookingID)
		}
	}
	if len(orders) == 0 {
		return nil, nil
	}
	rows, _ := tx.Query(ctx, standingSQL, orders) // CollectRows returns its error
	return pgx.CollectRows(rows, pgx.RowTo[string])
}

// awaitClaimSQL waits for the end of the transaction that has claimed the rows. While its commit hangs, nobody sees its claims.
const awaitClaimSQL = `-- await_claim
SELECT FROM notifications WHERE id = ANY($1::uuid[]) FOR SHARE`

// giveBack ends the claims whose reply was lost.
func (s *Service) giveBack(ctx context.Context) error {
	if s.unsure == uuid.Nil() {
		return nil
	}
	if _, err := s.pool.Exec(ctx, awaitClaimSQL, s.unsureRows); err != nil {
		return err
	}
	err := s.emails.Attempts().GiveBack(ctx, s.unsure)
	if err == nil {
		s.unsure = uuid.Nil()
	}
	return err
}

// withdraw cancels all emails of an order that was cancelled or deleted without them, and ends
// the claim of this one. Nothing was sent under it.
func withdraw(ctx context.Context, emails *delivery.Store, c delivery.Claim) error {
	if _, err := emails.Intake().Cancel(ctx, cancellation(c.Row.BookingID)); err != nil {
		return err
	}
	_, err := emails.Attempts().Transient(ctx, c.Row.ID, c.Token, delivery.Refusal{Err: "the order was cancelled or deleted", Free: true})
	return err
}
