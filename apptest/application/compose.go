//go:build linux

package application

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"mailproof/apptest/application/internal/standin"
	"mailproof/fakes/ledger"
)

// removal is a script that removes project $1 and folder $2 when its standard input ends. $3 is
// its log. It lists containers twice, because one that was being created appears late.
// Containers leave files of other users.
const removal = `exec >"$3" 2>&1; cat
for pass in 1 2; do docker ps -aq --filter label=com.docker.compose.project=$1 | xargs -r docker rm -fv; done
docker ps -aq --filter label=mailproof.project=$1 | xargs -r docker rm -f
docker image ls -q $1 | xargs -r docker image rm
docker volume ls -q --filter label=com.docker.compose.project=$1 | xargs -r docker volume rm
rm -rf "$2"
docker network ls -q --filter "name=^$1\$" | xargs -r docker network rm`

// Project is the compose project of a system. It stays empty without compose.
type Project struct {
	file       File
	machine    *Machine
	proxies    *Proxies
	workspace  *Workspace
	shell      *Shell
	supervisor *Supervisor

	folder   string                      // of its compose file; the last part is its name
	settings map[string]string           // what a container has to know
	member   *standin.StandIn            // see [Project.joinNetwork]
	remove   func(context.Context) error // nil until there is something to remove
}

// open makes a compose project that has only an internal network. It returns the variables that
// lead "docker compose" to it, and the address of this process in the network.
func (pr *Project) open(ctx context.Context) (env map[string]string, address string, err error) {
	if !Isolated() {
		return nil, "", errors.New("compose needs a process with a network of its own")
	}
	pr.folder, err = os.MkdirTemp("", "mailproof-")
	if err != nil {
		return nil, "", err
	}
	name := filepath.Base(pr.folder)
	// A guardian would kill it two seconds after the end of this process: too early.
	remover := exec.Command("/bin/sh", "-c", removal, "sh", name, pr.folder, pr.workspace.log("removal"))
	remover.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	alive, err := remover.StdinPipe()
	if err = errors.Join(err, remover.Start()); err != nil {
		return nil, "", err
	}
	pr.remove = func(context.Context) error {
		if pr.member != nil {
			defer func() { _ = pr.member.Close() }() // its container is gone by then
		}
		if err := errors.Join(standin.DropInterface(), alive.Close(), remover.Wait()); err != nil {
			return fmt.Errorf("remove the containers of %s: %w; see %s", name, err, pr.workspace.log("removal"))
		}
		return nil
	}
	env = map[string]string{"COMPOSE_PROJECT_NAME": name, "COMPOSE_FILE": filepath.Join(pr.folder, "compose.json")}
	pr.shell.env = environment(env)
	if err := pr.shareEngine(ctx); err != nil {
		return nil, "", err
	}
	address, err = pr.joinNetwork(ctx)
	return env, address, err
}

// write writes the compose file of the project.
func (pr *Project) write(ctx context.Context) error {
	read := pr.shell.ownCommand("", "docker compose config --format json")
	read.Env = environment(map[string]string{"COMPOSE_FILE": pr.file.Compose})
	config, err := pr.machine.guardian.Run(ctx, pr.workspace.dir, read)
	if err != nil {
		return err
	}
	config, err = ownProject(config, pr.folder, pr.settings, machineFiles{pr.workspace.shared, pr.workspace.changesBelow})
	if err == nil {
		config, err = trustingProject(config, pr.workspace.certificates)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", pr.file.Compose, err)
	}
	return os.WriteFile(filepath.Join(pr.folder, "compose.json"), config, 0o600)
}

