package delivery

import (
	"cmp"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/contract"
)

// Store is the table of emails on one pool, or in one transaction. It reads a single row, and has one part for each
// kind of caller.
type Store struct {
	table
	cfg Config
	// These follow from cfg, and are built only once.
	policies                policies
	topic, tooLate, bounced string
}

// New makes a store. The pool's database must have been migrated; the service
// checks cfg with [Config.Validate] at start.
func New(pool *pgxpool.Pool, cfg Config) *Store {
	topic := cfg.topicOfRow()
	return &Store{
		table: table{db: pool, withEvent: statementsWithEvent(topic)},
		cfg:   cfg, policies: cfg.policies(), topic: topic, tooLate: cancelTooLate(topic), bounced: bounced(topic),
	}
}

// On is the same store inside a transaction of the caller, for a business
// transaction that inserts or cancels an email with its own rows (A1-01, C-02).
// The transaction must be READ COMMITTED, and nothing may be sent inside it
// (A1-08).
func (s *Store) On(tx pgx.Tx) *Store { return s.over(tx) }

// Impatiently is the same store on db. Its batches neither wait for locks, nor search for the locked items.
func (s *Store) Impatiently(db Impatient) *Store { return s.over(db) }

func (s *Store) over(db DB) *Store {
	other := *s
	other.db = db
	return &other
}

// PolicyOf returns the policy of a type of email.
func (s *Store) PolicyOf(t contract.MailType) Policy { return cmp.Or(s.cfg.Policies[t], AtMostOnce) }

func (s *Store) Intake() Intake { return Intake{s.table, s.cfg.MaxAttempts, s.tooLate} }

func (s *Store) Requests() Requests { return Requests{s.table, s.cfg.MaxAttempts} }

func (s *Store) Campaigns() Campaigns { return Campaigns{s.table, s.cfg.MaxAttempts} }

func (s *Store) Attempts() Attempts {
	return Attempts{s.table, s.cfg.timers(), s.policies, s.cfg.MaxAttempts, s.cfg.MarketingProvider, s.cfg.ProviderWebhook}
}

func (s *Store) Outcomes() Outcomes {
	return Outcomes{s.table, s.cfg.timers(), s.policies, s.topic, s.bounced}
}

func (s *Store) Sweeps() Sweeps { return Sweeps{s.table, s.cfg.timers(), s.policies} }

func (s *Store) Resends() Resends { return Resends{s.table, s.cfg.MaxAttempts} }

func (s *Store) Suppressions() Suppressions { return Suppressions{s.table} }

func (s *Store) Erasures() Erasures { return Erasures{s.table} }

func (s *Store) Incidents() Incidents { return Incidents{s.table} }

func (s *Store) Rows() Rows { return Rows{s.table, s.topic} }
