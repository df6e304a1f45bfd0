//go:build linux

package application

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"

	"mailproof/apptest/joblog"
	"mailproof/apptest/wire"
	"mailproof/harness/infra"
	"mailproof/internal/sleep"
)

// Service is a database or a queue of a watched system.
type Service struct {
	Name string // as in the file
	// Kill ends its server at once. Restart starts it on the same data, and returns when it answers.
	Kill, Restart func(context.Context) error
	// Pause stops it from running, with its connections open, until Resume.
	Pause, Resume func(context.Context) error
	front         *front
}

// Events of a service, besides [Killed] and "started".
const (
	Unreachable = "became unreachable"
	// Frozen is not [Paused], which excuses what others do in the place of a paused process.
	Frozen    = "was paused, with its connections open"
	Reachable = "was reachable again"
)

// Unreachable resets all connections to the service, also new ones, or ends that.
func (s Service) Unreachable(on bool) {
	s.front.mu.Lock()
	defer s.front.mu.Unlock()
	s.front.unreachable = on
	for _, p := range s.front.proxies {
		p.Unreachable(on)
	}
}

// Uncut says why [Service.Unreachable] would not cut the application off, "" if it would.
func (s Service) Uncut() string {
	if why := s.front.missed(); why != "" || s.front.used.Load() {
		return why
	}
	return "no connection to it has passed the proxy"
}

// front is the proxies of one service, one for each of its ports.
type front struct {
	used   atomic.Bool
	around func() string // says why connections go around them; may be nil
	end    func() error  // after it, none is added; may be nil

	mu          sync.Mutex
	proxies     []*wire.Proxy
	unreachable bool
}

func (f *front) missed() string {
	if f.around == nil {
		return ""
	}
	return f.around()
}

func (f *front) close() (err error) {
	if f.end != nil {
		err = f.end()
	}
	for _, p := range f.proxies {
		err = errors.Join(err, p.Close())
	}
	return err
}

// Proxies stand before the databases and queues of a watched system. A nil one has none.
type Proxies struct {
	services []Service
	jobs     *joblog.Log
	hooks    atomic.Pointer[wire.Hooks]
	activity atomic.Pointer[activityLog]
	keptDown sync.Map // names of the containers that must not be started yet

	mu     sync.Mutex
	unseen map[string]wire.Conn // by the reason

	statements statementLog
}

func (w *Proxies) keepsDown(name string) (down bool) {
	if w != nil {
		_, down = w.keptDown.Load(name)
	}
	return down
}

// StartWatched is [Machine.Start] with a proxy before each service. The services keep their data
// when they are killed.
func (m *Machine) StartWatched(ctx context.Context, f File, name, dir string, seed uint64, copies int) (*System, error) {
	w := &Proxies{unseen: map[string]wire.Conn{}, jobs: joblog.From(ctx)}
	w.hooks.Store(new(wire.Hooks))
	return m.start(ctx, f, name, dir, seed, copies, w)
}

// Services lists those of a watched system.
func (w *Proxies) Services() []Service {
	if w == nil {
		return nil
	}
	return slices.Clone(w.services)
}

// Watch replaces the hooks Before, After, Statement, HoldPipelines and Unseen of all proxies. The old and the new Unseen also
// learn of all that was unseen so far: a pool opens its connections before the first order.
func (w *Proxies) Watch(hooks wire.Hooks) {
	old := w.hooks.Swap(&hooks)
	w.mu.Lock()
	unseen := maps.Clone(w.unseen)
	w.mu.Unlock()
	for _, service := range w.services {
		if why := service.front.missed(); why != "" {
			unseen[service.Name+": "+why] = wire.Conn{}
		}
	}
	for _, why := range slices.Sorted(maps.Keys(unseen)) {
		for _, h := range []*wire.Hooks{old, &hooks} {
			if h.Unseen != nil {
				h.Unseen(unseen[why], why)
			}
		}
	}
}

// await returns when it is so.
func await(ctx context.Context, so func() bool) error {
	for !so() {
		if !sleep.For(ctx, poll) {
			return ctx.Err()
		}
	}
	return nil
}

// add puts a proxy before a server, and returns its address. listener may be nil.
func (w *Proxies) add(s Service, server string, listener net.Listener) (address string, err error) {
	s.front = new(front)
	if address, err = w.startProxy(s.front, wire.Config{Protocol: wire.Protocol(s.Name), Server: server, Listener: listener}); err != nil {
		return "", fmt.Errorf("proxy of %s: %w", s.Name, err)
	}
	w.services = append(w.services, s)
	return address, nil
}

// startProxy adds one to a front, and returns its address.
func (w *Proxies) startProxy(f *front, c wire.Config) (string, error) {
	call := func(hook func(context.Context, wire.Step) wire.Action, ctx context.Context, step wire.Step) wire.Action {
		if hook == nil {
			return wire.Pass
		}
		return hook(ctx, step)
	}
	c.Hooks = wire.Hooks{
		Result: w.noteResult,
		Opened: func(wire.Conn) { f.used.Store(true) },
		Before: func(ctx context.Context, step wire.Step) wire.Action {
			w.activity.Load().note(step)
			return call(w.hooks.Load().Before, ctx, step)
		},
		After: func(ctx context.Context, step wire.Step) wire.Action { return call(w.hooks.Load().After, ctx, step) },
		Statement: func(ctx context.Context, step wire.Step) wire.Action {
			w.activity.Load().note(step)
			return call(w.hooks.Load().Statement, ctx, step)
		},
		HoldPipelines: func() bool {
			hook := w.hooks.Load().HoldPipelines
			return hook != nil && hook()
		},
		Unseen: func(c wire.Conn, why string) {
			w.mu.Lock()
			w.unseen[why] = c
			w.mu.Unlock()
			if hook := w.hooks.Load().Unseen; hook != nil {
				hook(c, why)
			}
		},
	}
	c.Jobs = w.jobs
	p, err := wire.Start(c)
	if err != nil {
		return "", err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	p.Unreachable(f.unreachable)
	f.proxies = append(f.proxies, p)
	return p.Addr(), nil
}

// address returns the one at which the application reaches a node.
func (w *Proxies) address(name string, node infra.Node, server string) (string, error) {
	if w == nil {
		return server, nil
	}
	return w.add(Service{Name: name, Kill: node.Kill, Restart: node.Restart, Pause: node.Pause, Resume: node.Resume}, server, nil)
}

// url is [Proxies.address] for a URL.
func (w *Proxies) url(name string, node infra.Node, server string) (*url.URL, error) {
	at, err := url.Parse(server)
	if err == nil {
		at.Host, err = w.address(name, node, at.Host)
	}
	return at, err
}

func (w *Proxies) close() (err error) {
	if w != nil {
		for _, s := range w.services {
			err = errors.Join(err, s.front.close())
		}
	}
	return err
}
