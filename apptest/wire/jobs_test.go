package wire_test

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/wire"
)

// openJobs describes the unfinished jobs.
func (w *watched) openJobs() string {
	var all []string
	for _, j := range w.jobs.Jobs() {
		text := j.Queue
		for _, part := range []struct {
			is   bool
			text string
		}{
			{j.Due > time.Minute, "due"},
			{j.TTL > 0, j.TTL.String()},
			{j.Served, "served"},
			{j.Taken > 0, "taken"},
			{j.Popped, "popped"},
			{j.Opaque, "opaque"},
			{j.Polled > 0, "polled"},
		} {
			if part.is {
				text += " " + part.text
			}
		}
		if !j.Finished {
			all = append(all, text)
		}
	}
	return strings.Join(all, "; ")
}

func TestJobsOfRedis(t *testing.T) {
	due := time.Now().Add(time.Hour)
	job, score := `{"task":"mail","eta":"`+due.UTC().Format(time.RFC3339Nano)+`"}`, fmt.Sprint(due.Unix())
	const one = ":1\r\n"
	bulk := func(text string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text) }
	celery := []string{"LPUSH celery " + job, one, "BRPOP celery 1", resp("celery " + job), "HSET unacked tag [" + job + "]", one}
	moved := []string{"LPUSH mail a", one, "BLMOVE mail busy RIGHT LEFT 0", bulk("a")}
	stream := []string{"XADD mail * to ann", bulk("1-0"), "XREADGROUP GROUP g c STREAMS mail >", "*1\r\n*2\r\n" + bulk("mail") + "*1\r\n*2\r\n" + bulk("1-0") + resp("to ann")}
	for name, c := range map[string]struct {
		before, then []string // requests, each with its reply
		want         string
	}{
		"Celery holds a retry":            {celery, nil, "celery due served taken"},
		"and acknowledges it":             {celery, []string{"HDEL unacked tag", one}, ""},
		"or puts it back":                 {celery, []string{"HDEL unacked tag", one, "RPUSH celery " + job, one}, "celery due served"},
		"a popped job":                    {celery[:4], nil, "celery due served taken popped"},
		"that goes to a dead list":        {celery[:4], []string{"LPUSH mail:dead " + job, one}, ""},
		"Sidekiq's set of retries":        {nil, []string{"ZADD retry " + score + ".5 job", one}, "retry due served"},
		"RQ's registry of failed jobs":    {nil, []string{"ZADD rq:failed:default " + score + " id", one}, ""},
		"a job leaves its set":            {nil, []string{"ZADD later NX " + score + " id", one, "ZREM later id", one}, ""},
		"a failed list with a worker":     {[]string{"RPOP errors", bulk("a")}, []string{"LPUSH errors a", one}, "errors served"},
		"the heartbeat of RQ's scheduler": {nil, []string{"HSET rq:scheduler pid 7", one}, "rq:scheduler"},
		"a list that nobody reads":        {nil, []string{"RPUSH graveyard a", one}, "graveyard"},
		"a refused write":                 {nil, []string{"RPUSH retry a", "-OOM\r\n"}, ""},
		"a worker's own list":             {moved, nil, "mail served taken"},
		"from which it is removed":        {moved, []string{"LREM busy 1 a", one}, ""},
		"or moved back":                   {moved, []string{"LMOVE busy mail RIGHT LEFT", bulk("a")}, "mail served"},
		"or moved to the failed ones":     {moved, []string{"LMOVE busy failed RIGHT LEFT", bulk("a")}, ""},
		"an entry of a stream":            {stream, nil, "mail served taken"},
		"that is acknowledged":            {stream, []string{"XACK mail g 1-0", one}, ""},
		"asynq's script for a retry":      {nil, []string{"EVALSHA abc 1 asynq:t id " + score, "+OK\r\n"}, "asynq:t due opaque"},
		"a script without a due time":     {nil, []string{"EVALSHA abc 1 asynq:t id 5", "+OK\r\n"}, ""},
	} {
		l := newLine(t, wire.Redis, nil, nil)
		for _, turns := range [][]string{c.before, c.then} {
			for i := 0; i < len(turns); i += 2 {
				passes(t, l.client, l.server, resp(turns[i]))
				passes(t, l.server, l.client, turns[i+1])
			}
		}
		require.Equal(t, c.want, l.openJobs(), name)
	}
}

func amqpFrame(kind byte, payload string) string {
	return string(binary.BigEndian.AppendUint32([]byte{kind, 0, 1}, uint32(len(payload)))) + payload + "\xce"
}

