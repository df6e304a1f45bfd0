package monolith

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	"mailproof/system/platform/pgsession"
)

// An application's commit notifies only while a process holds the advisory lock "wake". Otherwise it shares that lock
// until it is visible (migration 00004). So after a notification the listener gives the lock up and polls, and the commits
// of a burst do not queue for NOTIFY. Once it has the lock again, each commit has ended that did not notify.
const (
	// takeWakeLockSQL also says whether another process holds the lock.
	takeWakeLockSQL = `-- take_wake_lock
SELECT taken, taken OR NOT pg_try_advisory_xact_lock_shared(2002873189, 0) FROM pg_try_advisory_lock(2002873189, 0) AS taken`

	releaseWakeLockSQL = `-- release_wake_lock
SELECT pg_advisory_unlock(2002873189, 0)`

	// requestPayload is that of an application's commit.
	requestPayload = "request"
)

const (
	// listenCheckEvery is the time without a notification after which the listener tests its server.
	listenCheckEvery = 5 * time.Second
	// peerCheckEvery replaces it while the listener relies on the lock of another process, which may end.
	peerCheckEvery = time.Second
	// burstPoll is the time between two reads while commits do not notify.
	burstPoll = 5 * time.Millisecond
	// longestBurst limits how long the listener polls before it tries to rest.
	longestBurst = time.Second
)

// wake lets the loop look for emails.
func (s *Service) wake() { s.loop.Wake() }

// poll lets it also look for those that a wake-up misses: see [delivery.Cursor].
func (s *Service) poll() {
	s.cursor.Rewind()
	s.wake()
	s.wakeAdmission()
}

// listen wakes the workers for each new email, until ctx ends.
func (s *Service) listen(ctx context.Context) {
	forever := s.retry
	forever.Timeout = 0
	_ = forever.Do(ctx, "listen for notifications", nil, func(ctx context.Context) error {
		conn, err := pgx.ConnectConfig(ctx, s.pool.Config().ConnConfig)
		if err != nil {
			return err
		}
		defer func() { _ = conn.Close(context.WithoutCancel(ctx)) }() // nothing is lost with it
		l := &listener{conn: conn, timeout: s.cfg.StatementTimeout, wake: s.wake, poll: s.poll}
		if err := l.applySettings(ctx); err != nil {
			return err
		}
		if err := l.subscribe(ctx); err != nil {
			return err
		}
		s.poll() // for the notifications before LISTEN
		s.log.Debug("subscribed to notifications")
		return l.run(ctx)
	})
}

// listener is one session that listens.
type listener struct {
	conn       *pgx.Conn
	timeout    time.Duration // of a statement
	wake, poll func()
	hasLock    bool
}

// applySettings may take the session for its own, because the migrations have refused a pooler that shares sessions.
func (l *listener) applySettings(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	return pgsession.ApplyRequired(ctx, l.conn.PgConn())
}

// subscribe fails on a server that only reads: after a switchover, no notification comes there. It may be repeated.
func (l *listener) subscribe(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	if _, err := l.conn.Exec(ctx, "LISTEN "+channel); err != nil {
		return err
	}
	return pgsession.CheckWritable(ctx, l.conn.PgConn())
}

// run rests and polls in turn, until an error. It polls twice as long whenever a rest was shorter than that.
func (l *listener) run(ctx context.Context) error {
	burst := burstPoll
	for {
		if err := l.pollUntilCommitsNotify(ctx); err != nil {
			return err
		}
		began := time.Now()
		isBurst, err := l.rest(ctx)
		if err != nil {
			return err
		}
		if !isBurst {
			continue
		}
		if time.Since(began) < burst {
			burst = min(2*burst, longestBurst)
		} else {
			burst = burstPoll
		}
		if err := l.pollFor(ctx, burst); err != nil {
			return err
		}
	}
}

// rest returns when an application has notified, or after it has tested a silent server.
func (l *listener) rest(ctx context.Context) (isBurst bool, err error) {
	timeout := peerCheckEvery
	if l.hasLock {
		timeout = listenCheckEvery
	}
	isBurst, err = l.await(ctx, timeout)
	if err != nil || isBurst {
		return isBurst, err
	}
	return false, l.subscribe(ctx)
}

// pollFor lets commits skip their notification for a while.
func (l *listener) pollFor(ctx context.Context, length time.Duration) error {
	if err := l.releaseLock(ctx); err != nil {
		return err
	}
	for end := time.Now().Add(length); time.Now().Before(end); {
		if _, err := l.await(ctx, burstPoll); err != nil {
			return err
		}
		l.wake()
	}
	return nil
}

func (l *listener) pollUntilCommitsNotify(ctx context.Context) error {
	for !l.hasLock {
		commitsNotify, err := l.takeLock(ctx)
		if err != nil {
			return err
		}
		l.wake() // for the commits that have not notified
		if commitsNotify {
			return nil
		}
		if _, err := l.await(ctx, burstPoll); err != nil {
			return err
		}
	}
	return nil
}

func (l *listener) takeLock(ctx context.Context) (commitsNotify bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	err = l.conn.QueryRow(ctx, takeWakeLockSQL).Scan(&l.hasLock, &commitsNotify)
	return commitsNotify, err
}

func (l *listener) releaseLock(ctx context.Context) error {
	if !l.hasLock {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	l.hasLock = false
	_, err := l.conn.Exec(ctx, releaseWakeLockSQL)
	return err
}

// await passes notifications on until that of an application's commit, or until the timeout.
func (l *listener) await(ctx context.Context, timeout time.Duration) (isRequest bool, err error) {
	waiting, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		notification, err := l.conn.WaitForNotification(waiting)
		switch {
		case errors.Is(err, context.DeadlineExceeded):
			return false, ctx.Err()
		case err != nil:
			return false, err
		case notification.Payload == "":
			l.poll()
		default:
			l.wake()
			if notification.Payload == requestPayload {
				return true, nil
			}
		}
	}
}
