package wire

import (
	"crypto/sha1" // Redis names a script by it
	"encoding/hex"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// The commands of Redis that write, by what their reply says. One that no list has may write too: it is a
// step with an unknown effect.
var (
	// redisAlways change something unless the reply is null.
	redisAlways = wordSet(`SET SETEX PSETEX MSET SETRANGE SETBIT APPEND INCR INCRBY INCRBYFLOAT DECR DECRBY
		LPUSH RPUSH LSET HSET HMSET HSETEX HINCRBY HINCRBYFLOAT ZINCRBY XADD XSETID RENAME RESTORE PFMERGE
		FLUSHDB FLUSHALL GETDEL`)
	// redisCounting change nothing if the reply is zero.
	redisCounting = wordSet(`DEL DELEX DELIFEQ UNLINK MSETEX SETNX MSETNX HSETNX HDEL HGETDEL LPUSHX RPUSHX LINSERT LREM SADD SREM SMOVE
		ZREM ZREMRANGEBYSCORE ZREMRANGEBYRANK ZREMRANGEBYLEX XACK XACKDEL XDEL XDELEX XTRIM EXPIRE PEXPIRE
		EXPIREAT PEXPIREAT PERSIST RENAMENX COPY MOVE PFADD PUBLISH SPUBLISH`)
	// redisAdding count what is new; with zero they may still have changed what was there.
	redisAdding = wordSet(`ZADD GEOADD GETSET SUNIONSTORE SINTERSTORE SDIFFSTORE ZUNIONSTORE ZINTERSTORE ZDIFFSTORE ZRANGESTORE`)
	// redisTaking ask for work, and change nothing if they return none.
	redisTaking = wordSet(`LPOP RPOP BLPOP BRPOP LMPOP BLMPOP RPOPLPUSH BRPOPLPUSH LMOVE BLMOVE SPOP
		ZPOPMIN ZPOPMAX BZPOPMIN BZPOPMAX ZMPOP BZMPOP XREADGROUP XCLAIM XAUTOCLAIM`)
	// redisNamingKey wait for several keys, and begin their reply with the one that had work.
	redisNamingKey = wordSet(`BLPOP BRPOP LMPOP BLMPOP BZPOPMIN BZPOPMAX ZMPOP BZMPOP`)
	// redisQueueing add a job to a queue, or remove it.
	redisQueueing = wordSet(`LPUSH RPUSH LREM XADD XACK XACKDEL XDEL`)
	// redisScripts may have written before an error.
	redisScripts = wordSet(`EVAL EVALSHA FCALL`)
	// redisStoring write only with the option STORE or STOREDIST.
	redisStoring = wordSet(`SORT GEORADIUS GEORADIUSBYMEMBER`)

	// redisReading are no steps, nor are the commands that end with _RO.
	redisReading = wordSet(`GET MGET GETRANGE SUBSTR STRLEN LCS DIGEST GETBIT BITCOUNT BITPOS PFCOUNT
		EXISTS TYPE TTL PTTL EXPIRETIME PEXPIRETIME KEYS SCAN RANDOMKEY DBSIZE DUMP OBJECT TOUCH
		HGET HMGET HGETALL HKEYS HVALS HLEN HSTRLEN HEXISTS HSCAN HRANDFIELD HTTL HPTTL HEXPIRETIME HPEXPIRETIME
		LINDEX LLEN LPOS LRANGE SCARD SDIFF SINTER SINTERCARD SUNION SISMEMBER SMISMEMBER SMEMBERS SRANDMEMBER SSCAN
		ZCARD ZCOUNT ZLEXCOUNT ZDIFF ZINTER ZINTERCARD ZUNION ZSCORE ZMSCORE ZRANK ZREVRANK ZRANDMEMBER ZSCAN
		ZRANGE ZRANGEBYLEX ZRANGEBYSCORE ZREVRANGE ZREVRANGEBYLEX ZREVRANGEBYSCORE
		XINFO XLEN XPENDING XRANGE XREVRANGE XREAD GEODIST GEOHASH GEOPOS GEOSEARCH`)
	// redisSetup concern the connection, the server, or a declaration. They are no steps.
	redisSetup = wordSet(`AUTH HELLO PING ECHO SELECT QUIT RESET CLIENT READONLY READWRITE ASKING MULTI EXEC DISCARD WATCH UNWATCH
		WAIT WAITAOF INFO TIME ROLE COMMAND CONFIG ACL CLUSTER SENTINEL MODULE MEMORY LATENCY SLOWLOG PUBSUB
		SAVE BGSAVE BGREWRITEAOF LASTSAVE REPLCONF FUNCTION XGROUP`)

	redisSubscribing = wordSet(`SUBSCRIBE PSUBSCRIBE SSUBSCRIBE UNSUBSCRIBE PUNSUBSCRIBE SUNSUBSCRIBE`)
	redisMessages    = wordSet(`MESSAGE PMESSAGE SMESSAGE`)
)

// command is what the proxy keeps of a request to Redis.
type command struct {
	verb  string
	name  string // "" if it does not write
	about string
	key   string
	task  string
	jobs  redisJobs
}

func (c command) isJob() bool {
	return c.task != "" || redisQueueing[c.verb] || redisTaking[c.verb] || redisScripts[c.verb]
}

// keyOf returns the first key or channel of a request.
func keyOf(verb string, request value) string {
	at := 1
	switch verb {
	case "EVAL", "EVALSHA", "FCALL", "BLMPOP", "BZMPOP":
		if at = 3; request.item(2) == "0" {
			return ""
		}
	case "LMPOP", "ZMPOP":
		at = 2
	case "XREAD", "XREADGROUP":
		if at = 1 + slices.IndexFunc(request.items, func(v value) bool { return strings.EqualFold(string(v.text), "STREAMS") }); at == 0 {
			return ""
		}
	}
	if at >= len(request.items) {
		return ""
	}
	key := request.items[at].text
	return string(key[:min(len(key), 4*maxName)])
}

// task returns the name of the first job in a value.
func (v value) task() string {
	task := taskIn(v.text)
	for i := 0; task == "" && i < len(v.items); i++ {
		task = v.items[i].task()
	}
	return task
}

// taken adds to a request for work what it has got.
func (c command) taken(reply value) command {
	if c.task = reply.task(); redisNamingKey[c.verb] {
		c.key = reply.item(0)
	}
	return c
}

func (r *redis) classify(request value) command {
	c := command{verb: strings.ToUpper(short(request.item(0)))}
	switch c.verb {
	case "EVAL":
		c.name, c.about = r.proxy.scripts.name(r.proxy.scripts.load(request.item(1)))
	case "EVALSHA":
		c.name, c.about = r.proxy.scripts.name(strings.ToLower(request.item(1)))
	case "FCALL":
		c.name = "FCALL " + short(request.item(1))
	case "SCRIPT":
		if strings.EqualFold(request.item(1), "LOAD") {
			r.proxy.scripts.load(request.item(2))
		}
	default:
		if redisMayWrite(c.verb, request) {
			c.name = c.verb
		}
	}
	if c.key = keyOf(c.verb, request); c.name != "" && len(request.items) > 2 {
		c.task = value{items: request.items[2:]}.task()
	}
	if c.verb == "SET" && slices.ContainsFunc(request.items[min(3, len(request.items)):], isGet) {
		c.verb = "GETSET" // its reply is the old value
	}
	c.jobs = r.jobsOf(c, request)
	return c
}

func redisMayWrite(verb string, request value) bool {
	if redisStoring[verb] {
		return slices.ContainsFunc(request.items[min(2, len(request.items)):], func(v value) bool {
			return strings.EqualFold(string(v.text), "STORE") || strings.EqualFold(string(v.text), "STOREDIST")
		})
	}
	ofModule := strings.Contains(verb, ".") // reported as unseen
	return !redisReading[verb] && !redisSetup[verb] && !redisSubscribing[verb] && !strings.HasSuffix(verb, "_RO") && !ofModule
}

func isGet(v value) bool { return strings.EqualFold(string(v.text), "GET") }

func short(name string) string { return strings.Clone(name[:min(len(name), maxName)]) }

func (c command) effect(reply value) Effect {
	switch {
	case reply.failed() && redisScripts[c.verb] && !scriptDidNotRun.Match(reply.text):
		return Unknown // Redis does not undo what a script did before its error
	case reply.failed():
		return Refused
	case !redisAlways[c.verb] && !redisCounting[c.verb] && !redisAdding[c.verb] && !redisTaking[c.verb], redisAdding[c.verb] && !reply.found:
		return Unknown
	case redisAlways[c.verb] && !reply.null, c.took(reply), !redisTaking[c.verb] && reply.found:
		return Changed
	}
	return Unchanged
}

var scriptDidNotRun = regexp.MustCompile(`^(NOSCRIPT|NOAUTH|NOPERM|LOADING|BUSY|ERR Function not found)`)

// took reports whether the reply to a request for work holds some.
func (c command) took(reply value) bool {
	switch {
	case !redisTaking[c.verb] || reply.null:
		return false
	case c.verb == "XAUTOCLAIM": // a cursor, and the entries
		return len(reply.items) > 1 && reply.items[1].found
	case c.verb == "XREADGROUP": // the name of each stream, and its entries
		return slices.ContainsFunc(reply.items, func(stream value) bool {
			if reply.kind == '%' {
				return len(stream.items) > 0
			}
			return len(stream.items) > 1 && stream.items[1].found
		})
	}
	return reply.kind == '$' || len(reply.items) > 0
}

// scripts are the first comments of the Lua scripts that a proxy has seen, by their SHA-1.
type scripts struct {
	mu    sync.Mutex
	about map[string]string
}

var (
	firstComment = regexp.MustCompile(`^\s*--(?:\[\[)?[\s-]*(.*?)(?:\]\]|[\r\n]|$)`)
	// scriptArgument begins a comment that describes an argument, and not the script.
	scriptArgument = regexp.MustCompile(`^(KEYS|ARGV)\[`)
)

func (s *scripts) load(source string) (sha string) {
	sum := sha1.Sum([]byte(source))
	sha = hex.EncodeToString(sum[:])
	if m := firstComment.FindStringSubmatch(source); m != nil && !scriptArgument.MatchString(m[1]) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.about == nil {
			s.about = map[string]string{}
		}
		remember(s.about, sha, short(strings.TrimRight(m[1], " .:")))
	}
	return sha
}

// name is the same for EVAL and EVALSHA, because clients use both for one script.
func (s *scripts) name(sha string) (name, about string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return "script " + sha[:min(len(sha), 6)], s.about[sha]
}
