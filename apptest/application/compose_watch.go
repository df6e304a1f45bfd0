//go:build linux

package application

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"mailproof/apptest/application/internal/standin"
	"mailproof/apptest/wire"
	"mailproof/harness/proxybase"
	"mailproof/internal/sleep"
)

// server is the container of a database or a queue in a watched system.
type server struct {
	*Process
	role
	project *Project
	front   *front
}

func (v server) container() *container { return v.current().(*container) }

// startServers starts the databases and queues before the other containers, and writes a project in
// which the others find a proxy under each of their names. One that cannot have a proxy is still
// restarted and paused.
func (pr *Project) startServers(ctx context.Context) error {
	names := pr.machine.Servers()
	if len(names) == 0 {
		return nil
	}
	if err := pr.up(ctx, strings.Join(names, " ")); err != nil {
		return err
	}
	proxies := map[string]string{}
	for _, name := range names {
		copies := slices.DeleteFunc(pr.supervisor.Processes(), func(p *Process) bool { return p.service != name })
		for _, p := range copies {
			v := server{Process: p, role: pr.machine.roles[name], project: pr, front: new(front)}
			service := Service{Name: name, Kill: v.kill, Restart: v.restart, Pause: v.pause, Resume: v.resume, front: v.front}
			if len(copies) > 1 {
				service.Name, v.front.around = p.name, func() string { return "a service with several containers gets no proxy" }
			} else if address, err := v.startProxies(ctx); err != nil {
				v.front.around = func() string { return "the proxy did not start: " + strings.Join(strings.Fields(err.Error()), " ") }
			} else {
				proxies[name], v.front.around = address, v.around
			}
			pr.proxies.services = append(pr.proxies.services, service)
		}
	}
	file := filepath.Join(pr.folder, "compose.json")
	config, err := os.ReadFile(file)
	if err == nil {
		config, err = throughProxies(config, names, proxies)
	}
	if err != nil {
		return err
	}
	return os.WriteFile(file, config, 0o600)
}

// throughProxies puts the address of each service's proxy into /etc/hosts of all containers that
// are no servers. These keep reaching each other directly.
func throughProxies(config []byte, servers []string, proxies map[string]string) ([]byte, error) {
	var project object
	if err := json.Unmarshal(config, &project); err != nil {
		return nil, err
	}
	services := as[object](project["services"])
	for name, s := range services {
		client := as[object](s)
		if slices.Contains(servers, name) || client["network_mode"] != nil { // it has the file of the other container
			continue
		}
		hosts := as[[]any](client["extra_hosts"])
		for host, address := range as[object](client["extra_hosts"]) { // as older versions print them
			hosts = append(hosts, fmt.Sprintf("%s:%v", host, address))
		}
		for _, server := range slices.Sorted(maps.Keys(proxies)) {
			for _, host := range namesOf(server, as[object](services[server]), client) {
				hosts = append(hosts, host+":"+proxies[server])
			}
		}
		if len(hosts) > 0 {
			client["extra_hosts"] = hosts
		}
	}
	return json.Marshal(project)
}

// namesOf returns those by which a client can find a service.
func namesOf(name string, service, client object) []string {
	names := []string{name, as[string](service["hostname"])}
	for _, alias := range as[[]any](as[object](as[object](service["networks"])["default"])["aliases"]) {
		names = append(names, as[string](alias))
	}
	for _, link := range as[[]any](client["links"]) {
		if to, alias, _ := strings.Cut(as[string](link), ":"); to == name {
			names = append(names, alias)
		}
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == "" })
}

// startProxies returns their address. Each port opens when the server's own does, so that a
// container which waits for the port waits as long as without a proxy.
func (v server) startProxies(ctx context.Context) (string, error) {
	in, address, err := v.project.startStandIn(ctx, "proxy."+v.service)
	if err != nil {
		return "", err
	}
	opened := map[uint16]bool{}
	open := func() {
		for _, port := range v.container().listening(false) {
			opened[port] = opened[port] || v.startProxy(in, port) == nil
		}
	}
	open()
	ctx, stop := context.WithCancel(context.WithoutCancel(ctx))
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = await(ctx, func() bool {
			open()
			return !slices.ContainsFunc(v.ports, func(port uint16) bool { return !opened[port] })
		})
		for ctx.Err() == nil { // a port that opens later than in the first run
			if sleep.For(ctx, time.Second) {
				open()
			}
		}
	}()
	v.front.end = func() error { stop(); <-done; return in.Close() }
	return address, nil
}