// shareEngine lets the file's commands reach the socket of the container engine.
func (pr *Project) shareEngine(ctx context.Context) error {
	host, err := pr.shell.ownOutput(ctx, "docker context inspect --format '{{.Endpoints.docker.Host}}'")
	if err != nil {
		return err
	}
	path, isLocal := strings.CutPrefix(host, "unix://")
	if !isLocal {
		return fmt.Errorf("compose needs Docker on a Unix socket of this machine, but $DOCKER_HOST or its context names %s", host)
	}
	pr.workspace.engine, err = realPath(path)
	if err != nil {
		return fmt.Errorf("compose needs a running Docker: %w", err)
	}
	return nil
}

// joinNetwork makes the project's network, and returns the address that this process has in it. The machine has
// none there, so neither a container nor a command reaches the machine's ports.
func (pr *Project) joinNetwork(ctx context.Context) (string, error) {
	name := filepath.Base(pr.folder)
	if _, err := pr.shell.ownOutput(ctx, "docker network create --internal --opt com.docker.network.bridge.inhibit_ipv4=true "+name); err != nil {
		return "", err
	}
	in, address, err := pr.startStandIn(ctx, "mailproof", "--cap-add=NET_ADMIN", "--userns=host")
	if err != nil {
		return "", err
	}
	pr.member = in // while its container runs, no other gets the address
	bits, err := pr.shell.ownOutput(ctx, "docker inspect --format '{{range .NetworkSettings.Networks}}{{.IPPrefixLen}}{{end}}' "+name+".mailproof")
	if err != nil {
		return "", err
	}
	prefix, err := netip.ParsePrefix(address + "/" + bits)
	if err == nil {
		err = in.TakeInterface(prefix)
	}
	if err != nil {
		return "", fmt.Errorf("join the network of the containers: %w", err)
	}
	return address, nil
}

// describe waits until the health of the containers is known, and prints what they are.
const describe = `set -e
while [ "$(docker ps --quiet --filter health=starting --filter label=com.docker.compose.project=$COMPOSE_PROJECT_NAME)" ]; do sleep 0.2; done
all=$(docker compose ps --all --quiet)
docker inspect --format '{{.Id}} {{.Name}} {{.Config.Image}} {{index .Config.Labels "com.docker.compose.service"}} {{.HostConfig.RestartPolicy.Name}}' $all
docker update --restart no $all >&2 # from now on, mailproof does it`

// startContainers starts the services of the compose file. Those that send emails get so many copies.
func (pr *Project) startContainers(ctx context.Context, copies int) error {
	if err := pr.write(ctx); err != nil {
		return err
	}
	if pr.proxies != nil {
		if err := pr.startServers(ctx); err != nil {
			return err
		}
	}
	arguments := ""
	for service := range pr.machine.senders {
		if copies > 1 {
			arguments += fmt.Sprintf(" --scale %s=%d", service, copies)
		}
	}
	return pr.up(ctx, arguments)
}

// up runs "docker compose up", and adds a process for each new container.
func (pr *Project) up(ctx context.Context, arguments string) error {
	if _, err := pr.shell.ownOutput(ctx, "docker compose up --detach --no-recreate "+arguments); err != nil {
		return err
	}
	all, err := pr.shell.ownOutput(ctx, describe)
	for line := range strings.Lines(all) {
		var id, name, policy string
		program := Program{Again: time.Second}
		_, _ = fmt.Sscan(line, &id, &name, &program.Run, &program.service, &policy) // an old engine prints no policy
		// With order, it is known what became of each one, so the container that takes them may be killed too.
		mayTakeOrders := pr.proxies != nil && pr.file.Order != "" && !slices.Contains(pr.machine.Servers(), program.service)
		program.Kill = pr.machine.senders[program.service] || mayTakeOrders
		program.once = !slices.Contains([]string{"always", "unless-stopped"}, policy)
		name = strings.TrimPrefix(name, "/"+filepath.Base(pr.folder)+"-") // such as web-1
		if slices.ContainsFunc(pr.supervisor.Processes(), func(p *Process) bool { return p.name == name }) {
			continue
		}
		if err := pr.supervisor.add(ctx, name, program, pr.container(name, id)); err != nil {
			return err
		}
	}
	return err
}

