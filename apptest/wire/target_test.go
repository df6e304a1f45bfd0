package wire_test

import (
	"context"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/wire"
)

func TestARedisStepTellsItsKeyAndTaskWithoutIDs(t *testing.T) {
	host, err := os.Hostname()
	require.NoError(t, err)
	const celery, uuid = `{"headers":{"task":"shop.mail.send_receipt"}}`, "abcdabcd-face-4bad-beef-0123456789ab"
	for _, c := range []struct {
		requests    []string
		reply, want string
	}{
		{[]string{"LPUSH celery " + celery}, ":1\r\n", "celery send_receipt"},
		{[]string{"BRPOP default mail 1"}, resp("mail " + celery), "mail send_receipt"},
		{[]string{"SETEX celery-task-meta-" + uuid + " 60 x"}, "+OK\r\n", "celery-task-meta-* "},
		{[]string{"SET lock:ann@example.com:17 x"}, "+OK\r\n", "lock:* "},
		{[]string{"HSET " + host + ":41:0a1b2c:work a b"}, ":1\r\n", "*:work "},
		{[]string{"EVALSHA 0a1b2c3d 2 bull:mail:wait bull:mail:9"}, ":1\r\n", "bull:mail:wait "},
		{[]string{"HSET rq:job:" + uuid + " description shop.send(17)"}, ":1\r\n", "rq:job:* send"},
		{[]string{"XREADGROUP GROUP g c STREAMS shard2 >"}, "*-1\r\n", "shard* "},
		{
			[]string{"MULTI", "SADD queues mail", `LPUSH queue:mail {"class":"Sidekiq::ActiveJob::Wrapper","wrapped":"Shop::ReceiptJob"}`, "EXEC"},
			"+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:1\r\n:1\r\n", "queue:mail Shop::ReceiptJob",
		},
	} {
		got := make(chan string, 1)
		l := newLine(t, wire.Redis, nil, func(_ context.Context, s wire.Step) wire.Action { got <- s.Target + " " + s.Task; return wire.Pass })
		passes(t, l.client, l.server, resp(c.requests...))
		passes(t, l.server, l.client, c.reply)
		require.Equal(t, c.want, <-got)
	}
}

func TestAReadIsNamedAfterItsTable(t *testing.T) {
	var got []string
	l := newLine(t, wire.Postgres, func(_ context.Context, s wire.Step) wire.Action {
		got = append(got, s.Name+" "+s.Shape)
		return wire.Pass
	}, nil)
	passes(t, l.client, l.server, "\x00\x00\x00\x09\x00\x03\x00\x00\x00")
	passes(t, l.client, l.server, pgMessage('Q', `SELECT 1; SELECT * FROM pg_catalog.pg_type;
		SELECT extract(epoch FROM at), (SELECT 1 FROM seats) FROM shop."Tickets" WHERE id IN (1, 2);
		SELECT extract(epoch FROM at), (SELECT 1 FROM seats) FROM shop."Tickets" WHERE id IN ('3');
		SELECT code FROM "Tickets"`+"\x00"))
	require.NoError(t, l.Close())
	require.Len(t, got, 3)
	require.Contains(t, got[0], "SELECT Tickets ")
	require.Equal(t, got[0], got[1])
	require.NotEqual(t, got[0], got[2])
}
