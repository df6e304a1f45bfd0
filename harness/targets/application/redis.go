//go:build linux

package application

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"mailproof/harness/infra"
	"mailproof/harness/infra/guardian"
)

func (s *System) startRedis(ctx context.Context, env map[string]string) error {
	const usualPort = 6379
	port, err := s.servicePort(Redis, usualPort)
	if err != nil {
		return err
	}
	server, err := s.newServer(ctx, Redis)
	if err != nil {
		return err
	}
	persists := "no"
	if s.watch != nil {
		persists = "yes"
	}
	env["REDIS_URL"], env["REDIS_HOST"], env["REDIS_PORT"] = "redis://"+infra.Loopback(port)+"/0", "127.0.0.1", strconv.Itoa(port)
	server.answers = redisAnswers
	server.flush = func(ctx context.Context) error { return dumpRedis(ctx, server) }
	return s.serve(ctx, server, port, func(port int) guardian.Command {
		return guardian.Command{
			Path: s.machine.redis, Dir: server.data(),
			// A write that the kernel has outlasts the process, so no fsync is needed.
			Args: []string{"--port", strconv.Itoa(port), "--bind", "127.0.0.1", "--save", "", "--appendonly", persists, "--appendfsync", "no", "--protected-mode", "no", "--rdbcompression", "no"},
		}
	})
}

func redisAnswers(_ context.Context, c net.Conn) bool {
	if _, err := c.Write([]byte("PING\r\n")); err != nil {
		return false
	}
	reply, err := bufio.NewReader(c).ReadString('\n')
	return err == nil && strings.HasPrefix(reply, "+PONG")
}

// What INFO says about keys that expire, and about what no dump holds.
var (
	redisExpires    = regexp.MustCompile(`,expires=[1-9]`)
	redisConfigured = regexp.MustCompile(`NOAUTH|cmdstat_(config(\|set)?:|acl|script|module)`)
)

func dumpRedis(ctx context.Context, s *database) error {
	c, err := new(net.Dialer).DialContext(ctx, "tcp", infra.Loopback(s.port))
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	if _, err := io.WriteString(c, "INFO all\r\nSAVE\r\nQUIT\r\n"); err != nil {
		return err
	}
	switch said, err := io.ReadAll(c); {
	case err != nil:
		return err
	case redisExpires.Match(said):
		return errDeadline
	case redisConfigured.Match(said):
		return errors.New("it configures Redis")
	}
	// With appendonly, Redis reads only this file, which may begin with a dump.
	return os.Link(filepath.Join(s.data(), "dump.rdb"), filepath.Join(s.data(), "appendonly.aof"))
}
