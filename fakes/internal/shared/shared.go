// Package shared holds what the fakes of one inbox have in common: rules, holds, ledger and page.
//
// It imports nothing of this module but the other packages of fakes/.
package shared

import (
	"net/http"
	"sync/atomic"

	"mailproof/fakes/internal/control"
	"mailproof/fakes/ledger"
	"mailproof/fakes/script"
)

// State is given to each server in its options. Its owner starts the servers one after the other, calls
// [State.Open], and closes Holds before the servers.
type State struct {
	Engine *script.Engine
	Holds  *script.Holds
	Ledger *ledger.Ledger
	// APIs has the part of each server that has started.
	APIs []control.API
	// PasswordMatches compares the password of a login with a configured one, which may be hashed.
	PasswordMatches func(configured, given string) bool
	// Admit, if set, reports whether a request to a provider's API may be served. If not, it has answered it.
	Admit func(http.ResponseWriter, *http.Request) bool

	connections atomic.Int64
	control     http.Handler
	opened      chan struct{}
}

// Handle carries a State through public options without making its members public.
type Handle struct{ state *State }

// Handle returns the handle of s.
func (s *State) Handle() Handle { return Handle{s} }

// Of returns nil for the zero Handle.
func Of(h Handle) *State { return h.state }

// New returns a state whose servers take no connection yet.
func New(seed uint64, keep ledger.Retention) *State {
	s := &State{Engine: script.NewEngine(seed, script.Vocabulary{}), Holds: script.NewHolds(), Ledger: ledger.New(), opened: make(chan struct{})}
	s.Ledger.Retention = keep
	return s
}

// Join adds a server's part to the control API, and returns the handler of the whole.
func (s *State) Join(api control.API) http.Handler {
	s.APIs = append(s.APIs, api)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.control.ServeHTTP(w, r) })
}

// Open lets connections in. Call it once, also before closing after a failed start.
func (s *State) Open(control http.Handler) {
	s.control = control
	close(s.opened)
}

// Admits applies [State.Admit]. The nil State admits every request.
func (s *State) Admits(w http.ResponseWriter, r *http.Request) bool {
	return s == nil || s.Admit == nil || s.Admit(w, r)
}

// Wait returns once the state is open.
func (s *State) Wait() { <-s.opened }

// NextConnection numbers a connection of any server. It waits for [State.Open], so that no email comes
// before the rules. The nil State returns 0.
func (s *State) NextConnection() int64 {
	if s == nil {
		return 0
	}
	s.Wait()
	return s.connections.Add(1)
}