// container returns what starts a container. The first time, it runs already.
func (pr *Project) container(name, id string) func(context.Context) (life, error) {
	start := ""
	return func(ctx context.Context) (life, error) {
		if err := await(ctx, func() bool { return !pr.proxies.keepsDown(name) }); err != nil {
			return nil, err
		}
		since := int64(0) // the log also holds the earlier lives
		if start != "" {
			since = time.Now().Unix()
		}
		c := &container{shell: pr.shell, id: id}
		out, err := pr.shell.ownOutput(ctx, start+"docker inspect --format '{{.State.Pid}} "+addressFormat+"' "+id)
		if err != nil {
			return nil, err
		}
		_, _ = fmt.Sscan(out, &c.pid, &c.address) // one that has ended has no address
		start = "docker start " + id + " >&2 && "
		follow := fmt.Sprintf("docker logs --follow --since %d %s; exit $(docker wait %s)", since, id, id)
		c.Process, err = pr.machine.guardian.Launch(ctx, pr.shell.ownCommand(name, follow))
		return c, err
	}
}

// noteSenders remembers which services have sent emails: the others are not killed at random.
// It also notes their roles.
func (pr *Project) noteSenders(attempts []ledger.Attempt) {
	for _, attempt := range attempts {
		if p, _ := pr.supervisor.Owner(net.JoinHostPort(attempt.Peer, "0")); p != nil {
			pr.machine.senders[p.service] = true
		}
	}
	pr.noteRoles()
}

// noteRoles remembers what the containers have turned out to be. One that only runs a server's
// client, such as a migration in the image of Postgres, has no port.
func (pr *Project) noteRoles() {
	for _, p := range pr.supervisor.Processes() {
		c, ok := p.current().(*container)
		if !ok || len(pr.machine.roles[p.service].ports) > 0 {
			continue
		}
		r := role{ports: fixed(c.listening(false))}
		if len(r.ports) > 0 {
			r.protocol = recognise(p.Run, c.commands())
		}
		if r.protocol == "" {
			r.ports = fixed(c.listening(true))
		}
		pr.machine.roles[p.service] = r
	}
}

// startStandIn starts a container whose ports belong to this process, and returns its address. more are options of "docker run".
func (pr *Project) startStandIn(ctx context.Context, name string, more ...string) (in *standin.StandIn, address string, err error) {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	project := filepath.Base(pr.folder)
	in, err = standin.Start(ctx, filepath.Join(pr.folder, "socket"), func(options []string, command string) (err error) {
		options = append(options, more...)
		for i, option := range options {
			options[i] = "'" + strings.ReplaceAll(option, "'", `'\''`) + "'"
		}
		address, err = pr.shell.ownOutput(ctx, fmt.Sprintf(`set -e
docker image inspect %[1]s >/dev/null 2>&1 || head -c 1024 /dev/zero | docker import - %[1]s >/dev/null
id=$(docker run --detach --name %[1]s.%[5]s --network %[1]s --label mailproof.project=%[1]s %[2]s %[1]s %[3]s)
[ "$(docker inspect --format '{{.State.Running}}' $id)" = true ] || { docker logs $id >&2; exit 1; }
docker inspect --format '%[4]s' $id`, project, strings.Join(options, " "), command, addressFormat, name))
		return err
	})
	return in, address, err
}

// KillOneOff kills the container at an address if "docker compose run" has started it. The end of
// that command would leave it running.
func (pr *Project) KillOneOff(ctx context.Context, address netip.Addr) error {
	if pr.folder == "" {
		return nil
	}
	_, err := pr.shell.ownOutput(ctx, fmt.Sprintf(`docker ps --quiet --filter label=com.docker.compose.project=$COMPOSE_PROJECT_NAME --filter label=com.docker.compose.oneoff=True |
while read -r id; do [ "$(docker inspect --format '%s' $id)" != '%s ' ] || docker kill $id; done`, addressFormat, address))
	return err
}
