//go:build linux

// Command bench measures "mailproof inbox" beside Mailpit, one after the other and with the same client:
// intake, search by recipient, and memory. Then it shows where the inbox's memory stops growing.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net"
	"net/http"
	"net/textproto"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	connections = 8
	searches    = 21
	emailBytes  = 10_000
)

func main() {
	mailproof := flag.String("mailproof", "bin/mailproof", "the program")
	mailpit := flag.String("mailpit", "mailpit", "Mailpit's program")
	counts := flag.String("emails", "5000,50000", "numbers of emails")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, *mailproof, *mailpit, strings.Split(*counts, ","))
	if stop(); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, mailproof, mailpit string, counts []string) error {
	inbox := []string{mailproof, "inbox", "--provider-port", "0"}
	for _, count := range counts {
		n, err := strconv.Atoi(count)
		if err != nil || n < searches {
			return fmt.Errorf("-emails: %q is not a number of at least %d", count, searches)
		}
		peer, err := measure(ctx, n, mailpit, "--max", strconv.Itoa(2*n), "--smtp-disable-rdns", "--disable-version-check")
		if err != nil {
			return fmt.Errorf("mailpit: %w", err)
		}
		own, err := measure(ctx, n, slices.Concat(inbox, []string{"--max", strconv.Itoa(2 * n), "--keep-bodies", strconv.Itoa(2*n*emailBytes + 1<<20)})...)
		if err != nil {
			return fmt.Errorf("mailproof: %w", err)
		}
		table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
		_, _ = fmt.Fprintf(table, "%d emails of 10 KB, %d connections\tMailpit\tmailproof\tratio\n", n, connections)
		for i, f := range own {
			_, _ = fmt.Fprintf(table, "%s\t%.2f\t%.2f\t%.3f\n", f.name, peer[i].value, f.value, f.value/peer[i].value)
		}
		_, _ = fmt.Fprintln(table)
		if err := table.Flush(); err != nil {
			return err
		}
	}
	return plateau(ctx, inbox)
}

type figure struct {
	name  string
	value float64
}

func measure(ctx context.Context, n int, command ...string) ([]figure, error) {
	s, err := start(ctx, command)
	if err != nil {
		return nil, err
	}
	defer s.stop()
	began, idle := time.Now(), s.cpu()
	if err := s.send(0, n); err != nil {
		return nil, err
	}
	intake, intakeCPU := time.Since(began), s.cpu()-idle
	var times, cpuTimes []float64
	for i := range searches {
		cpu, began := s.cpu(), time.Now()
		if err := s.search(i * n / searches); err != nil {
			return nil, err
		}
		times = append(times, time.Since(began).Seconds()*1000)
		cpuTimes = append(cpuTimes, (s.cpu()-cpu)*1000)
	}
	return []figure{
		{"intake, emails/s", float64(n) / intake.Seconds()},
		{"intake, server's CPU s", intakeCPU},
		{"first search, ms", times[0]},
		{"first search, server's CPU ms", cpuTimes[0]},
		{"median search, ms", slices.Sorted(slices.Values(times))[searches/2]},
		{"median search, server's CPU ms", slices.Sorted(slices.Values(cpuTimes))[searches/2]},
		{"peak resident memory, MiB", s.memory("VmHWM:")},
	}, nil
}

// plateau sends twenty times what the inbox keeps by default, and searches in between.
func plateau(ctx context.Context, command []string) error {
	s, err := start(ctx, command)
	if err != nil {
		return err
	}
	defer s.stop()
	const step = 20_000
	for n := step; n <= 5*step; n += step {
		if err := errors.Join(s.send(n-step, n), s.search(n-1)); err != nil {
			return err
		}
		fmt.Printf("default limits, after %d emails: peak resident memory %.0f MiB\n", n, s.memory("VmHWM:"))
	}
	return nil
}

type server struct {
	cmd        *exec.Cmd
	smtp, http string
}

func freeAddress() (string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	return l.Addr().String(), l.Close()
}

