//go:build linux

package application

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"mailproof/harness/infra/guardian"
)

// describe waits until the health of the containers is known, and prints what they are.
const describe = `set -e
while [ "$(docker ps --quiet --filter health=starting --filter label=com.docker.compose.project=$COMPOSE_PROJECT_NAME)" ]; do sleep 0.2; done
all=$(docker compose ps --all --quiet)
docker inspect --format '{{.Id}} {{.Name}} {{.Config.Image}} {{index .Config.Labels "com.docker.compose.service"}} {{.HostConfig.RestartPolicy.Name}}' $all
docker update --restart no $all >&2 # from now on, mailproof does it`

// startContainers starts the services of the compose file. Those that send emails get so many copies.
func (s *System) startContainers(ctx context.Context, copies int) error {
	if err := s.writeProject(ctx); err != nil {
		return err
	}
	if s.watch != nil {
		if err := s.startServers(ctx); err != nil {
			return err
		}
	}
	arguments := ""
	for service := range s.machine.senders {
		if copies > 1 {
			arguments += fmt.Sprintf(" --scale %s=%d", service, copies)
		}
	}
	return s.up(ctx, arguments)
}

// up runs "docker compose up", and adds a process for each new container.
func (s *System) up(ctx context.Context, arguments string) error {
	if _, err := s.ownOutput(ctx, "docker compose up --detach --no-recreate "+arguments); err != nil {
		return err
	}
	all, err := s.ownOutput(ctx, describe)
	for line := range strings.Lines(all) {
		var id, name, policy string
		program := Program{Again: time.Second}
		_, _ = fmt.Sscan(line, &id, &name, &program.Run, &program.service, &policy) // an old engine prints no policy
		// With order, it is known what became of each one, so the container that takes them may be killed too.
		program.Kill = s.machine.senders[program.service] || s.watch != nil && s.file.Order != "" && !slices.Contains(s.machine.Servers(), program.service)
		program.once = !slices.Contains([]string{"always", "unless-stopped"}, policy)
		name = strings.TrimPrefix(name, "/"+filepath.Base(s.project)+"-") // such as web-1
		if slices.ContainsFunc(s.Processes(), func(p *Process) bool { return p.name == name }) {
			continue
		}
		if err := s.add(ctx, name, program, s.container(name, id)); err != nil {
			return err
		}
	}
	return err
}

// noteSenders remembers which services have sent emails: the others are not killed at random.
// It also notes their roles.
func (s *System) noteSenders() {
	for _, attempt := range slices.Concat(s.SMTP.Ledger(), s.Resend.Ledger()) {
		if p, _ := s.Owner(net.JoinHostPort(attempt.Peer, "0")); p != nil {
			s.machine.senders[p.service] = true
		}
	}
	s.noteRoles()
}

// container is one life of a container. The guarded process copies its log, and ends as it does.
type container struct {
	*guardian.Process
	system      *System
	id, address string
	pid         int         // on this machine
	ended       atomic.Bool // by mailproof
}

// addressFormat makes "docker inspect" print the address of a container, and a space.
const addressFormat = "{{range .NetworkSettings.Networks}}{{.IPAddress}} {{end}}"

// container returns what starts a container. The first time, it runs already.
func (s *System) container(name, id string) func(context.Context) (life, error) {
	start := ""
	return func(ctx context.Context) (life, error) {
		if err := await(ctx, func() bool { return !s.watch.keepsDown(name) }); err != nil {
			return nil, err
		}
		since := int64(0) // the log also holds the earlier lives
		if start != "" {
			since = time.Now().Unix()
		}
		c := &container{system: s, id: id}
		out, err := s.ownOutput(ctx, start+"docker inspect --format '{{.State.Pid}} "+addressFormat+"' "+id)
		if err != nil {
			return nil, err
		}
		_, _ = fmt.Sscan(out, &c.pid, &c.address) // one that has ended has no address
		start = "docker start " + id + " >&2 && "
		follow := fmt.Sprintf("docker logs --follow --since %d %s; exit $(docker wait %s)", since, id, id)
		c.Process, err = s.guardian.Launch(ctx, s.ownShell(name, follow))
		return c, err
	}
}

func (c *container) docker(ctx context.Context, command string) error {
	_, err := c.system.ownOutput(ctx, "docker "+command+" "+c.id)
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
