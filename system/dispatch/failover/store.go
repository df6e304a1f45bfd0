package failover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// auto is the choice that forces no provider.
const auto = "auto"

// Choice is a row of table provider_audit.
type Choice struct {
	Provider string    `json:"provider"` // primary, backup or auto
	Actor    string    `json:"actor"`
	Reason   string    `json:"reason"`
	At       time.Time `json:"at"`
}

// Store is what the processes share.
type Store struct{ DB *pgxpool.Pool }

// Choose forces a provider for all processes, or with auto ends that.
func (s Store) Choose(ctx context.Context, c Choice) error {
	if !slices.Contains([]string{Label(Primary), Backup, auto}, c.Provider) {
		return fmt.Errorf("the provider is %q, must be primary, backup or auto", c.Provider)
	}
	if strings.TrimSpace(c.Actor) == "" || strings.TrimSpace(c.Reason) == "" {
		return errors.New("name who decides this, and the reason: --actor NAME --why TEXT")
	}
	_, err := s.DB.Exec(ctx, `INSERT INTO provider_audit (provider, actor, reason) VALUES ($1, $2, $3)`, c.Provider, c.Actor, c.Reason)
	return err
}

// Choices returns the last 20, beginning with the one in force.
func (s Store) Choices(ctx context.Context) ([]Choice, error) {
	rows, _ := s.DB.Query(ctx, `SELECT provider, actor, reason, at FROM provider_audit ORDER BY id DESC LIMIT 20`)
	return pgx.CollectRows(rows, pgx.RowToStructByPos[Choice])
}

// Choice returns the choice in force: primary, backup or auto.
func (s Store) Choice(ctx context.Context) (choice string, err error) {
	err = s.DB.QueryRow(ctx, `SELECT coalesce((SELECT provider FROM provider_audit ORDER BY id DESC LIMIT 1), 'auto')`).Scan(&choice)
	return choice, err
}
