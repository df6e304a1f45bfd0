package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	"mailproof/fakes/ledger"
)

// server is a fake that runs.
type server interface {
	io.Closer
	Subscribe(context.Context) <-chan ledger.Attempt
	LedgerSince(n int64) []ledger.Attempt
}

// runUntilDone closes srv when ctx ends. Until then it appends each finished row to the file of this
// name; "" means none. ready is called when nothing can fail at once.
func runUntilDone(ctx context.Context, srv server, name string, ready func()) error {
	if name == "" {
		ready()
		<-ctx.Done()
		return srv.Close()
	}
	file, err := os.OpenFile(name, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return errors.Join(mistake("--ledger", name, errors.Unwrap(err)), srv.Close())
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	rows := srv.Subscribe(ctx)
	ready()
	e := exporter{enc: json.NewEncoder(file)}
	e.follow(rows, srv)
	closed := srv.Close()
	e.add(srv.LedgerSince(e.last)...) // the rows that ended with the server
	return errors.Join(e.err, closed, file.Close())
}

// exporter writes each row with one write, so that a crash loses none that was written.
type exporter struct {
	enc  *json.Encoder
	last int64 // Seq of the latest row
	err  error
}

// follow returns when rows is closed or a write fails.
func (e *exporter) follow(rows <-chan ledger.Attempt, srv server) {
	for a := range rows {
		if e.last == 0 { // a client may have been faster than the subscription
			earlier := srv.LedgerSince(0)
			e.add(earlier[:min(int(a.Seq)-1, len(earlier))]...)
		}
		if e.add(a); e.err != nil {
			return
		}
	}
}

func (e *exporter) add(rows ...ledger.Attempt) {
	for _, a := range rows {
		if e.err != nil {
			return
		}
		if err := e.enc.Encode(a); err != nil {
			e.err = fmt.Errorf("--ledger: %w", err)
		}
		e.last = a.Seq
	}
}
