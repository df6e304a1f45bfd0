package parallel

import (
	"errors"
	"fmt"
	"path/filepath"
	"sync"

	"mailproof/apptest/trial"
)

// Pool keeps those that have finished a fault for the next one, because services are slow to start.
type Pool struct {
	Start   func(services string, beside bool) (Runner, error)
	started int
	idle    []Runner
	closing sync.WaitGroup

	mu  sync.Mutex
	err error
}

// Take returns an idle runner, or starts one.
func (p *Pool) Take() (Runner, error) {
	if len(p.idle) > 0 {
		r := p.idle[0]
		p.idle = p.idle[1:]
		return r, nil
	}
	p.started++
	r, err := p.Start(filepath.Join("services", fmt.Sprintf("job-%d", p.started)), true)
	if err != nil {
		return nil, err
	}
	return r, nil
}

// TakeFor returns a runner for a fault with these services, a team if it may use several jobs.
func (p *Pool) TakeFor(c trial.Config, services []string, freeJobs int) (Runner, error) {
	size := min(len(services), freeJobs)
	if size < 2 {
		return p.Take()
	}
	t := &team{config: c, services: services}
	for range size {
		member, err := p.Take()
		if err != nil {
			return nil, errors.Join(err, t.Close())
		}
		t.members = append(t.members, member)
	}
	return t, nil
}

// GiveBack keeps a runner if it is needed, and otherwise closes it in the background. r may be nil.
func (p *Pool) GiveBack(r Runner, needed bool) {
	switch {
	case r == nil:
	case needed:
		p.idle = append(p.idle, MembersOf(r)...)
	default:
		p.closing.Go(func() { p.Note(r.Close()) })
	}
}

// Note keeps an error for [Pool.Close].
func (p *Pool) Note(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.err = errors.Join(p.err, err)
}

// Close ends the idle runners, and returns all errors.
func (p *Pool) Close() error {
	for _, r := range p.idle {
		p.GiveBack(r, false)
	}
	p.closing.Wait()
	return p.err
}
