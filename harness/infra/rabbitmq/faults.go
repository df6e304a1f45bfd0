package rabbitmq

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sync/errgroup"

	"mailproof/harness/infra"
)

var errNoSuchNode = errors.New("it is no node of this cluster")

func (c *Cluster) own(n infra.Node) (*Member, error) {
	i := slices.IndexFunc(c.Members, func(m *Member) bool { return infra.Node(m) == n })
	if i < 0 {
		return nil, fmt.Errorf("%s: %w", n.Name(), errNoSuchNode)
	}
	return c.Members[i], nil
}

func (c *Cluster) peers(n *Member) []*Member {
	return slices.DeleteFunc(slices.Clone(c.Members), func(other *Member) bool { return other == n })
}

// eval runs Erlang on a node and returns what it evaluates to, as text.
func (c *Cluster) eval(ctx context.Context, n *Member, expression string) (string, error) {
	out, err := c.ctl(ctx, n, "eval", expression)
	return strings.TrimSpace(string(out)), err
}

// CutOff gives each side a wrong cookie for the other, so it needs no privilege and no proxy.
// The two cookies differ, or the sides would reconnect. The node then drops all connections in
// one step. In two steps, pause_minority would see a partial partition and pause a node of the
// majority too.
func (c *Cluster) CutOff(ctx context.Context, n infra.Node) error {
	cut, err := c.own(n)
	if err != nil {
		return fmt.Errorf("cut off: %w", err)
	}
	if err := c.cutOff(ctx, cut); err != nil {
		return errors.Join(fmt.Errorf("cut off %s: %w", cut.Name(), err), c.Rejoin(context.WithoutCancel(ctx)))
	}
	return nil
}

func (c *Cluster) cutOff(ctx context.Context, cut *Member) error {
	if err := c.setCookies(ctx, cut); err != nil {
		return err
	}
	c.cut.Store(cut)
	said, err := c.eval(ctx, cut, fmt.Sprintf(`Khepri = (catch rabbit_khepri:is_enabled()) =:= true,
		Peers = %s,
		lists:foreach(fun(P) -> erlang:disconnect_node(P) end, Peers),
		{Khepri, [P || P <- nodes(), lists:member(P, Peers)]}.`, erlangNodes(c.peers(cut))))
	switch {
	case err != nil:
		return err
	case said == "{true,[]}": // with Khepri it keeps its clients
		return nil
	case strings.HasPrefix(said, "{false,"):
		return c.awaitNotServing(ctx, cut)
	}
	return fmt.Errorf("it still has peers: %s", said)
}

// setCookies tells the node which cookie to use for each peer, and each peer which to use
// for the node.
func (c *Cluster) setCookies(ctx context.Context, cut *Member) error {
	setting, ctx := errgroup.WithContext(ctx)
	setting.Go(func() error {
		_, err := c.eval(ctx, cut, setCookie(c.peers(cut), "cut_off_here"))
		return err
	})
	for _, peer := range c.peers(cut) {
		if !peer.Running() { // a start reads the cluster's cookie
			continue
		}
		setting.Go(func() error {
			_, err := c.eval(ctx, peer, setCookie([]*Member{cut}, "cut_off_there"))
			return err
		})
	}
	return setting.Wait()
}

func setCookie(nodes []*Member, cookie string) string {
	return "C = " + cookie + ", lists:foreach(fun(P) -> erlang:set_cookie(P, C) end, " + erlangNodes(nodes) + ")."
}

func erlangNodes(nodes []*Member) string {
	names := make([]string, len(nodes))
	for i, n := range nodes {
		names[i] = "'" + n.Erlang + "'"
	}
	return "[" + strings.Join(names, ",") + "]"
}

// awaitNotServing waits until a node has stopped serving by itself.
func (c *Cluster) awaitNotServing(ctx context.Context, n *Member) error {
	ctx, cancel := context.WithTimeout(ctx, settleBound)
	defer cancel()
	return infra.Until(ctx, askEvery, func() (bool, error) {
		if c.Ask(ctx, n) != nil && ctx.Err() == nil {
			return true, nil
		}
		return false, errors.New("it still serves")
	})
}

