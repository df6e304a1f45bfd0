//go:build linux

package application

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"mailproof/harness/infra"
	"mailproof/harness/infra/guardian"
)

func (s *serviceSet) startRedis(ctx context.Context, env map[string]string) error {
	port, err := s.origin.servicePort(Redis)
	if err != nil {
		return err
	}
	server, err := s.newServer(ctx, Redis)
	if err != nil {
		return err
	}
	persists := "no"
	if s.proxies != nil {
		persists = "yes"
	}
	env["REDIS_URL"], env["REDIS_HOST"], env["REDIS_PORT"] = "redis://"+infra.Loopback(port)+"/0", "127.0.0.1", strconv.Itoa(port)
	server.answers = redisAnswers
	err = s.serve(ctx, server, port, func(port int) guardian.Command {
		return guardian.Command{
			Path: s.machine.redis, Dir: server.data(),
			// A write that the kernel has outlasts the process, so no fsync is needed.
			Args: []string{"--port", strconv.Itoa(port), "--bind", "127.0.0.1", "--save", "", "--appendonly", persists, "--appendfsync", "no", "--protected-mode", "no", "--rdbcompression", "no"},
		}
	})
	if err == nil && s.origin.saves {
		before, err := redisSettings(ctx, server)
		server.flush = func(ctx context.Context, v *saving) error { return dumpRedis(ctx, server, before, v) }
		return err
	}
	if err != nil || !s.origin.restored {
		return err
	}
	commands, err := os.ReadFile(filepath.Join(server.data(), expiringKeys))
	if err == nil {
		_, err = askRedis(ctx, server, string(commands))
	}
	return err
}

func redisAnswers(_ context.Context, c net.Conn) bool {
	if _, err := c.Write([]byte("PING\r\n")); err != nil {
		return false
	}
	reply, err := bufio.NewReader(c).ReadString('\n')
	return err == nil && strings.HasPrefix(reply, "+PONG")
}

// redisSettings returns the state that no dump holds, by the command that changes it. Cached scripts do not count:
// any restart loses them, so clients load them again.
func redisSettings(ctx context.Context, s *database) (settings map[string]string, err error) {
	settings = map[string]string{}
	for command, query := range map[string]string{"CONFIG SET": "CONFIG GET *", "ACL SETUSER": "ACL LIST", "MODULE LOAD": "MODULE LIST"} {
		if settings[command], err = askRedis(ctx, s, query+"\r\n"); err != nil {
			return nil, err
		}
	}
	return settings, nil
}

// expiringKeys is a file of commands that give each key the time to live that it had after prepare. A dump has
// only the moment at which it expires.
const expiringKeys = "expiring.resp"

// listExpiring is a script that returns these commands.
const listExpiring = `
	local out = {}
	local function add(...)
		out[#out + 1] = '*' .. select('#', ...) .. '\r\n'
		for _, word in ipairs({...}) do out[#out + 1] = '$' .. #word .. '\r\n' .. word .. '\r\n' end
	end
	for db = 0, 15 do
		redis.call('select', db)
		add('select', tostring(db))
		for _, key in ipairs(redis.call('keys', '*')) do
			local ttl = redis.call('pttl', key)
			if ttl > 0 then add('restore', key, string.format('%.0f', ttl), redis.call('dump', key), 'replace') end
		end
	end
	return table.concat(out)`

func dumpRedis(ctx context.Context, s *database, before map[string]string, v *saving) error {
	after, err := redisSettings(ctx, s)
	if err != nil {
		return err
	}
	for _, command := range slices.Sorted(maps.Keys(before)) {
		v.doubtIf(after[command] != before[command], "it configures Redis with "+command)
	}
	if _, err := askRedis(ctx, s, "SAVE\r\n"); err != nil {
		return err
	}
	response, err := askRedis(ctx, s, fmt.Sprintf("*3\r\n$4\r\nEVAL\r\n$%d\r\n%s\r\n$1\r\n0\r\n", len(listExpiring), listExpiring))
	if err != nil {
		return err
	}
	head, commands, _ := strings.Cut(response, "\r\n")
	if !strings.HasPrefix(head, "$") {
		return fmt.Errorf("it configures Redis, which responds %s", head)
	}
	dump, log := filepath.Join(s.data(), "dump.rdb"), filepath.Join(s.data(), "appendonly.aof")
	// With appendonly, Redis reads only the log, which may begin with a dump.
	return errors.Join(os.WriteFile(filepath.Join(s.data(), expiringKeys), []byte(strings.TrimSuffix(commands, "\r\n")), 0o600), os.Link(dump, log))
}

// askRedis sends commands, and returns the responses as they are on the wire.
func askRedis(ctx context.Context, s *database, commands string) (string, error) {
	c, err := new(net.Dialer).DialContext(ctx, "tcp", infra.Loopback(s.port))
	if err != nil {
		return "", err
	}
	defer func() { _ = c.Close() }()
	if _, err := io.WriteString(c, commands+"QUIT\r\n"); err != nil {
		return "", err
	}
	responses, err := io.ReadAll(c)
	return strings.TrimSuffix(string(responses), "+OK\r\n"), err
}