func (v server) startProxy(in *standin.StandIn, port uint16) error {
	listener, err := in.Listen(port)
	if err != nil {
		return err
	}
	m := v.project.machine
	c := wire.Config{
		Protocol: v.protocol, Listener: listener, Server: net.JoinHostPort(v.service, strconv.Itoa(int(port))),
		Dial: func(ctx context.Context) (net.Conn, error) { return v.dial(ctx, port) },
		// Each broker of a cluster has a proxy under its name.
		KeepBrokers: slices.ContainsFunc(m.Servers(), func(other string) bool { return other != v.service && m.roles[other].protocol == wire.Kafka }),
	}
	if port == mysqlXPort {
		c.Protocol = wire.Other
	}
	if _, err = v.project.proxies.startProxy(v.front, c); err != nil {
		_ = listener.Close() // the first error says more
	}
	return err
}

// dial follows the container, which may have another address after each start.
func (v server) dial(ctx context.Context, port uint16) (net.Conn, error) {
	c := v.container()
	if c.Killed() || !c.Running() || c.address == "" {
		return nil, os.ErrProcessDone
	}
	return proxybase.Dial(ctx, net.JoinHostPort(c.address, strconv.Itoa(int(port))))
}

// around says which container reaches the server without its proxy, "" if none is seen to.
func (v server) around() string {
	own := v.container()
	for _, p := range v.project.supervisor.Processes() {
		c, ok := p.current().(*container)
		sameKind := v.project.machine.roles[p.service].protocol == v.protocol && slices.Contains(v.project.machine.Servers(), p.service)
		if !ok || sameKind {
			continue // itself, a replica, or a pooler with a proxy of its own
		}
		if c.talksTo(own.address) || own.talksTo(c.address) {
			return p.name + " connects to it without the proxy"
		}
	}
	return ""
}

func (v server) pause(ctx context.Context) error  { return v.container().Pause(ctx) }
func (v server) resume(ctx context.Context) error { return v.container().Resume(ctx) }

func (v server) kill(ctx context.Context) error {
	v.project.proxies.keptDown.Store(v.name, true)
	return v.container().Kill(ctx)
}

// restart lets [Process.supervise] start the container.
func (v server) restart(ctx context.Context) error {
	v.project.proxies.keptDown.Delete(v.name)
	ctx, cancel := context.WithTimeout(ctx, max(2*readyTimeout, v.project.file.StartTimeout))
	defer cancel()
	if err := await(ctx, func() bool { return v.container().isBack(v.ports) && !v.recovering(ctx) }); err != nil {
		return fmt.Errorf("%s does not respond after it was killed and started again: %w. If it needs longer, raise start-timeout in mailproof.yaml\n%s", v.name, err, v.container().LogTail())
	}
	return nil
}

// recovering reports whether the server has opened its port, but still reads its data. It needs no password.
func (v server) recovering(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	switch v.protocol {
	case wire.Postgres:
		const cannotConnectNow = "57P03"
		conn, err := pgconn.Connect(ctx, fmt.Sprintf("host=%s port=%d user=mailproof password=none sslmode=disable", v.container().address, v.ports[0]))
		if err == nil {
			_ = conn.Close(ctx) // it has answered
		}
		refusal := new(pgconn.PgError)
		return errors.As(err, &refusal) && refusal.Code == cannotConnectNow
	case wire.Redis:
		conn, err := v.dial(ctx, v.ports[0])
		if err != nil {
			return true
		}
		defer func() { _ = conn.Close() }()
		reply := make([]byte, 64)
		_ = conn.SetDeadline(time.Now().Add(5 * time.Second)) // an error leaves the reply empty
		_, _ = conn.Write([]byte("PING\r\n"))
		_, _ = conn.Read(reply)
		return strings.HasPrefix(string(reply), "-LOADING")
	}
	return false
}