// Rejoin restores all cookies, and the nodes reconnect by themselves. It retries, because a
// node that is pausing itself may reject the command.
func (c *Cluster) Rejoin(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, rejoinBound)
	defer cancel()
	err := c.each(ctx, func(ctx context.Context, m *Member) error {
		return infra.Until(ctx, askEvery, func() (bool, error) {
			_, err := c.eval(ctx, m, setCookie(c.peers(m), "erlang:get_cookie()"))
			return err == nil, err
		})
	})
	if err == nil {
		err = c.awaitWhole(ctx)
	}
	if err != nil {
		return fmt.Errorf("rejoin: %w", err)
	}
	c.cut.Store(nil)
	return nil
}

// Restore rejoins the cluster and then ends alarms, because a node in a minority rejects that
// command. Every node must run.
func (c *Cluster) Restore(ctx context.Context) error {
	if err := c.Rejoin(ctx); err != nil {
		return err
	}
	return c.each(ctx, func(ctx context.Context, m *Member) error { return c.Alarm(ctx, m, false) })
}

func (c *Cluster) each(ctx context.Context, act func(context.Context, *Member) error) error {
	acting, ctx := errgroup.WithContext(ctx)
	for _, m := range c.Members {
		acting.Go(func() error {
			if err := act(ctx, m); err != nil {
				return fmt.Errorf("%s: %w", m.Name(), err)
			}
			return nil
		})
	}
	return acting.Wait()
}

// awaitWhole waits until each node serves and sees every other.
func (c *Cluster) awaitWhole(ctx context.Context) error {
	return infra.Until(ctx, askEvery, func() (bool, error) {
		err := c.whole(ctx)
		return err == nil, err
	})
}

func (c *Cluster) ask(ctx context.Context, m *Member) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	return c.Ask(ctx, m)
}

func (c *Cluster) whole(ctx context.Context) error {
	for _, n := range c.Members {
		if err := c.ask(ctx, n); err != nil {
			return fmt.Errorf("%s does not serve: %w", n.Name(), err)
		}
	}
	running, err := c.runningNodes(ctx)
	if err == nil && len(running) != len(c.Members) {
		err = fmt.Errorf("running: %v", running)
	}
	return err
}

// Alarm sets the watermark of a node's memory to nothing, and back.
func (c *Cluster) Alarm(ctx context.Context, n infra.Node, on bool) error {
	own, err := c.own(n)
	if err != nil {
		return fmt.Errorf("memory alarm: %w", err)
	}
	limit := []string{"absolute", MemoryLimit}
	if on {
		limit = []string{"0"}
	}
	if _, err := c.ctl(ctx, own, append([]string{"set_vm_memory_high_watermark"}, limit...)...); err != nil {
		return fmt.Errorf("memory alarm of %s: %w", own.Name(), err)
	}
	return nil
}

// MoveLeader asks the leader to hand over. It may refuse while the next one is
// behind, and is asked again.
func (c *Cluster) MoveLeader(ctx context.Context, vhost, queue string, to infra.Node) error {
	next, err := c.own(to)
	if err != nil {
		return fmt.Errorf("leader of queue %s: %w", queue, err)
	}
	expression := fmt.Sprintf(`{ok, Q} = %s,
		{Name, _} = amqqueue:get_pid(Q),
		ra:transfer_leadership(ra_leaderboard:lookup_leader(Name), {Name, '%s'}).`, lookup(vhost, queue), next.Erlang)
	ctx, cancel := context.WithTimeout(ctx, settleBound)
	defer cancel()
	err = infra.Until(ctx, askEvery, func() (bool, error) {
		said, err := c.ctlAny(ctx, "eval", expression)
		if err != nil {
			return true, err
		}
		leader, err := c.Leader(ctx, vhost, queue)
		if err == nil && leader == to {
			return true, nil
		}
		return false, errors.Join(fmt.Errorf("the broker says %s", strings.TrimSpace(string(said))), err)
	})
	if err != nil {
		return fmt.Errorf("leader of queue %s to %s: %w", queue, next.Name(), err)
	}
	return nil
}

