package delivery

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
)

// BatchingStore is a store for the many workers of a busy lane. Claims, rendered emails
// and accepted emails that several workers bring at the same moment become one
// statement, and so one commit. Each row keeps its own guard. A row that the common
// statement left out gets the single statement of [Store], which says why.
//
// A worker still holds only one row at a time, so after a crash at most one email per
// worker has an unknown outcome, as without batching.
type BatchingStore struct {
	*Store
	claims  batcher[claiming, Claim]
	stores  batcher[storing, []byte]
	accepts batcher[accepting, Outcome]
}

type claiming struct{ id, claimID uuid.UUID }

type storing struct {
	id    uuid.UUID
	token int64
	mail  []byte
}

type accepting struct {
	id         uuid.UUID
	token      int64
	providerID string
}

const (
	maxBatch = 64 // in larger batches a row costs no less
	// maxConcurrent is two, so that a statement that waits for a lock does not stop the
	// lane.
	maxConcurrent = 2
	// With fewer workers than manyWorkers a second statement starts at once: one alone
	// would leave Postgres idle while it waits for the log. From there on it waits for
	// minBatch requests, because larger batches cost less: a quarter less CPU time of
	// Postgres with 32 workers.
	manyWorkers = 16
	minBatch    = 8
)

// NewBatchingStore returns a store for the given number of workers. timeout limits each batched statement.
func NewBatchingStore(s *Store, timeout time.Duration, workers int) *BatchingStore {
	least := 1
	if workers >= manyWorkers {
		least = minBatch
	}
	return &BatchingStore{
		Store: s,
		claims: batcher[claiming, Claim]{
			maxBatch: maxBatch, maxConcurrent: maxConcurrent, minBatch: least, timeout: timeout, id: func(q claiming) uuid.UUID { return q.id },
			several: s.claimGroup,
			one:     func(ctx context.Context, q claiming) (Claim, error) { return s.Claim(ctx, q.id, q.claimID) },
		},
		stores: batcher[storing, []byte]{
			maxBatch: maxBatch, maxConcurrent: maxConcurrent, minBatch: least, timeout: timeout, id: func(q storing) uuid.UUID { return q.id },
			several: s.storeGroup,
			one: func(ctx context.Context, q storing) ([]byte, error) {
				return s.StoreRendered(ctx, q.id, q.token, q.mail)
			},
		},
		accepts: batcher[accepting, Outcome]{
			maxBatch: maxBatch, maxConcurrent: maxConcurrent, minBatch: least, timeout: timeout, id: func(q accepting) uuid.UUID { return q.id },
			several: s.acceptedGroup,
			one: func(ctx context.Context, q accepting) (Outcome, error) {
				return s.Accepted(ctx, q.id, q.token, q.providerID)
			},
		},
	}
}

func (g *BatchingStore) Claim(ctx context.Context, id, claimID uuid.UUID) (Claim, error) {
	return g.claims.ask(ctx, claiming{id: id, claimID: claimID})
}

func (g *BatchingStore) StoreRendered(ctx context.Context, id uuid.UUID, token int64, mail []byte) ([]byte, error) {
	return g.stores.ask(ctx, storing{id: id, token: token, mail: mail})
}

func (g *BatchingStore) Accepted(ctx context.Context, id uuid.UUID, token int64, providerID string) (Outcome, error) {
	return g.accepts.ask(ctx, accepting{id: id, token: token, providerID: providerID})
}

// claimGroup claims the rows that may be claimed. It also ends those that expired or
// whose campaign was stopped, because 50,000 of them must not cost four statements each.
func (s *Store) claimGroup(ctx context.Context, asked []claiming) ([]*Claim, error) {
	ids, claimIDs := make([]uuid.UUID, len(asked)), make([]uuid.UUID, len(asked))
	out := make([]*Claim, len(asked))
	left := map[uuid.UUID]int{}
	for i, q := range asked {
		ids[i], claimIDs[i], left[q.id] = q.id, q.claimID, i
	}
	won, err := s.group(ctx, scanWithMail, sqlClaimGroup, ids, s.cfg.Lease, s.resendable, claimIDs)
	if err != nil {
		return nil, fmt.Errorf("claim %d rows: %w", len(ids), err)
	}
	for _, r := range won {
		c := s.won(r)
		out[left[r.ID]] = &c
		delete(left, r.ID)
	}
	for _, sql := range []string{sqlCancelCampaignGroup, sqlExpireGroup} {
		if len(left) == 0 {
			break
		}
		ended, err := s.group(ctx, scanRow, s.statement(sql), slices.Collect(maps.Keys(left)))
		if err != nil {
			// The claims are committed, so their workers must get them. The other rows
			// are claimed alone, and their workers get the error.
			break
		}
		for _, r := range ended {
			out[left[r.ID]] = &Claim{Status: r.Status, Token: r.Token, Attempts: r.Attempts}
			delete(left, r.ID)
		}
	}
	return out, nil
}

func (s *Store) group(ctx context.Context, scan pgx.RowToFunc[Row], sql string, args ...any) ([]Row, error) {
	res, err := s.db.Query(ctx, sql, args...)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(res, scan)
}

func (s *Store) storeGroup(ctx context.Context, asked []storing) ([]*[]byte, error) {
	ids, tokens, mails := make([]uuid.UUID, len(asked)), make([]int64, len(asked)), make([][]byte, len(asked))
	at := map[uuid.UUID]int{}
	for i, q := range asked {
		ids[i], tokens[i], mails[i], at[q.id] = q.id, q.token, q.mail, i
	}
	res, err := s.db.Query(ctx, sqlStoreMailGroup, ids, tokens, mails)
	if err != nil {
		return nil, fmt.Errorf("store %d emails: %w", len(asked), err)
	}
	stored, err := pgx.CollectRows(res, pgx.RowTo[uuid.UUID])
	if err != nil {
		return nil, fmt.Errorf("store %d emails: %w", len(asked), err)
	}
	out := make([]*[]byte, len(asked))
	for _, id := range stored {
		i := at[id]
		out[i] = &asked[i].mail
	}
	return out, nil
}

func (s *Store) acceptedGroup(ctx context.Context, asked []accepting) ([]*Outcome, error) {
	ids, tokens, providers := make([]uuid.UUID, len(asked)), make([]int64, len(asked)), make([]string, len(asked))
	at := map[uuid.UUID]int{}
	for i, q := range asked {
		ids[i], tokens[i], providers[i], at[q.id] = q.id, q.token, q.providerID, i
	}
	res, err := s.db.Query(ctx, s.statement(sqlAcceptedGroup), ids, tokens, providers)
	if err != nil {
		return nil, fmt.Errorf("accepted %d emails: %w", len(asked), err)
	}
	settled, err := pgx.CollectRows(res, scanOutcome)
	if err != nil {
		return nil, fmt.Errorf("accepted %d emails: %w", len(asked), err)
	}
	out := make([]*Outcome, len(asked))
	for i := range settled {
		out[at[settled[i].Row.ID]] = &settled[i]
	}
	return out, nil
}
