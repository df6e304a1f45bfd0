package processes

import (
	"context"
	"crypto/rand"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"mailproof/harness/infra"
	"mailproof/harness/infra/guardian"
	"mailproof/harness/infra/ports"
	server "mailproof/harness/infra/postgres"
	"mailproof/harness/infra/runas"
)

func startPostgres(ctx context.Context, e *environment, choose *ports.Chooser) (*server.Server, error) {
	owner, err := runas.User("postgres") // initdb and postgres refuse root
	if err != nil {
		return nil, err
	}
	port, err := choose.Next()
	if err != nil {
		return nil, err
	}
	home, err := e.dir("pg-" + strconv.Itoa(port))
	if err != nil {
		return nil, err
	}
	pg := &server.Server{Address: infra.Loopback(port), Password: rand.Text()}
	data, err := initialise(ctx, e, home, pg.Password, port, owner)
	if err != nil {
		return nil, err
	}
	log := e.log("postgres")
	n := &node{
		name:     "postgres",
		guardian: e.guardian,
		command: guardian.Command{
			Path:       filepath.Join(e.paths.PostgresBin, "postgres"),
			Args:       []string{"-D", data, "-c", "config_file=" + filepath.Join(home, "postgresql.conf")},
			Env:        runas.Env(home, e.spec.PostgresEnv...),
			Dir:        data,
			Stdout:     log,
			Stderr:     log,
			User:       owner,
			StopSignal: syscall.SIGQUIT,
		},
		stop:  syscall.SIGINT, // fast shutdown
		probe: pg.Ask,
	}
	pg.Node = n
	return pg, n.launch(ctx)
}

// initialise makes the cluster's data directory below home, which it gives to owner.
func initialise(ctx context.Context, e *environment, home, password string, port int, owner *guardian.User) (data string, err error) {
	data = filepath.Join(home, "data")
	file := filepath.Join(home, "password")
	for path, text := range map[string]string{
		file:                                   password + "\n",
		filepath.Join(home, "postgresql.conf"): config(home, port),
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			return "", err
		}
	}
	defer os.Remove(file)
	if err := runas.Give(home, owner); err != nil {
		return "", err
	}
	_, err = e.guardian.Run(ctx, e.base, guardian.Command{
		Path: filepath.Join(e.paths.PostgresBin, "initdb"),
		Args: server.InitArgs(data, file),
		Env:  runas.Env(home),
		Dir:  home,
		User: owner,
	})
	return data, err
}

// config replaces initdb's own, so that everything that differs from Postgres'
// defaults is here.
func config(socketDir string, port int) string {
	lines := append([]string{
		"listen_addresses = '127.0.0.1'",
		"port = " + strconv.Itoa(port),
		"unix_socket_directories = '" + socketDir + "'",
	}, server.Config()...)
	return strings.Join(lines, "\n") + "\n"
}
