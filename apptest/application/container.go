//go:build linux

package application

import (
	"context"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"mailproof/harness/infra/guardian"
)

// container is one life of a container. The guarded process copies its log, and ends as it does.
type container struct {
	*guardian.Process
	shell       *Shell
	id, address string
	pid         int         // on this machine
	ended       atomic.Bool // by mailproof
}

// addressFormat makes "docker inspect" print the address of a container, and a space.
const addressFormat = "{{range .NetworkSettings.Networks}}{{.IPAddress}} {{end}}"

func (c *container) docker(ctx context.Context, command string) error {
	_, err := c.shell.ownOutput(ctx, "docker "+command+" "+c.id)
	return err
}

func (c *container) Killed() bool                     { return c.ended.Load() }
func (c *container) Pause(ctx context.Context) error  { return c.docker(ctx, "pause") }
func (c *container) Resume(ctx context.Context) error { return c.docker(ctx, "unpause") }
func (c *container) Kill(ctx context.Context) error   { return c.end(ctx, "kill") }

// End gives the container the signal and the time that its image or its compose file names.
func (c *container) End(ctx context.Context, _ syscall.Signal, _ time.Duration) error {
	return c.end(ctx, "stop")
}

func (c *container) end(ctx context.Context, command string) error {
	if !c.Running() {
		return nil
	}
	c.ended.Store(true)
	if err := c.docker(ctx, command); err != nil && !strings.Contains(err.Error(), "is not running") {
		return err
	}
	return c.Wait(ctx)
}
