package outbox

import (
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/twmb/franz-go/pkg/kgo"
)

// For the manual's example, which is outside the package.

const Topic = topic

var NewEnv = newEnv

func (e *env) URL() string                    { return e.url }
func (e *env) Brokers() []string              { return []string{e.broker} }
func (e *env) DB(t *testing.T) *pgxpool.Pool  { return e.db(t) }
func (e *env) First(t *testing.T) *kgo.Record { return e.consume(t, topic, 1)[0] }
