//go:build linux

package application

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"syscall"

	"mailproof/harness/infra"
	"mailproof/harness/infra/guardian"
)

// startMySQL starts a new MariaDB with one empty database. It lets in every user with every
// password, so that a settings file can keep its own.
func (s *serviceSet) startMySQL(ctx context.Context, env map[string]string) error {
	const database = "mailproof"
	port, err := s.origin.servicePort(MySQL)
	if err != nil {
		return err
	}
	server, err := s.newServer(ctx, MySQL)
	if err != nil {
		return err
	}
	m, home, data, socket := s.machine, server.home, server.data(), filepath.Join(server.home, "socket")
	// --no-defaults keeps the machine's own server and its data out.
	common := []string{"--no-defaults", "--datadir=" + data, "--tmpdir=" + home, "--innodb-log-file-size=8M", "--innodb-flush-method=nosync", "--skip-name-resolve"}
	install := guardian.Command{Path: m.mysqlInstall, Args: append(common, "--skip-test-db", "--auth-root-authentication-method=normal"), Env: []string{"PATH=" + os.Getenv("PATH") + ":/usr/sbin:/usr/bin:/bin"}}
	if err := s.fill(ctx, server, install); err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Join(data, database), 0o700); err != nil {
		return err
	}
	args := append(common, "--bind-address=127.0.0.1", "--socket="+socket, "--skip-grant-tables",
		"--secure-file-priv="+home, "--character-set-server=utf8mb4", "--innodb-flush-log-at-trx-commit=2") // a commit outlasts the process
	args = append(args, "--skip-ssl") // from 11.4 on it offers TLS by itself, which would hide the steps
	if os.Getuid() == 0 {
		args = append(args, "--user=root")
	}
	address := infra.Loopback(port)
	server.answers, server.stop = mysqlGreets, syscall.SIGTERM
	err = s.serve(ctx, server, port, func(port int) guardian.Command {
		return guardian.Command{Path: m.mysql, Args: append(args, "--port="+strconv.Itoa(port)), Env: m.Clock.list(), Dir: home}
	})
	if err != nil {
		return err
	}
	env["MYSQL_URL"] = fmt.Sprintf("mysql://root:%s@%s/%[1]s", database, address)
	env["MYSQL_HOST"], env["MYSQL_PORT"], env["MYSQL_DATABASE"] = "127.0.0.1", strconv.Itoa(port), database
	env["MYSQL_USER"], env["MYSQL_PASSWORD"] = "root", database
	// MariaDB's clients read these two. With "localhost" they would use the socket of the machine's server.
	env["MYSQL_TCP_PORT"], env["MYSQL_UNIX_PORT"] = strconv.Itoa(port), socket
	return configureMariaDBClients(home, socket, env)
}

// configureMariaDBClients lets them connect without TLS. From 11.4 on they verify the server's certificate by default,
// and so refuse a server that has none. The library reads a variable for that, and the programs read only files.
func configureMariaDBClients(home, socket string, env map[string]string) error {
	env["MARIADB_TLS_DISABLE_PEER_VERIFICATION"] = "1"
	env["MARIADB_HOME"] = home
	// The socket in Debian's own file would win over MYSQL_UNIX_PORT.
	options := fmt.Sprintf("[client-mariadb]\nloose-ssl-verify-server-cert=0\nloose-socket=%q\n", socket)
	return os.WriteFile(filepath.Join(home, "my.cnf"), []byte(options), 0o644)
}

func mysqlGreets(_ context.Context, c net.Conn) bool {
	_, err := c.Read(make([]byte, 1))
	return err == nil
}

// onlyMySQL matches MariaDB's errors for what only MySQL may know.
var onlyMySQL = regexp.MustCompile(`Unknown (collation|system variable)|your MariaDB server version|FUNCTION \S+ does not exist`)

// explainMariaDB adds the remedy to the error of an application that needs MySQL itself.
func (f File) explainMariaDB(err error) error {
	if !slices.Contains(f.Services, MySQL) || !onlyMySQL.MatchString(err.Error()) {
		return err
	}
	return fmt.Errorf("%w\nThe service mysql is MariaDB, which lacks some of MySQL 8. Replace what it refuses (utf8mb4_0900_ai_ci with utf8mb4_unicode_ci), or run MySQL itself with compose", err)
}
