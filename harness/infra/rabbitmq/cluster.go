// Package rabbitmq operates a running RabbitMQ cluster: virtual hosts, queues, leaders and
// faults. It uses rabbitmqctl and needs no privileges.
//
// It does not start or kill nodes, and must import neither system/ nor harness/targets/.
package rabbitmq

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"golang.org/x/sync/errgroup"

	"mailproof/harness/infra"
)

// User of every cluster: the one in URLs.
const User = "mailproof"

// MemoryLimit of a node is absolute, because a share of the memory would differ between machines.
const MemoryLimit = "1024MB"

const (
	// ctlTimeout bounds one call of rabbitmqctl. A call costs half a second; one
	// that asks a stopped node would wait for ever.
	ctlTimeout = time.Minute
	// askTimeout bounds one question to a node's listener.
	askTimeout = 3 * time.Second
	// askEvery is the pause between two questions of a wait.
	askEvery = 100 * time.Millisecond
	// settleBound is how long a node may take to pause itself, or a leader to move.
	settleBound = 30 * time.Second
	// rejoinBound bounds a rejoin, with the recovery that it includes.
	rejoinBound = 2 * time.Minute
)

// Server is a node as its provider sees it.
type Server interface {
	infra.Node
	// Serving reports whether it runs and is not paused.
	Serving() bool
}

// Member is a node of a cluster.
type Member struct {
	Server
	// Erlang is the node's name among its peers: r1@localhost.
	Erlang string
	// Address is host:port of its listener, as clients reach it.
	Address string
}

// Cluster is a set of nodes that know each other.
type Cluster struct {
	Members []*Member
	// Password of [User].
	Password string
	// Ctl runs rabbitmqctl with args against a member and returns what it prints.
	Ctl func(ctx context.Context, m *Member, args ...string) ([]byte, error)
	// Eval is a faster "rabbitmqctl eval --formatter json". If it is nil or fails, Ctl is used.
	Eval func(ctx context.Context, m *Member, expression string) ([]byte, error)

	version string
	cut     atomic.Pointer[Member] // the node that is cut off; it has old answers
}

var _ infra.RabbitMQ = (*Cluster)(nil)

// Version is what the first node said of itself when the cluster had formed.
func (c *Cluster) Version() string { return c.version }

// Config is what every node's rabbitmq.conf holds, whatever else it needs.
func (c *Cluster) Config() []string {
	return []string{
		// Nodes in a minority stop serving, so their data cannot diverge. Khepri, the store of
		// RabbitMQ 4.2 and later, ignores this.
		"cluster_partition_handling = pause_minority",
		"default_user = " + User,
		"default_pass = " + c.Password,
		"default_user_tags.administrator = true",
		"default_permissions.configure = .*",
		"default_permissions.read = .*",
		"default_permissions.write = .*",
		"log.console = true",
		"log.console.level = info",
		"log.file = false",
		"vm_memory_high_watermark.absolute = " + MemoryLimit,
		"disk_free_limit.absolute = 50MB",
		// The default of 512 MB per node is kept in memory, too.
		"raft.wal_max_size_bytes = 64000000",
	}
}

// Advanced is every node's advanced.config. Quorum queues report their length every second
// instead of every five, because each run waits for these figures. A retry that found no route is
// routed again after 10 s instead of 3 min, because the retry delays of a run are short too.
const Advanced = "[{rabbit, [{quorum_tick_interval, 1000}, {dead_letter_worker_publisher_confirm_timeout, 10000}]}].\n"

// Formation returns the peer settings of the i-th node. The first node has no peers and forms the cluster.
//
// It must serve before the others start. A node that joins while the first one enables its
// feature flags fails with schema_integrity_check_failed. If every node lists all others, as
// the documentation suggests, each waits 5 s for another to form the cluster. On two cores this
// order costs no time.
func (c *Cluster) Formation(i int) []string {
	lines := []string{"cluster_formation.peer_discovery_backend = classic_config"}
	if i == 0 {
		return lines
	}
	for j, peer := range []*Member{c.Members[0], c.Members[i]} { // a node that is not in its own list is refused
		lines = append(lines, fmt.Sprintf("cluster_formation.classic_config.nodes.%d = %s", j+1, peer.Erlang))
	}
	return lines
}