func TestJobsOfRabbitMQ(t *testing.T) {
	short := func(text string) string { return string([]byte{byte(len(text))}) + text }
	const tag = "\x00\x00\x00\x00\x00\x00\x00\x01"
	content := amqpFrame(2, "\x00\x3c\x00\x00"+tag+"\x00\x00") + amqpFrame(3, "x")
	publish := func(queue string) string {
		return amqpFrame(1, "\x00\x3c\x00\x28\x00\x00\x00"+short(queue)+"\x00") + content
	}
	reject := func(requeue string) string { return amqpFrame(1, "\x00\x3c\x00\x5a"+tag+requeue) }
	ack := amqpFrame(1, "\x00\x3c\x00\x50"+tag+"\x00")
	delayQueue := amqpFrame(1, "\x00\x32\x00\x0a\x00\x00"+short("slow")+"\x00\x00\x00\x00\x2f"+
		short("x-dead-letter-exchange")+"S\x00\x00\x00\x00"+short("x-message-ttl")+"I\x00\x00\xea\x60")
	for name, c := range map[string]struct{ then, want string }{
		"held":                         {"", "mail served taken"},
		"acknowledged":                 {ack, ""},
		"published again":              {publish("mail") + ack, "mail served"},
		"published to a dead queue":    {publish("mail.dlq") + ack, ""},
		"published to a delay queue":   {delayQueue + publish("slow") + ack, "slow 1m0s served"},
		"requeued":                     {reject("\x01"), "mail served"},
		"rejected":                     {reject("\x00"), ""},
		"rejected, with a delay queue": {delayQueue + reject("\x00"), "delay-queue 1m0s served"},
	} {
		l := newLine(t, wire.RabbitMQ, nil, nil)
		passes(t, l.client, l.server, "AMQP\x00\x00\x09\x01"+publish("mail"))
		passes(t, l.server, l.client, amqpFrame(1, "\x00\x3c\x00\x3c"+short("c")+tag+"\x00\x00"+short("mail"))+content)
		passes(t, l.client, l.server, c.then+amqpFrame(8, ""))
		require.Equal(t, c.want, l.openJobs(), name)
	}
}

func TestJobsOfPostgres(t *testing.T) {
	d := newDatabase(t)
	w := watch(t, wire.Postgres, d.url.Host, nil, nil)
	conn := d.connect(t, w.Addr())
	exec := func(want, sql string, args ...any) {
		t.Helper()
		_, err := conn.Exec(t.Context(), sql, args...)
		require.NoError(t, err)
		require.Equal(t, want, w.openJobs(), sql)
	}
	exec("", "CREATE TABLE jobs (at timestamptz); CREATE TABLE failed_jobs (at timestamptz)")
	exec("", "UPDATE jobs SET at = now() + interval '5 minutes'")
	exec("", "INSERT INTO jobs VALUES (now())")
	exec("", "INSERT INTO failed_jobs VALUES (now() + interval '5 minutes')")
	exec("", "BEGIN; UPDATE jobs SET at = now() + interval '5 minutes'; ROLLBACK")
	exec("jobs opaque", "UPDATE jobs SET at = now() + interval '5 minutes'")
	exec("jobs opaque polled; jobs due opaque", "UPDATE jobs SET at = $1", time.Now().Add(time.Hour))
	exec("jobs opaque polled; jobs due opaque polled", "SELECT * FROM jobs")
	for sql, batch := range map[string]int64{"limit 40 FOR UPDATE": 40, "FETCH FIRST 70 ROWS ONLY": 70, "WHERE 'LIMIT 9' = ''": 0} {
		w.jobs.Batch.Store(0)
		exec("jobs opaque polled; jobs due opaque polled", "SELECT * FROM jobs "+sql)
		require.Equal(t, batch, w.jobs.Batch.Load(), sql)
	}
}

func TestAJobIsTakenAlthoughItsWorkerGetsTheFirstReply(t *testing.T) {
	for _, job := range []string{"a", strings.Repeat("long", wire.MaxData)} {
		writer := newLine(t, wire.Redis, nil, nil)
		worker := *writer
		worker.connect(t)
		passes(t, worker.client, worker.server, resp("BRPOP mail 0"))
		passes(t, writer.client, writer.server, resp("LPUSH mail "+job))
		passes(t, worker.server, worker.client, resp("mail "+job))
		passes(t, writer.server, writer.client, ":1\r\n")
		require.Equal(t, "mail served taken popped", writer.openJobs())
	}
}

func (w *watched) unreadQueues() (queues []string) {
	for _, j := range w.jobs.Jobs() {
		if j.Unread {
			queues = append(queues, j.Queue)
		}
	}
	return queues
}

func TestAQueueOfRedisIsUnreadUntilSomebodyLooksIntoIt(t *testing.T) {
	l := newLine(t, wire.Redis, nil, nil)
	for _, request := range []string{"ZRANGEBYSCORE early 0 1", "ZADD early 5 a", "ZADD retry 5 a", "ZADD later 5 a", "EVALSHA abc 1 later"} {
		passes(t, l.client, l.server, resp(request))
		passes(t, l.server, l.client, ":1\r\n")
	}
	require.Equal(t, []string{"retry"}, l.unreadQueues())
}

func TestATableIsUnreadUntilAStatementReadsIt(t *testing.T) {
	d := newDatabase(t)
	w := watch(t, wire.Postgres, d.url.Host, nil, nil)
	conn := d.connect(t, w.Addr())
	exec := func(sql string) {
		_, err := conn.Exec(t.Context(), sql)
		require.NoError(t, err)
	}
	for _, table := range []string{"log", "joined", "listed", "nested"} {
		exec("CREATE TABLE " + table + " (at timestamptz)")
		exec("INSERT INTO " + table + " VALUES (now() + interval '5 minutes')")
	}
	exec("INSERT INTO log VALUES (now())")
	exec("SELECT 1 FROM orders JOIN joined ON true, listed WHERE EXISTS (SELECT 1 FROM public.nested)")
	require.Equal(t, []string{"log"}, w.unreadQueues())
}
