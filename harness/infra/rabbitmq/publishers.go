package rabbitmq

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"mailproof/harness/infra"
)

// publishersOf is an Erlang function of a quorum queue, and returns the names of nodes. The queue's leader monitors
// each channel that publishes or consumes. rabbitmqctl lists only the consumers.
const publishersOf = `fun(Queue) ->
		{ok, Members, {Name, Leader}} = ra:members(amqqueue:get_pid(Queue)),
		{monitors, Monitors} = rpc:call(Leader, erlang, process_info, [rpc:call(Leader, erlang, whereis, [Name]), monitors]),
		Consumers = [element(1, C) || C <- rabbit_amqqueue:consumers(Queue)],
		[node(C) || C <- rabbit_channel:list() -- Consumers, lists:member({process, C}, Monitors), lists:member({Name, node(C)}, Members)]
	end`

// Publishers leaves out a channel that also consumes from the queue. A queue of another type has no members.
func (c *Cluster) Publishers(ctx context.Context, vhost, queue string) ([]infra.Node, error) {
	out, err := c.value(ctx, fmt.Sprintf(`begin
		{ok, Q} = %s,
		case amqqueue:get_type(Q) of rabbit_quorum_queue -> (%s)(Q); _ -> [] end
	end`, lookup(vhost, queue), publishersOf))
	if err != nil {
		return nil, fmt.Errorf("publishers of queue %s: %w", queue, err)
	}
	var names []string
	if err := json.Unmarshal(out, &names); err != nil {
		return nil, fmt.Errorf("publishers of queue %s: the broker says %s: %w", queue, out, err)
	}
	var nodes []infra.Node
	for _, m := range c.Members {
		if slices.Contains(names, m.Erlang) {
			nodes = append(nodes, m)
		}
	}
	return nodes, nil
}
