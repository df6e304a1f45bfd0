package wire

import (
	"slices"
	"strings"
)

// redis reads the protocol of Redis, whose replies come in the order of the requests.
type redis struct {
	*session
	inMulti bool
	queued  []command // since MULTI
	data    []byte    // of those

	calls      []redisCall
	subscribes bool // the client has asked for a subscription
	subscribed bool // and has one now
}

// redisCall is a request that waits for its reply.
type redisCall struct {
	step     *Step
	commands []command // one, or those of an EXEC
	exec     bool
	failed   bool // the server got a harmless request in its place
}

func newRedis(s *session) reader { return &redis{session: s} }

func (r *redis) request() error {
	if r.startsTLS() {
		return r.encrypted()
	}
	request, err := (&respReader{session: r.session, from: r.up, bytes: maxHeld, items: maxItems}).command()
	if err != nil {
		return err
	}
	c := r.classify(request)
	if err := r.readable(c, request); err != nil {
		return err
	}
	r.mu.Lock()
	r.subscribes = r.subscribes || redisSubscribing[c.verb]
	call := r.noteRequest(c, request)
	r.mu.Unlock()
	if call.step != nil {
		if call.failed, err = r.decide(call); err != nil {
			return err
		}
		if call.step.Shape != "" {
			call.step = nil
		}
	}
	if len(request.items) > 0 && !redisSubscribing[c.verb] {
		r.mu.Lock()
		r.calls = append(r.calls, call)
		r.waiting.Add(1)
		r.mu.Unlock()
	}
	r.up.release()
	return nil
}

// readable gives up when replies can no longer be matched with their requests.
func (r *redis) readable(c command, request value) error {
	switch {
	case c.verb == "MONITOR", c.verb == "SYNC", c.verb == "PSYNC":
		return r.giveUp("the connection is one of MONITOR or of replication")
	case c.verb == "CLIENT" && strings.EqualFold(request.item(1), "REPLY") && !strings.EqualFold(request.item(2), "ON"):
		return r.giveUp("the client has turned replies off")
	case strings.Contains(c.verb, "."):
		r.unseen("the commands of Redis modules are not read")
	}
	return r.crowded()
}

func (r *redis) noteRequest(c command, request value) redisCall {
	if c.verb == "EVAL" && len(request.items) > 1 {
		request.items[1].text = nil // the source would fill the step's data
	}
	switch {
	case c.verb == "MULTI":
		r.inMulti = true
	case c.verb == "EXEC", c.verb == "DISCARD", c.verb == "RESET":
		queued, data := r.queued, r.data
		r.inMulti, r.queued, r.data = false, nil, nil
		if names := writeNames(queued); c.verb == "EXEC" && len(names) > 0 {
			step := r.begin("Redis EXEC", data)
			step.Writes = names
			step.describe(mainCommand(queued))
			return redisCall{step: step, commands: queued, exec: true}
		}
	case r.inMulti && c.verb != "WATCH":
		if len(r.queued) < maxItems {
			r.queued = append(r.queued, c)
		} else if c.name != "" {
			r.queued = append(r.queued[:maxItems], c) // stands for all whose replies are not kept
		}
		r.data = r.texts(r.data, request)
	case c.name != "":
		step := r.begin("Redis "+c.name, r.texts(nil, request))
		step.About, step.Takes = c.about, redisTaking[c.verb]
		step.describe(c)
		return redisCall{step: step, commands: []command{c}}
	case redisReading[c.verb] && r.hooks.Statement != nil:
		step := r.statement("Redis "+c.verb, c.verb, r.texts(nil, request))
		step.describe(c)
		return redisCall{step: step}
	}
	return redisCall{}
}

func (s *Step) describe(c command) { s.Target, s.Task, s.Job = withoutIDs(c.key), c.task, c.isJob() }

// mainCommand returns the write of a transaction that tells the most about it.
func mainCommand(commands []command) (main command) {
	for _, c := range commands {
		tellsMore := main.name == "" || c.isJob() && !main.isJob() || c.task != "" && main.task == ""
		if c.name != "" && tellsMore {
			main = c
		}
	}
	return main
}

func writeNames(commands []command) []string {
	var names []string
	for _, c := range commands {
		if c.name != "" {
			names = withName(names, c.name)
		}
	}
	return names
}

// decide asks the caller about a step. For one that fails the server gets a harmless request,
// so that the error takes the place of its reply, in the right order.
func (r *redis) decide(call redisCall) (failed bool, err error) {
	switch action, _ := r.before(call.step); {
	case action == Pass:
		return false, nil
	case action == Cut || r.up.spilled:
		return false, errCut
	case call.exec:
		r.up.replace([]byte("*1\r\n$7\r\nDISCARD\r\n"))
	default:
		r.up.replace([]byte("*1\r\n$4\r\nPING\r\n"))
	}
	return true, nil
}

func (r *redis) reply() error {
	reply, err := (&respReader{session: r.session, from: r.down, bytes: MaxData, items: maxItems}).value(0)
	if err != nil {
		return err
	}
	r.mu.Lock()
	call := r.noteReply(reply)
	r.mu.Unlock()
	r.down.lingers = r.hooks.HoldPipelines != nil && r.hooks.HoldPipelines()
	if call.failed {
		r.down.replace([]byte("-ERR " + failure + "\r\n"))
	}
	if call.failed || call.step == nil {
		return r.answer(r.down)
	}
	return r.answer(r.down, call.step)
}

func (r *redis) noteReply(reply value) redisCall {
	if r.unasked(reply) || len(r.calls) == 0 {
		return redisCall{}
	}
	call := r.calls[0]
	r.calls = r.calls[1:]
	r.waiting.Add(-1)
	if step := call.step; step != nil && !call.failed {
		step.Data = r.texts(step.Data, reply)
		r.noteJobs(call, reply)
		if call.exec {
			step.Effect, step.Writes = execEffect(call.commands, reply)
		} else {
			step.Effect = call.commands[0].effect(reply)
		}
		if step.Takes && step.Effect == Changed {
			step.describe(call.commands[0].taken(reply))
		}
		step.Empty = step.Effect == Unchanged || step.Effect == Unknown && !reply.found
	}
	return call
}

// unasked reports whether a value belongs to a subscription, and so answers no waiting request.
func (r *redis) unasked(reply value) bool {
	if reply.kind != '*' || !r.subscribes {
		return reply.kind == '>'
	}
	first := strings.ToUpper(reply.item(0))
	if redisSubscribing[first] && len(reply.items) == 3 && reply.items[2].kind == ':' {
		r.subscribed = reply.items[2].found
		return true
	}
	return r.subscribed && redisMessages[first]
}

func execEffect(commands []command, reply value) (Effect, []string) {
	switch {
	case reply.failed():
		return Refused, writeNames(commands)
	case reply.null: // a key of WATCH has changed
		return Unchanged, nil
	}
	var effects []Effect
	var names []string
	for i, c := range commands {
		effect := Unknown
		if i < len(reply.items) {
			effect = c.effect(reply.items[i])
		}
		if c.name != "" && (effect == Changed || effect == Unknown) {
			effects, names = append(effects, effect), withName(names, c.name)
		}
	}
	switch {
	case slices.Contains(effects, Changed):
		return Changed, names
	case len(effects) > 0:
		return Unknown, names
	}
	return Unchanged, nil
}
