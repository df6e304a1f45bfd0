package rabbitmq

import (
	"context"
	"fmt"
	"strconv"
	"strings"
)

// StopQueue stops every member of a quorum queue, or starts them again, and returns how many it has changed. A
// stopped queue keeps its messages, and neither confirms nor delivers any. The nodes and all other queues go on working.
func (c *Cluster) StopQueue(ctx context.Context, vhost, queue string, stop bool) (int, error) {
	change := "restart_server"
	if stop {
		change = "stop_server"
	}
	said, err := c.ctlAny(ctx, "eval", fmt.Sprintf(`{ok, Q} = %s,
		{Name, _} = amqqueue:get_pid(Q),
		IsStopped = fun(Node) -> rpc:call(Node, erlang, whereis, [Name]) =:= undefined end,
		Nodes = [Node || Node <- maps:get(nodes, amqqueue:get_type_state(Q)), IsStopped(Node) =/= %t],
		lists:foreach(fun(Node) -> ok = ra:%s(quorum_queues, {Name, Node}) end, Nodes),
		length([Node || Node <- Nodes, IsStopped(Node) =:= %[2]t]).`, lookup(vhost, queue), stop, change))
	if err != nil {
		return 0, fmt.Errorf("%s of queue %s: %w", change, queue, err)
	}
	members, err := strconv.Atoi(strings.TrimSpace(string(said)))
	if err != nil {
		return 0, fmt.Errorf("%s of queue %s: the broker says %q", change, queue, said)
	}
	return members, nil
}
