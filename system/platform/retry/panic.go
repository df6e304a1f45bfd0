package retry

import (
	"context"
	"fmt"
	"runtime/debug"
	"time"
)

// Panic is a panic as an error. Its text holds the stack. It is an [ErrOwnFault].
type Panic struct {
	Value any
	Stack []byte
}

func (p *Panic) Error() string { return fmt.Sprintf("panic: %v\n%s", p.Value, p.Stack) }

// Is makes errors.Is find [ErrOwnFault].
func (p *Panic) Is(target error) bool { return target == ErrOwnFault }

// Safely calls f and returns its panic as a [Panic]: it ends one message, request or
// round, and not the process with everything else that is in progress.
func Safely(f func() error) (err error) {
	defer func() {
		if v := recover(); v != nil {
			err = &Panic{Value: v, Stack: debug.Stack()}
		}
	}()
	return f()
}

// Rounds calls round after each interval until ctx ends. An error or a panic ends one round only
// and goes to failed.
func Rounds(ctx context.Context, interval time.Duration, round func(context.Context) error, failed func(error)) {
	for Sleep(ctx, interval) == nil {
		if err := Safely(func() error { return round(ctx) }); err != nil && ctx.Err() == nil {
			failed(err)
		}
	}
}