// CancelConsumers sends each consuming channel the message that a quorum queue's leader sends
// when the queue ends. First it sets x-cancel-on-ha-failover in the channel's state, or the
// channel would subscribe again by itself.
//
// There is no simpler way. Consumers survive a change of leader, and a consumer timeout closes
// the whole channel on RabbitMQ 3.10 to 4.2.
func (c *Cluster) CancelConsumers(ctx context.Context, vhost, queue string) (int, error) {
	n, err := c.editChannels(ctx, vhost, queue, `fun(F) when is_map(F) ->
			maps:map(fun(_, {In, {NoAck, Prefetch, Exclusive, Args}}) when is_list(Args) ->
					{In, {NoAck, Prefetch, Exclusive, [{<<"x-cancel-on-ha-failover">>, bool, true} | Args]}};
				(_, Other) -> Other end, F);
			(F) -> F end`,
		`fun(C) -> gen_server:cast(C, {queue_event, amqqueue:get_name(Q), {ra_leaderboard:lookup_leader(element(1, amqqueue:get_pid(Q))), {machine, eol}}}) end`,
		`length(Channels)`)
	if err != nil {
		return 0, fmt.Errorf("cancel the consumers of queue %s: %w", queue, err)
	}
	return n, nil
}

// TimeOutConsumers sets each channel's ack timeout to zero and triggers its check, which
// otherwise runs once a minute. From RabbitMQ 4.3 on the queue checks the timeout, and
// the error is [errors.ErrUnsupported].
func (c *Cluster) TimeOutConsumers(ctx context.Context, vhost, queue string) (int, error) {
	if !channelsTimeOut(c.version) {
		return 0, fmt.Errorf("time out a channel of RabbitMQ %s: %w", c.version, errors.ErrUnsupported)
	}
	n, err := c.editChannels(ctx, vhost, queue, `fun(F) when element(1, F) =:= conf ->
			{ok, Limit} = application:get_env(rabbit, consumer_timeout),
			list_to_tuple([case V of Limit -> 0; _ -> V end || V <- tuple_to_list(F)]);
			(F) -> F end`,
		`fun(C) -> C ! tick end`,
		// Only a channel that holds a message ends, so the wait is for the first.
		`begin
			lists:foreach(fun(C) -> erlang:monitor(process, C) end, Channels),
			receive {'DOWN', _, process, _, _} -> ok after 10000 -> ok end,
			length([C || C <- Channels, not rpc:call(node(C), erlang, is_process_alive, [C])])
		end`)
	if err != nil {
		return 0, fmt.Errorf("time out the consumers of queue %s: %w", queue, err)
	}
	return n, nil
}

func channelsTimeOut(version string) bool {
	var major, minor int
	_, _ = fmt.Sscanf(version, "%d.%d", &major, &minor) // an unknown version is tried
	return slices.Compare([]int{major, minor}, []int{4, 3}) < 0
}

// editChannels applies field to the state of each channel that consumes from the queue, then
// calls notify with the channel. field, notify and result are Erlang. result evaluates to a
// number.
func (c *Cluster) editChannels(ctx context.Context, vhost, queue, field, notify, result string) (int, error) {
	said, err := c.ctlAny(ctx, "eval", fmt.Sprintf(`{ok, Q} = %s,
		Field = %s,
		Channel = fun(S) when is_tuple(S), element(1, S) =:= ch -> list_to_tuple(lists:map(Field, tuple_to_list(S))); (S) -> S end,
		Server = fun(S) -> list_to_tuple(lists:map(Channel, tuple_to_list(S))) end,
		Channels = lists:usort([element(1, C) || C <- rabbit_amqqueue:consumers(Q)]),
		lists:foreach(fun(C) -> sys:replace_state(C, Server) end, Channels),
		lists:foreach(%s, Channels),
		%s.`, lookup(vhost, queue), field, notify, result))
	if err != nil {
		return 0, err
	}
	n, err := strconv.Atoi(strings.TrimSpace(string(said)))
	if err != nil {
		return 0, fmt.Errorf("the broker says %q", said)
	}
	return n, nil
}
