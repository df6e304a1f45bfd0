package apptest

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/smtp"
	"net/textproto"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// With TWIN set, the test binary is a mailer that is correct, except for the traits that TWIN lists.
func init() {
	if traits, ok := os.LookupEnv("TWIN"); ok && len(os.Args) == 2 && strings.HasPrefix(os.Args[1], "twin-") {
		m := &twin{traits: traits, dir: os.Getenv("RUN_DIR")}
		if err := map[string]func() error{"twin-orders": m.orders, "twin-worker": m.work}[os.Args[1]](); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
}

// twin keeps each order as a file until its email was sent.
type twin struct {
	traits, dir string
	kept        *smtp.Client
}

func (m *twin) is(trait string) bool { return strings.Contains(" "+m.traits+" ", " "+trait+" ") }

func (m *twin) orders() (err error) {
	for i := range 12 {
		name := fmt.Sprintf("customer%02d", i)
		if m.is("random-addresses") {
			name += fmt.Sprint("-", time.Now().UnixNano())
		}
		err = errors.Join(err, os.WriteFile(filepath.Join(m.dir, name+".order"), nil, 0o600))
	}
	return err
}

func (m *twin) work() error {
	lock, err := os.Create(filepath.Join(m.dir, "lock"))
	if err == nil && !m.is("no-lock") {
		err = syscall.Flock(int(lock.Fd()), syscall.LOCK_EX)
	}
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }()
	if m.is("connects-early") {
		if m.kept, err = m.dial(); err != nil {
			return err
		}
	}
	for {
		if m.is("sleeps-first") {
			time.Sleep(time.Until(time.Now().Truncate(3 * time.Second).Add(3 * time.Second)))
		}
		if err := m.flush(); err != nil || m.is("cron") {
			return err
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func (m *twin) flush() error {
	orders, err := filepath.Glob(filepath.Join(m.dir, "*.order"))
	for _, order := range orders {
		code := m.send(strings.TrimSuffix(filepath.Base(order), ".order"))
		switch final := code == 550 || code == 422; {
		case final && m.is("stops-at-rejection"):
			return nil
		case final, code/100 == 2, m.is(fmt.Sprint("drops-", code)):
			_ = os.Remove(order) // another copy may have been faster
		}
	}
	return err
}

// send returns the code of the reply, 0 for none.
func (m *twin) send(name string) int {
	if m.is("http") {
		return m.post(name)
	}
	if m.is("moves-on") {
		return m.sendInBackground(name)
	}
	err := m.mail(name)
	if m.kept != nil && (err != nil || !m.is("keeps")) && !m.is("never-reconnects") {
		_, m.kept = m.kept.Close(), nil
	}
	if reply, ok := errors.AsType[*textproto.Error](err); ok {
		return reply.Code
	} else if err != nil {
		return 0
	}
	return 250
}

// sendInBackground goes on to the next email if the greeting is slow, and leaves the connection open.
func (m *twin) sendInBackground(name string) int {
	own, code, began := &twin{traits: "no-timeout"}, make(chan int, 1), time.Now()
	go func() {
		own.kept, _ = own.dial() // send dials again
		if time.Since(began) < m.limit() || !m.is("forgets") {
			code <- own.send(name)
		}
	}()
	select {
	case c := <-code:
		return c
	case <-time.After(m.limit()):
		return 250
	}
}

func (m *twin) limit() time.Duration {
	if m.is("no-timeout") {
		return time.Hour
	}
	return 4 * time.Second
}

// patientConn limits each read.
type patientConn struct {
	net.Conn
	limit time.Duration
}

func (c patientConn) Read(b []byte) (int, error) {
	if err := c.SetDeadline(time.Now().Add(c.limit)); err != nil {
		return 0, err
	}
	return c.Conn.Read(b)
}

func (c patientConn) Write(b []byte) (int, error) {
	if err := c.SetDeadline(time.Time{}); err != nil {
		return 0, err
	}
	return c.Conn.Write(b)
}

func (m *twin) dial() (*smtp.Client, error) {
	conn, err := net.Dial("tcp", net.JoinHostPort(os.Getenv("SMTP_HOST"), os.Getenv("SMTP_PORT")))
	if err != nil {
		return nil, err
	}
	return smtp.NewClient(patientConn{conn, m.limit()}, "localhost")
}

func (m *twin) mail(name string) (err error) {
	if m.kept != nil && m.is("asks-noop") && m.kept.Noop() != nil {
		_, m.kept = m.kept.Close(), nil
	}
	if m.kept == nil {
		if m.kept, err = m.dial(); err != nil {
			return err
		}
	}
	if err := m.kept.Mail("shop@example.com"); err != nil {
		return err
	}
	if err := m.kept.Rcpt(name + "@customers.test"); err != nil {
		return err
	}
	body, err := m.kept.Data()
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(body, "Subject: Your order\r\n\r\nThank you, %s.\r\n", name)
	return errors.Join(err, body.Close())
}

func (m *twin) post(name string) int {
	text := fmt.Sprintf(`{"from": "shop@example.com", "to": ["%s@customers.test"], "subject": "Your order", "text": "Thank you."}`, name)
	request, err := http.NewRequest(http.MethodPost, os.Getenv("RESEND_BASE_URL")+"/emails", strings.NewReader(text))
	if err != nil {
		return 0
	}
	request.Header.Set("Authorization", "Bearer "+os.Getenv("RESEND_API_KEY"))
	request.Header.Set("Content-Type", "application/json")
	if m.is("new-keys") {
		name += fmt.Sprint(time.Now().UnixNano())
	}
	request.Header.Set("Idempotency-Key", name)
	reply, err := (&http.Client{Timeout: m.limit()}).Do(request)
	if err != nil {
		return 0
	}
	defer func() { _ = reply.Body.Close() }()
	_, _ = io.Copy(io.Discard, reply.Body) // so that the connection is kept
	return reply.StatusCode
}