// Ask is the probe of one node. It opens its listener as the last step of
// booting, after it has joined.
func (c *Cluster) Ask(ctx context.Context, m *Member) error {
	conn, err := dial(ctx, c.url(m, ""))
	if err != nil {
		return err
	}
	return conn.Close()
}

func dial(ctx context.Context, url string) (*amqp.Connection, error) {
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(askTimeout)
	}
	return amqp.DialConfig(url, amqp.Config{
		Dial: amqp.DefaultDial(time.Until(deadline)), // also bounds the handshake
	})
}

// AwaitFormed waits until one node sees all of them run.
func (c *Cluster) AwaitFormed(ctx context.Context) error {
	return infra.Until(ctx, askEvery, func() (bool, error) {
		running, err := c.runningNodes(ctx)
		if err != nil || len(running) != len(c.Members) {
			return false, errors.Join(fmt.Errorf("the cluster has not formed, running: %v", running), err)
		}
		return true, c.readVersion(ctx)
	})
}

func (c *Cluster) runningNodes(ctx context.Context) ([]string, error) {
	out, err := c.ctl(ctx, c.Members[0], "cluster_status", "--formatter", "json")
	if err != nil {
		return nil, err
	}
	var status struct {
		Running []string `json:"running_nodes"`
	}
	if err := json.Unmarshal(out, &status); err != nil {
		return nil, fmt.Errorf("cluster_status: %w", err)
	}
	return status.Running, nil
}

// readVersion takes the version out of the greeting.
func (c *Cluster) readVersion(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	conn, err := dial(ctx, c.url(c.Members[0], ""))
	if err != nil {
		return err
	}
	c.version, _ = conn.Properties["version"].(string)
	return conn.Close()
}

func (c *Cluster) Nodes() []infra.Node {
	nodes := make([]infra.Node, len(c.Members))
	for i, m := range c.Members {
		nodes[i] = m
	}
	return nodes
}

// URLs of a virtual host, in the order of Nodes.
func (c *Cluster) URLs(vhost string) []string {
	urls := make([]string, len(c.Members))
	for i, m := range c.Members {
		urls[i] = c.url(m, vhost)
	}
	return urls
}

func (c *Cluster) url(m *Member, vhost string) string {
	u := url.URL{Scheme: "amqp", User: url.UserPassword(User, c.Password), Host: m.Address, Path: "/"}
	if vhost != "" {
		u.Path += vhost
		u.RawPath = "/" + url.PathEscape(vhost)
	}
	return u.String()
}

// CreateVhost creates all virtual hosts with one call. It waits until every node
// serves them, because the other nodes start them a moment later.
func (c *Cluster) CreateVhost(ctx context.Context, names ...string) error {
	if _, err := c.value(ctx, addVhosts(names)); err != nil {
		return fmt.Errorf("create virtual hosts %q: %w", names, err)
	}
	for _, m := range c.serving() {
		for _, name := range names {
			if err := c.awaitVhost(ctx, m, name); err != nil {
				return fmt.Errorf("virtual host %s on %s: %w", name, m.Name(), err)
			}
		}
	}
	return nil
}

func (c *Cluster) DeleteVhost(ctx context.Context, name string) error {
	if _, err := c.value(ctx, fmt.Sprintf("ok = rabbit_vhost:delete(%s, %s)", erlangBinary(name), erlangBinary(User))); err != nil {
		return fmt.Errorf("delete virtual host %s: %w", name, err)
	}
	return nil
}

// addVhosts is Erlang that makes virtual hosts, and lets [User] do everything in them.
func addVhosts(names []string) string {
	hosts := make([]string, len(names))
	for i, name := range names {
		hosts[i] = erlangBinary(name)
	}
	return fmt.Sprintf(`lists:foreach(fun(Host) ->
			ok = rabbit_vhost:add(Host, %[2]s),
			ok = rabbit_auth_backend_internal:set_permissions(%[2]s, Host, %[3]s, %[3]s, %[3]s, %[2]s)
		end, [%[1]s])`, strings.Join(hosts, ", "), erlangBinary(User), erlangBinary(".*"))
}

