package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/platform/retry"
)

// bench is a handler whose records fail by their offset.
type bench struct {
	handled, parked map[int64]string
	finished        int
	fails           func(offset int64) error
	works           func() error
}

func (b *bench) process(ctx context.Context, records int) error {
	b.handled, b.parked = map[int64]string{}, map[int64]string{}
	batch := make([]*kgo.Record, records)
	for i := range batch {
		batch[i] = &kgo.Record{Offset: int64(i)}
	}
	quick := retry.Backoff{First: time.Microsecond, Max: time.Microsecond}
	return Handler{
		Handle: func(_ context.Context, records []*kgo.Record) error {
			for _, r := range records {
				if err := b.fails(r.Offset); err != nil {
					return err
				}
			}
			for _, r := range records {
				b.handled[r.Offset] = ""
			}
			return nil
		},
		Works: func(ctx context.Context) error { return cmp.Or(b.works(), ctx.Err()) },
		Park: func(_ context.Context, r *kgo.Record, reason string) error {
			b.parked[r.Offset] = reason
			return nil
		},
		Finish: func(context.Context) error { b.finished++; return nil },
		Retry:  retry.Retrier{Backoff: quick, Log: slog.New(slog.DiscardHandler)},
	}.Process(ctx, batch)
}

func always() error { return nil }

func TestOnlyRecordsThatAlwaysFailAreParked(t *testing.T) {
	t.Parallel()
	tries := 0
	b := &bench{works: always, fails: func(offset int64) error {
		switch offset {
		case 3:
			return errors.New("too many connections")
		case 70:
			panic("nobody expected this")
		case 71: // fails for a while
			if tries++; tries < proofs {
				return errors.New("deadlock")
			}
		}
		return nil
	}}
	require.NoError(t, b.process(t.Context(), 100))
	require.Len(t, b.handled, 98)
	require.Len(t, b.parked, 2)
	require.Equal(t, "too many connections", b.parked[3])
	require.Contains(t, b.parked[70], "panic: nobody expected this")
	require.Equal(t, 1, b.finished)
}

// However long an outage lasts, and however often the dependency answers in between.
func TestBrokenConnectionsParkNothing(t *testing.T) {
	t.Parallel()
	for _, broken := range []error{
		&net.OpError{Op: "read", Err: syscall.ECONNRESET}, io.ErrUnexpectedEOF, pgconn.ErrConnClosed, &pgconn.PgError{SeverityUnlocalized: "FATAL", Code: "57P01"},
	} {
		tries := 0
		b := &bench{works: always, fails: func(int64) error {
			if tries++; tries < 5*proofs {
				return fmt.Errorf("cancel: %w", broken)
			}
			return nil
		}}
		require.NoError(t, b.process(t.Context(), 1))
		require.Empty(t, b.parked, broken)
		require.Len(t, b.handled, 1)
	}
}

func TestAnOutageParksNothing(t *testing.T) {
	t.Parallel()
	calls := 0
	away := errors.New("connection refused")
	b := &bench{
		fails: func(int64) error {
			if calls < 1000 {
				return away
			}
			return nil
		},
		works: func() error {
			if calls++; calls%proofs == 0 {
				return away
			}
			return nil
		},
	}
	require.NoError(t, b.process(t.Context(), 1))
	require.Empty(t, b.parked)
	require.Len(t, b.handled, 1)
}

// Each call takes long, and a single record may time out while the harmless data do not.
func TestASlowDatabaseParksNothing(t *testing.T) {
	t.Parallel()
	for _, timeout := range []error{context.DeadlineExceeded, &pgconn.PgError{Code: "57014"}} {
		synctest.Test(t, func(t *testing.T) {
			calls := 0
			b := &bench{
				fails: func(int64) error {
					if calls++; calls > 100 {
						return nil
					}
					time.Sleep(5 * time.Second)
					return timeout
				},
				works: func() error { time.Sleep(4 * time.Second); return nil },
			}
			require.NoError(t, b.process(t.Context(), 1))
			require.Empty(t, b.parked)
			require.Len(t, b.handled, 1)
		})
	}
}

// Only a record that times out may do so because of the others' load.
func TestRecordThatAlwaysFailsIsParkedWhileTheDatabaseIsSlow(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := &bench{
			fails: func(offset int64) error {
				if offset == 1 {
					return errors.New("constraint")
				}
				return nil
			},
			works: func() error { time.Sleep(2 * time.Second); return nil },
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		require.NoError(t, b.process(ctx, 3))
		require.Equal(t, map[int64]string{1: "constraint"}, b.parked)
		require.Len(t, b.handled, 2)
	})
}

func TestNothingIsFinishedAfterTheEnd(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	b := &bench{works: func() error { return ctx.Err() }, fails: func(int64) error { cancel(); return fmt.Errorf("stopped: %w", ctx.Err()) }}
	require.ErrorIs(t, b.process(ctx, 3), context.Canceled)
	require.Zero(t, b.finished)
	require.Empty(t, b.parked)
}
