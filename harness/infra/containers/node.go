package containers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/moby/moby/api/types/container"
	apinetwork "github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"
	"github.com/testcontainers/testcontainers-go"
	tcexec "github.com/testcontainers/testcontainers-go/exec"

	"mailproof/harness/infra"
)

var infoOptions = client.InfoOptions{}

// node is one server in a container of its own.
type node struct {
	name      string
	path      string // of the log
	engine    *testcontainers.DockerClient
	container *testcontainers.DockerContainer
	// probe asks the server whether it serves.
	probe func(context.Context) error

	acting sync.Mutex // one act at a time

	mu              sync.Mutex
	pid             int
	running, paused bool
}

var _ infra.Node = (*node)(nil)

// server is what a node runs.
type server struct {
	name  string
	image string
	user  string
	// script is run by /bin/sh; it must end by replacing itself with the server.
	script string
	env    map[string]string
	files  map[string]string // path → content
	port   int               // in the container
	// onHost is the port of loopback that leads to it.
	onHost int
	// stopSignal asks the server for a clean stop.
	stopSignal string
}

// add creates the container of a server, without starting it. Whatever happens
// then, the stack removes it.
func (e *environment) add(ctx context.Context, v server, probe func(context.Context) error) (*node, error) {
	n := &node{name: v.name, path: e.log(v.name), engine: e.stack.engine, probe: probe}
	e.stack.mu.Lock()
	e.stack.nodes = append(e.stack.nodes, n)
	e.stack.mu.Unlock()
	port, err := apinetwork.ParsePort(strconv.Itoa(v.port) + "/tcp")
	if err != nil {
		return nil, err
	}
	options := []testcontainers.ContainerCustomizer{
		testcontainers.WithNoStart(),
		testcontainers.WithEntrypoint("/bin/sh", "-c", v.script),
		testcontainers.WithCmd(),
		testcontainers.WithEnv(v.env),
		testcontainers.WithExposedPorts(port.String()),
		testcontainers.WithConfigModifier(func(c *container.Config) {
			c.User, c.Hostname, c.StopSignal = v.user, v.name, v.stopSignal
		}),
		testcontainers.WithHostConfigModifier(func(h *container.HostConfig) {
			h.PortBindings = apinetwork.PortMap{port: {{HostIP: netip.MustParseAddr("127.0.0.1"), HostPort: strconv.Itoa(v.onHost)}}}
		}),
		networked(e.stack.network, v.name),
	}
	for path, content := range v.files {
		options = append(options, testcontainers.WithFiles(testcontainers.ContainerFile{
			Reader: strings.NewReader(content), ContainerFilePath: path, FileMode: 0o644,
		}))
	}
	n.container, err = testcontainers.Run(ctx, v.image, options...)
	if err != nil {
		return nil, fmt.Errorf("container of %s: %w", v.name, e.stack.explainMissing(ctx, v.image, err))
	}
	return n, nil
}

// networked puts a container on the stack's network under its name.
func networked(nw *testcontainers.DockerNetwork, alias string) testcontainers.CustomizeRequestOption {
	return func(req *testcontainers.GenericContainerRequest) error {
		req.Networks = []string{nw.Name}
		req.NetworkAliases = map[string][]string{nw.Name: {alias}}
		return nil
	}
}

// saveLog replaces the node's log by all that the server has printed, in all its starts. A log
// consumer of testcontainers would end with the context of the start.
func (n *node) saveLog(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	printed, err := n.container.Logs(ctx)
	if err != nil {
		return fmt.Errorf("log of %s: %w", n.name, err)
	}
	defer func() { _ = printed.Close() }()
	file, err := os.Create(n.path)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, printed)
	return errors.Join(err, file.Close())
}

func (n *node) Name() string { return n.name }

func (n *node) Log() string { return n.path }

// PID of the server's first process, as the engine's machine knows it.
func (n *node) PID() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.pid
}

// Running asks the engine: a server may have ended by itself.
func (n *node) Running() bool {
	ctx, cancel := context.WithTimeout(context.Background(), infra.AskTimeout)
	defer cancel()
	_, err := n.inspect(ctx)
	n.mu.Lock()
	defer n.mu.Unlock()
	return err == nil && n.running
}

// Serving reports whether it runs and is not paused.
func (n *node) Serving() bool {
	running := n.Running()
	n.mu.Lock()
	defer n.mu.Unlock()
	return running && !n.paused
}

func (n *node) inspect(ctx context.Context) (*container.State, error) {
	if n.container == nil {
		return nil, errors.New("it has no container")
	}
	state, err := n.container.State(ctx)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.running, n.paused, n.pid = state.Running, state.Paused, state.Pid
	return state, nil
}

// launch starts the container and waits until the server answers.
func (n *node) launch(ctx context.Context) error {
	if err := n.container.Start(ctx); err != nil {
		return fmt.Errorf("%s: %w", n.name, err)
	}
	defer func() { _ = n.saveLog(ctx) }() // remove saves it again
	if err := n.await(ctx); err != nil {
		return fmt.Errorf("%s does not respond: %w\nits log is %s", n.name, err, n.path)
	}
	return nil
}