func (c *Cluster) awaitVhost(ctx context.Context, m *Member, vhost string) error {
	ctx, cancel := context.WithTimeout(ctx, ctlTimeout)
	defer cancel()
	return infra.Until(ctx, askEvery, func() (bool, error) {
		conn, err := dial(ctx, c.url(m, vhost))
		if err != nil {
			return false, err
		}
		return true, conn.Close()
	})
}

var errNoneServes = errors.New("no node of the cluster is running")

func (c *Cluster) serving() []*Member {
	return slices.DeleteFunc(slices.Clone(c.Members), func(m *Member) bool { return !m.Serving() || m == c.cut.Load() })
}

// ctlAny tries the nodes until one answers. A node that has paused itself runs, but does not answer.
func (c *Cluster) ctlAny(ctx context.Context, args ...string) ([]byte, error) {
	errs := []error{errNoneServes}
	for _, m := range c.serving() {
		out, err := c.ctl(ctx, m, args...)
		if err == nil {
			return out, nil
		}
		if ctx.Err() != nil {
			return nil, err
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}

// value returns the value of an Erlang expression as JSON.
func (c *Cluster) value(ctx context.Context, expression string) ([]byte, error) {
	if members := c.serving(); c.Eval != nil && len(members) > 0 {
		ctx, cancel := context.WithTimeout(ctx, ctlTimeout)
		defer cancel()
		if out, err := valueOf(c.Eval(ctx, members[0], expression)); err == nil {
			return out, nil
		}
	}
	return valueOf(c.ctlAny(ctx, "eval", "--formatter", "json", expression+"."))
}

func valueOf(out []byte, err error) ([]byte, error) {
	var said struct {
		Value json.RawMessage `json:"value"`
	}
	if err == nil {
		err = json.Unmarshal(out, &said)
	}
	return said.Value, err
}

func (c *Cluster) ctl(ctx context.Context, m *Member, args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, ctlTimeout)
	defer cancel()
	return c.Ctl(ctx, m, args...)
}

// Queues of a virtual host. While a node is paused, only the queues are listed whose
// leader serves, and Online is empty.
func (c *Cluster) Queues(ctx context.Context, vhost string) ([]infra.Queue, error) {
	if vhost == "" {
		vhost = "/"
	}
	if c.anyPaused() {
		return c.queuesNodeByNode(ctx, vhost)
	}
	out, err := c.value(ctx, listQueues(vhost))
	if err != nil {
		return nil, fmt.Errorf("list the queues of virtual host %s: %w", vhost, err)
	}
	return parseQueues(out)
}

// listQueues is Erlang that does what list_queues does. Only its leader knows a queue's length.
func listQueues(vhost string) string {
	return fmt.Sprintf(`true = rabbit:is_running(),
		Items = [type, leader, members, messages, messages_ready, messages_unacknowledged, online],
		[maps:from_list([{name, element(4, amqqueue:get_name(Q))} |
			case rpc:call(amqqueue:qnode(Q), rabbit_amqqueue, info, [Q, Items]) of
				{badrpc, _} -> rabbit_amqqueue:info(Q, Items);
				Info -> Info
			end] ++ %s) || Q <- rabbit_amqqueue:list(%s)]`, textArguments, erlangBinary(vhost))
}

// textArguments is Erlang for those arguments of the queue Q that are strings.
const textArguments = `[{binary_to_atom(Key, utf8), Text} || {Key, longstr, Text} <- amqqueue:get_arguments(Q), Text =/= <<>>]`

func (c *Cluster) anyPaused() bool {
	return slices.ContainsFunc(c.Members, func(m *Member) bool { return m.Running() && !m.Serving() })
}

// queuesNodeByNode asks each node for the queues that it leads. list_queues asks all
// nodes, and waits for a paused one: 30 s on RabbitMQ 4.0.
func (c *Cluster) queuesNodeByNode(ctx context.Context, vhost string) ([]infra.Queue, error) {
	members := c.serving()
	if len(members) == 0 {
		return nil, errNoneServes
	}
	found := make([][]infra.Queue, len(members))
	asking, ctx := errgroup.WithContext(ctx)
	for i, m := range members {
		asking.Go(func() error {
			out, err := valueOf(c.ctl(ctx, m, "eval", "--formatter", "json", ledHere(vhost)))
			if err != nil {
				return fmt.Errorf("queues that %s leads: %w", m.Name(), err)
			}
			found[i], err = parseQueues(out)
			return err
		})
	}
	if err := asking.Wait(); err != nil {
		return nil, err
	}
	return slices.Concat(found...), nil
}

// ledHere is Erlang that evaluates to the queues that the node leads, as maps.
// rabbit_amqqueue:list asks all nodes on RabbitMQ 4; 3.10 has no rabbit_db_queue.
func ledHere(vhost string) string {
	return fmt.Sprintf(`[maps:from_list([{name, element(4, amqqueue:get_name(Q))}, {leader, node()} |
			rabbit_amqqueue:info(Q, [type, members, messages, messages_ready, messages_unacknowledged])] ++ %[3]s)
		|| Q <- try rabbit_db_queue:get_all(%[1]s) catch error:undef -> rabbit_amqqueue:list(%[1]s) end,
			(%[2]s)(Q) =:= node()].`, erlangBinary(vhost), leaderOf, textArguments)
}

// Leader asks the members of a quorum queue for its leader. For a classic queue it returns the
// queue's node. The members replace a paused leader in 10 s, but list_queues shows that only
// after the net tick time of 60 s.
func (c *Cluster) Leader(ctx context.Context, vhost, queue string) (infra.Node, error) {
	out, err := c.value(ctx, leaderExpression(vhost, queue))
	if err != nil {
		return nil, fmt.Errorf("leader of queue %s: %w", queue, err)
	}
	said := strings.Trim(string(out), `"`)
	for _, m := range c.Members {
		if m.Erlang == said {
			return m, nil
		}
	}
	return nil, fmt.Errorf("leader of queue %s in virtual host %s: the broker says %q", queue, vhost, said)
}

// leaderExpression is Erlang that evaluates to the name of a node, or to why
// there is none: not_found, unknown.
func leaderExpression(vhost, queue string) string {
	return fmt.Sprintf("case %s of {ok, Q} -> (%s)(Q); {error, Why} -> Why end", lookup(vhost, queue), leaderOf)
}

// leaderOf is an Erlang function of a queue.
const leaderOf = `fun(Queue) ->
		case amqqueue:get_pid(Queue) of
			{Name, _} -> case ra_leaderboard:lookup_leader(Name) of {_, Leader} -> Leader; _ -> unknown end;
			Classic -> node(Classic)
		end
	end`

// lookup is Erlang that evaluates to {ok, Queue} or {error, not_found}.
func lookup(vhost, queue string) string {
	if vhost == "" {
		vhost = "/"
	}
	return fmt.Sprintf("rabbit_amqqueue:lookup(rabbit_misc:r(%s, queue, %s))", erlangBinary(vhost), erlangBinary(queue))
}

// erlangBinary writes a binary as its bytes, in which nothing can be quoted
// wrongly: <<97,98>>.
func erlangBinary(s string) string {
	bytes := make([]string, len(s))
	for i := range len(s) {
		bytes[i] = strconv.Itoa(int(s[i]))
	}
	return "<<" + strings.Join(bytes, ",") + ">>"
}

// parseQueues reads the JSON of list_queues, in which a value that a queue does
// not have is an empty string, whatever its type.
func parseQueues(out []byte) ([]infra.Queue, error) {
	var rows []map[string]json.RawMessage
	if err := json.Unmarshal(out, &rows); err != nil {
		return nil, fmt.Errorf("list_queues: %w", err)
	}
	queues := make([]infra.Queue, 0, len(rows))
	for _, row := range rows {
		for field, value := range row {
			if string(value) == `""` {
				delete(row, field)
			}
		}
		whole, err := json.Marshal(row)
		if err != nil {
			return nil, fmt.Errorf("list_queues: %w", err)
		}
		var q infra.Queue
		if err := json.Unmarshal(whole, &q); err != nil {
			return nil, fmt.Errorf("list_queues: %s: %w", whole, err)
		}
		queues = append(queues, q)
	}
	return queues, nil
}
