//go:build linux

package application

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"

	"mailproof/harness/infra"
	"mailproof/harness/infra/guardian"
)

// startMySQL starts a new MariaDB with one empty database. It lets in every user with every
// password, so that a settings file can keep its own.
func (m *Machine) startMySQL(ctx context.Context, f File, dir string, env map[string]string, w *watch) (end func(context.Context) error, err error) {
	const database, usualPort = "mailproof", 3306
	port, err := f.servicePort(usualPort)
	if err != nil {
		return nil, err
	}
	home, err := m.guardian.TempDir(ctx, "mailproof-mysql-")
	if err != nil {
		return nil, err
	}
	data, socket, log := filepath.Join(home, "data"), filepath.Join(home, "socket"), filepath.Join(dir, "mysql.log")
	// --no-defaults keeps the machine's own server and its data out.
	common := []string{"--no-defaults", "--datadir=" + data, "--tmpdir=" + home, "--innodb-log-file-size=8M", "--innodb-flush-method=nosync", "--skip-name-resolve"}
	install := guardian.Command{Path: m.mysqlInstall, Args: append(common, "--skip-test-db", "--auth-root-authentication-method=normal"), Env: []string{"PATH=" + os.Getenv("PATH") + ":/usr/sbin:/usr/bin:/bin"}}
	if _, err := m.guardian.Run(ctx, dir, install); err != nil {
		return nil, err
	}
	if err := os.Mkdir(filepath.Join(data, database), 0o700); err != nil {
		return nil, err
	}
	args := append(common, "--bind-address=127.0.0.1", "--socket="+socket, "--skip-grant-tables",
		"--secure-file-priv="+home, "--character-set-server=utf8mb4", "--innodb-flush-log-at-trx-commit=2") // a commit outlasts the process
	if os.Getuid() == 0 {
		args = append(args, "--user=root")
	}
	address := infra.Loopback(port)
	kill, err := w.serve(ctx, m, MySQL, port, func(port int) guardian.Command {
		return guardian.Command{Path: m.mysql, Args: append(args, "--port="+strconv.Itoa(port)), Env: m.Clock.list(), Dir: home, Stdout: log, Stderr: log}
	}, mysqlGreets)
	if err != nil {
		return nil, err
	}
	env["MYSQL_URL"] = fmt.Sprintf("mysql://root:%s@%s/%[1]s", database, address)
	env["MYSQL_HOST"], env["MYSQL_PORT"], env["MYSQL_DATABASE"] = "127.0.0.1", strconv.Itoa(port), database
	env["MYSQL_USER"], env["MYSQL_PASSWORD"] = "root", database
	// MariaDB's clients read these two. With "localhost" they would use the socket of the machine's server.
	env["MYSQL_TCP_PORT"], env["MYSQL_UNIX_PORT"] = strconv.Itoa(port), socket
	return func(ctx context.Context) error { return errors.Join(kill(ctx), os.RemoveAll(home)) }, nil
}

func mysqlGreets(c net.Conn) bool {
	_, err := c.Read(make([]byte, 1))
	return err == nil
}
