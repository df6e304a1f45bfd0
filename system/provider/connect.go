package provider

import (
	"context"
	"errors"
	"time"
)

// replaceTimeout is how long an email waits while the session of its connection is replaced. After that it is better
// off with the caller, who may have another connection or provider.
const replaceTimeout = 2 * time.Second

var errNotReplaced = errors.New("the connection has ended, and no new one was ready in time")

// connected is a place in a sender's pool that belongs to one caller.
type connected struct {
	*SMTPSender
	place *slot
}

// Connect opens one of the sender's connections before an email is chosen. The result sends one email at a time, and
// its Close gives the connection back. Unless probeFrom is empty, the server must accept that sender too. ended is
// called when the session is over. Its errors are those of Send.
func (s *SMTPSender) Connect(ctx context.Context, probeFrom string, ended func()) (EmailSender, error) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.SendTimeout)
	defer cancel()
	place, err := s.takeSlot(ctx)
	if err != nil {
		return nil, err
	}
	place.quit()
	place.ended = ended
	c, err := s.connect(ctx, place)
	if err == nil && probeFrom != "" {
		err = c.probeSender(ctx, probeFrom, "")
	}
	if c != nil {
		s.keep(place, c)
	}
	if err != nil {
		_ = connected{s, place}.Close() // it cannot fail
		return nil, err
	}
	return connected{s, place}, nil
}

func (c connected) Send(ctx context.Context, m Message, beforeCommit func() error) (string, error) {
	id, err := c.send(ctx, c.place, m, beforeCommit)
	if c.place.idle.Load() == nil {
		c.place.ended()
	}
	return id, err
}

func (c connected) Close() error {
	c.place.quit()
	c.place.ended = nil
	c.putBack(c.place)
	return nil
}

// reconnect is connect with little patience.
func (s *SMTPSender) reconnect(ctx context.Context, place *slot) (*session, error) {
	briefly, cancel := context.WithTimeout(ctx, replaceTimeout)
	defer cancel()
	c, err := s.connect(briefly, place)
	if err != nil && briefly.Err() != nil {
		return nil, notTried(errNotReplaced)
	}
	return c, err
}
