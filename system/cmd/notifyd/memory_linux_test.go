package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
	"mailproof/system/contract"
	"mailproof/system/delivery"
)

// BenchmarkAttachmentMemory reports the peak resident memory while emails with 5 MiB each are due together, at a
// mail server that takes 2 s for each, and how long a small urgent email takes meanwhile. Run it with -benchtime 1x.
func BenchmarkAttachmentMemory(b *testing.B) {
	dir := b.TempDir()
	out, err := exec.CommandContext(b.Context(), "go", "build", "-o", dir, ".", "../monolithd").CombinedOutput()
	require.NoError(b, err, string(out))
	for _, service := range []string{"notifyd", "monolithd"} {
		var unlimited float64
		program := filepath.Join(dir, service)
		b.Run(service+"/unlimited", func(b *testing.B) { unlimited = peakMemory(b, program, 60, "ATTACHMENT_MEMORY=100000") })
		for _, emails := range []int{60, 600} {
			b.Run(fmt.Sprint(service, "/", emails), func(b *testing.B) {
				if peak := peakMemory(b, program, emails); unlimited > 0 {
					b.ReportMetric(peak/unlimited, "of-unlimited")
				}
			})
		}
	}
}

func peakMemory(b *testing.B, program string, emails int, settings ...string) (megabytes float64) {
	ctx, database := b.Context(), servers.NewDatabase(b)
	pool, err := pgxpool.New(ctx, database)
	require.NoError(b, err)
	defer pool.Close()
	request := func(r contract.Request) {
		r.Template, r.To = "scan", r.Key+"@"+r.Key+".test"
		_, err := delivery.New(pool, delivery.Config{MaxAttempts: 4}).Requests().Request(ctx, r, false)
		require.NoError(b, err)
	}
	awaitSent := func(want int) {
		require.Eventually(b, func() (done bool) {
			return pool.QueryRow(ctx, `SELECT count(*) >= $1 FROM notifications WHERE status = 'SENT'`, want).Scan(&done) == nil && done
		}, 15*time.Minute, 200*time.Millisecond)
	}
	for i := range emails {
		request(contract.Request{Key: fmt.Sprint("large", i), Attachments: []contract.Attachment{{Filename: "scan.pdf", Content: []byte("x")}}})
	}
	// Postgres compresses these files, which spares the disk. The process gets them whole.
	_, err = pool.Exec(ctx, `CREATE TEMP TABLE scan AS SELECT repeat('x', 5 << 20)::bytea AS content;
		UPDATE notification_attachments SET content = scan.content FROM scan`)
	require.NoError(b, err)

	slow := smtp.On(smtp.StageDot, smtp.Delay).For(2 * time.Second).To("large*").Rule()
	pid, _ := startMeasured(b, program, slow, append(settings, "DATABASE_URL="+database))
	b.ResetTimer()
	awaitSent(1)
	request(contract.Request{Key: "code", Urgent: true})
	awaitSent(emails + 1)
	b.StopTimer()

	var urgent, kilobytes float64
	require.NoError(b, pool.QueryRow(ctx, `SELECT extract(epoch FROM sent_at - created_at) FROM notifications WHERE type = 'URGENT'`).Scan(&urgent))
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	require.NoError(b, err)
	_, peak, _ := strings.Cut(string(status), "VmHWM:")
	_, err = fmt.Sscan(peak, &kilobytes)
	require.NoError(b, err)
	megabytes = kilobytes * 1024 / 1e6
	b.ReportMetric(megabytes, "peak-MB")
	b.ReportMetric(urgent, "urgent-s") // with up to a second until the process polls
	return megabytes
}

func startMeasured(b *testing.B, program string, rule smtp.Rule, settings []string) (pid int, server *smtp.Server) {
	server, err := smtp.Start(smtp.Options{Rules: []smtp.Rule{rule}})
	require.NoError(b, err)
	b.Cleanup(func() { _ = server.Close() })
	templates, service := b.TempDir(), filepath.Base(program)
	require.NoError(b, os.WriteFile(filepath.Join(templates, "scan.en.txt"), []byte(`{{define "subject"}}Scan{{end}}{{define "body"}}Attached.{{end}}`), 0o600))
	settings = append(settings, "SMTP_ADDR="+server.Addr(), "TEMPLATES="+templates, "MAIL_FROM=shop@example.test", "HTTP_AUTH=loopback")
	if service == "notifyd" {
		stack, name := servers.Stack(b), uuid.New().String()
		require.NoError(b, stack.RabbitMQ().CreateVhost(b.Context(), name))
		require.NoError(b, stack.Kafka().CreateTopic(b.Context(), name, 1))
		settings = append(settings, "AMQP_URLS="+strings.Join(stack.RabbitMQ().URLs(name), ","), "MAIL_EVENTS_TOPIC=off",
			"KAFKA_BROKERS="+strings.Join(stack.Kafka().Brokers(), ","), "KAFKA_TOPIC="+name, "KAFKA_GROUP="+name)
	}
	cmd := exec.CommandContext(b.Context(), program)
	for _, s := range settings {
		cmd.Env = append(cmd.Env, strings.ToUpper(service)+"_"+s)
	}
	cmd.Stderr = os.Stderr
	require.NoError(b, cmd.Start())
	b.Cleanup(func() { _ = cmd.Wait() }) // the end of the context has killed it
	return cmd.Process.Pid, server
}