func start(ctx context.Context, command []string) (s *server, err error) {
	s = &server{}
	for _, addr := range []*string{&s.smtp, &s.http} {
		if *addr, err = freeAddress(); err != nil {
			return nil, err
		}
	}
	s.cmd = exec.CommandContext(ctx, command[0], slices.Concat(command[1:], []string{"--smtp", s.smtp, "--listen", s.http})...)
	s.cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "MP_") })
	s.cmd.Cancel = func() error { return s.cmd.Process.Signal(syscall.SIGTERM) } // Mailpit then removes its database
	if err := s.cmd.Start(); err != nil {
		return nil, err
	}
	for range 300 {
		time.Sleep(100 * time.Millisecond)
		if _, err = s.get("/readyz"); err == nil {
			return s, nil
		}
	}
	s.stop()
	return nil, err
}

func (s *server) stop() {
	_ = s.cmd.Cancel()
	_ = s.cmd.Wait()
}

// cpu is the time in seconds that the server's threads have run. Unlike wall time, it holds on a busy machine.
func (s *server) cpu() (seconds float64) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", s.cmd.Process.Pid))
	for _, thread := range threads {
		stat, _ := os.ReadFile(thread)
		var nanoseconds float64
		_, _ = fmt.Sscan(string(stat), &nanoseconds)
		seconds += nanoseconds / 1e9
	}
	return seconds
}

func (s *server) memory(field string) float64 {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.cmd.Process.Pid))
	_, rest, _ := strings.Cut(string(status), field)
	var kib float64
	_, _ = fmt.Sscan(rest, &kib)
	return kib / 1024
}

func (s *server) get(path string) ([]byte, error) {
	resp, err := (&http.Client{Timeout: time.Minute}).Get("http://" + s.http + path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("GET %s: %s", path, resp.Status)
	}
	return io.ReadAll(resp.Body)
}

func recipient(i int) string { return "user" + strconv.Itoa(i) + "@shop.test" }

func (s *server) search(i int) error {
	body, err := s.get("/api/v1/search?query=to:" + recipient(i))
	if err != nil {
		return err
	}
	var found struct{ Messages []struct{ Subject string } }
	if json.Unmarshal(body, &found) != nil || len(found.Messages) != 1 || found.Messages[0].Subject != "Order "+strconv.Itoa(i) {
		return fmt.Errorf("the search for %s returned %.300s", recipient(i), body)
	}
	return nil
}

// send sends the emails numbered from first to before end.
func (s *server) send(first, end int) error {
	var g errgroup.Group
	for k := range connections {
		g.Go(func() error { return s.sendEvery(first+k, end) })
	}
	return g.Wait()
}

func (s *server) sendEvery(first, end int) error {
	conn, err := net.Dial("tcp", s.smtp)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	replies := textproto.NewReader(bufio.NewReader(conn))
	exchange := func(lines ...string) error {
		for _, line := range lines {
			_, err := io.WriteString(conn, line)
			if err = errors.Join(err, conn.SetDeadline(time.Now().Add(time.Minute))); err != nil {
				return err
			}
			if code, text, err := replies.ReadResponse(0); err != nil || code >= 400 {
				return errors.Join(err, fmt.Errorf("reply %d %s", code, text))
			}
		}
		return nil
	}
	body := prose(uint64(first))
	err = exchange("", "EHLO bench\r\n")
	for i := first; i < end && err == nil; i += connections {
		head := fmt.Sprintf("From: shop@shop.test\r\nTo: %s\r\nSubject: Order %d\r\nMessage-ID: <%d@shop.test>\r\nContent-Type: text/html\r\n\r\n", recipient(i), i, i)
		err = exchange("MAIL FROM:<shop@shop.test>\r\n", "RCPT TO:<"+recipient(i)+">\r\n", "DATA\r\n", head+body+".\r\n")
	}
	return err
}

// prose is paragraphs of HTML.
func prose(seed uint64) string {
	words, random := strings.Fields("your order has shipped and will arrive on Monday thank you for shopping with us"), rand.New(rand.NewPCG(seed, 0))
	var b strings.Builder
	for b.Len() < emailBytes {
		b.WriteString("<p>")
		for range 12 {
			b.WriteString(words[random.IntN(len(words))] + " ")
		}
		b.WriteString("</p>\r\n")
	}
	return b.String()
}
