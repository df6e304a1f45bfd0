package provider

import (
	"errors"
	"os"
	"time"
)

// A kept connection proves nothing about the server. It may have been closed for being idle, a firewall may have
// forgotten it, or a filter that was restarted may refuse the rest of its session. So a connection is watched while
// it is idle, and its failure at the start of an email is repeated on a new one, whatever the reply's words. One that
// only refuses is replaced after a while: after "postfix reload", an open session keeps the old configuration.
const (
	// A connection that has been idle for staleAfter must answer RSET and MAIL within staleTimeout.
	staleAfter   = time.Second
	staleTimeout = 2 * time.Second
	// trustRefusalsFor is how long refusals count at once after a new connection has confirmed one, and how long a
	// session is used that refuses and accepts nothing. It is shorter than the first retry delay, so that a retry
	// never depends on the connection that has refused it.
	trustRefusalsFor = 5 * time.Second
)

// keep puts a session into its slot for the next email, unless it is broken.
func (s *SMTPSender) keep(place *slot, c *session) {
	if place.pipeline.park(place, c) {
		return
	}
	if c.broken {
		c.closeHard()
		return
	}
	_ = c.sock.SetReadDeadline(time.Time{}) // if the connection is closed, the watch finds that out
	quiet := make(chan bool, 1)
	c.quiet = quiet
	c.idleSince = time.Now()
	replies := c.conn.r
	place.idle.Store(c)
	c.expiry.Reset(s.cfg.IdleLimit)
	go func() {
		_, err := replies.Peek(1)
		interrupted := errors.Is(err, os.ErrDeadlineExceeded)
		if !interrupted && place.idle.CompareAndSwap(c, nil) {
			c.closeHard()
			c.endedIdle()
		}
		quiet <- interrupted
	}()
	if s.closed.Load() {
		_ = s.Close() // an earlier Close missed this session
	}
}

// reuse returns the idle session of a slot if that may carry another email, or else nil.
func reuse(place *slot) *session {
	c := place.idle.Swap(nil)
	if c == nil || !c.resume() {
		return nil
	}
	if c.mayBeSpoiled() {
		c.quit()
		return nil
	}
	return c
}

// mayBeSpoiled reports a session that has accepted nothing since a refusal. If another such refusal would cost an email
// an attempt, only a backlog takes that risk to save a login.
func (c *session) mayBeSpoiled() bool {
	if c.refusingSince.IsZero() {
		return false
	}
	risksAttempt := c.refusedEmail && c.stale
	return risksAttempt || time.Since(c.refusingSince) >= trustRefusalsFor
}

// resume ends the watch of an idle session. If the server has spoken or closed meanwhile, it closes the session
// and returns false.
func (c *session) resume() bool {
	if c.quiet == nil {
		return true
	}
	_ = c.sock.SetReadDeadline(time.Unix(1, 0)) // if the connection is closed, the watch has ended too
	if quiet := <-c.quiet; !quiet {
		c.closeHard()
		return false
	}
	c.stale = time.Since(c.idleSince) >= staleAfter
	return true
}

// failedForItsAge reports whether the error of a reused session may be the session's own, so that a new one must be asked.
func (s *SMTPSender) failedForItsAge(c *session, err error) bool {
	if c.dead || c.forgotten {
		return true
	}
	f, _ := FailureOf(err)
	if f.Stage != StageMail || f.Code/100 != 4 {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return !time.Now().Before(s.trustRefusalsUntil)
}

// noteRepeat takes the outcome on the connection that has replaced a reused one. If that was refused too, the server
// means it, and a throttled backlog must not log in for each email.
func (s *SMTPSender) noteRepeat(err error) {
	f, _ := FailureOf(err)
	pastMail := err == nil || f.Stage == StageRcpt || f.Stage == StageData || f.Stage == StageBody || f.Stage == StageDot
	if pastMail {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.trustRefusalsUntil = time.Now().Add(trustRefusalsFor)
}

func (c *session) endedIdle() {
	if c.ended != nil {
		c.ended()
	}
}