func (n *node) await(ctx context.Context) error {
	err := infra.Await(ctx, n.probe, func(ctx context.Context) error {
		if state, err := n.inspect(ctx); err == nil && !state.Running {
			return fmt.Errorf("the server has ended with exit code %d", state.ExitCode)
		}
		return nil
	})
	if err != nil {
		return err
	}
	_, err = n.inspect(ctx)
	return err
}

// Kill ends all processes of the container with SIGKILL.
func (n *node) Kill(ctx context.Context) error {
	n.acting.Lock()
	defer n.acting.Unlock()
	return n.kill(ctx)
}

func (n *node) kill(ctx context.Context) error {
	state, err := n.inspect(ctx)
	if err != nil {
		return fmt.Errorf("kill %s: %w", n.name, err)
	}
	if !state.Running {
		return nil
	}
	if state.Paused { // the engine signals no frozen container
		if err := n.unpause(ctx); err != nil {
			return err
		}
	}
	if _, err := n.engine.ContainerKill(ctx, n.container.GetContainerID(), client.ContainerKillOptions{Signal: "KILL"}); err != nil {
		return fmt.Errorf("kill %s: %w", n.name, err)
	}
	return n.awaitEnd(ctx)
}

func (n *node) awaitEnd(ctx context.Context) error {
	err := infra.Until(ctx, 20*time.Millisecond, func() (bool, error) {
		state, err := n.inspect(ctx)
		return err != nil || !state.Running, err
	})
	if err != nil {
		return fmt.Errorf("end of %s: %w", n.name, err)
	}
	return nil
}

// Pause freezes all processes of the container.
func (n *node) Pause(ctx context.Context) error {
	n.acting.Lock()
	defer n.acting.Unlock()
	n.mu.Lock()
	n.paused = true // before the act: nobody must be sent to a node that is about to stop
	n.mu.Unlock()
	if _, err := n.engine.ContainerPause(ctx, n.container.GetContainerID(), client.ContainerPauseOptions{}); err != nil {
		_, inspecting := n.inspect(ctx)
		return errors.Join(fmt.Errorf("pause %s: %w", n.name, err), inspecting)
	}
	return nil
}

// Resume lets them run again.
func (n *node) Resume(ctx context.Context) error {
	n.acting.Lock()
	defer n.acting.Unlock()
	state, err := n.inspect(ctx)
	switch {
	case err != nil:
		return fmt.Errorf("resume %s: %w", n.name, err)
	case !state.Running:
		return fmt.Errorf("resume %s: it does not run", n.name)
	case !state.Paused:
		return nil // the engine would call it an error
	}
	return n.unpause(ctx)
}

func (n *node) unpause(ctx context.Context) error {
	if _, err := n.engine.ContainerUnpause(ctx, n.container.GetContainerID(), client.ContainerUnpauseOptions{}); err != nil {
		return fmt.Errorf("resume %s: %w", n.name, err)
	}
	_, err := n.inspect(ctx)
	return err
}

// Restart starts the server on the data and ports that it had.
func (n *node) Restart(ctx context.Context) error {
	n.acting.Lock()
	defer n.acting.Unlock()
	ctx, cancel := context.WithTimeout(ctx, infra.RestartTimeout)
	defer cancel()
	if err := n.end(ctx); err != nil {
		return fmt.Errorf("restart %s: %w", n.name, err)
	}
	if err := n.launch(ctx); err != nil {
		return fmt.Errorf("restart: %w", err)
	}
	return nil
}

// end stops a server that runs, by itself if it can.
func (n *node) end(ctx context.Context) error {
	state, err := n.inspect(ctx)
	if err != nil || !state.Running {
		return err
	}
	if state.Paused {
		if err := n.unpause(ctx); err != nil {
			return err
		}
	}
	wait := infra.StopTimeout
	if err := n.container.Stop(ctx, &wait); err != nil {
		return err
	}
	_, err = n.inspect(ctx)
	return err
}

// remove ends the container and takes its data away.
func (n *node) remove(ctx context.Context) error {
	if n.container == nil {
		return nil
	}
	n.acting.Lock()
	defer n.acting.Unlock()
	err := n.kill(ctx) // no server needs to tidy up what is thrown away
	saved := n.saveLog(ctx)
	if gone := n.container.Terminate(ctx, testcontainers.StopTimeout(0)); gone != nil {
		return errors.Join(err, gone)
	}
	if saved != nil { // the container is gone, so this is no reason to remove it again
		return os.WriteFile(n.path+".error", []byte(saved.Error()+"\n"), 0o644)
	}
	return nil
}

// run executes a program in the container and returns what it prints.
func (n *node) run(ctx context.Context, program ...string) ([]byte, error) {
	code, out, err := n.container.Exec(ctx, program, tcexec.Multiplexed())
	if err != nil {
		return nil, fmt.Errorf("%s in %s: %w", program[0], n.name, err)
	}
	said, err := io.ReadAll(out)
	if err != nil {
		return nil, fmt.Errorf("%s in %s: %w", program[0], n.name, err)
	}
	if code != 0 {
		return nil, fmt.Errorf("%s in %s: exit status %d: %s", program[0], n.name, code, strings.TrimSpace(string(said)))
	}
	return said, nil
}
