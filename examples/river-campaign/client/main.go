// The client of the section "requests" of "mailproof bench". It requests or cancels the same emails with package send,
// with River or over HTTP, and prints when it did so. POSTGRES_URL is its database.
package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"mailproof/fakes/socket"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"example/river-campaign/receipt"
)

var (
	call     = flag.String("call", "request", "request, cancel or post")
	useRiver = flag.Bool("river", false, "call River in place of package send")
	defaults = flag.Bool("defaults", false, "keep River's default FetchCooldown")
	addr     = flag.String("http", "", "host:port that takes the POSTs")
	count    = flag.Int("emails", 1000, "emails that count")
	clients  = flag.Int("clients", 1, "callers at a time, each with a connection of its own")
	each     = flag.Int("each", 1, "emails in one request")
	attached = flag.Int("attach", 0, "bytes of each email's file")
	rate     = flag.Float64("rate", 0, "calls per second of each client, with random pauses; 0: no pauses")
	seed     = flag.Uint64("seed", 1, "of the pauses and the file")
)

const (
	// warmUp calls of each client come before those that count. Postgres keeps a statement's plan after five.
	warmUp = 10
	// settle is the time in which the sender finishes the emails of the warm-up.
	settle = 200 * time.Millisecond
)

// times are on the clock of the mail server's ledger.
type times struct {
	Began, Ended int64
	// Asked is when the COMMIT or the POST of each email began, by recipient.
	Asked map[string]int64
}

// caller makes one call on its own connection, and returns when its COMMIT or POST began.
type caller func(ctx context.Context, emails []receipt.Email) (asked int64, err error)

func main() {
	flag.Parse()
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	warm := receipts("warm", *clients*warmUp, nil)
	emails := receipts("customer", *count, files())
	callers, err := connect(ctx, slices.Concat(warm, emails))
	if err != nil {
		return err
	}
	for i := range warm {
		if _, err := callers[i%len(callers)](ctx, warm[i:i+1]); err != nil {
			return err
		}
	}
	time.Sleep(settle)
	measured, err := drive(ctx, callers, slices.Collect(slices.Chunk(emails, *each)))
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(measured)
}

// receipts have keys in no order, as the ids of orders are.
func receipts(name string, n int, attachments []receipt.File) []receipt.Email {
	emails := make([]receipt.Email, n)
	for i := range emails {
		to := fmt.Sprintf("%s%d@domain%d.test", name, i, i%20)
		sum := sha256.Sum256([]byte(to))
		emails[i] = receipt.Email{
			Key: fmt.Sprintf("receipt-%x", sum[:8]), To: to, Template: "receipt", Attachments: attachments,
			Data: receipt.Data{
				BookingID: fmt.Sprint("B", i), Name: fmt.Sprint("Customer ", i), Event: "Concert in the park",
				Price: "59.00 EUR", Seats: []string{"A1", "A2"},
			},
		}
	}
	return emails
}

// files has one that begins with text and is then incompressible, as a PDF is.
func files() []receipt.File {
	if *attached == 0 {
		return nil
	}
	content := make([]byte, *attached)
	_, _ = rand.NewChaCha8(sha256.Sum256(fmt.Append(nil, *seed))).Read(content) // never fails
	copy(content, bytes.Repeat([]byte("1 0 obj << /Type /Page >> endobj\n"), 60))
	return []receipt.File{{Filename: "receipt.pdf", Content: content}}
}

// connect returns a caller for each client. If they will cancel the emails, it requests those first.
func connect(ctx context.Context, emails []receipt.Email) ([]caller, error) {
	if *call == "post" {
		web := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: *clients}}
		return slices.Repeat([]caller{poster(web)}, *clients), nil
	}
	q, err := newQueue()
	if err != nil {
		return nil, err
	}
	do, ok := map[string]statement{"request": q.request, "cancel": q.cancel}[*call]
	if !ok {
		return nil, fmt.Errorf("unknown call %q", *call)
	}
	var callers []caller
	for i := range *clients {
		conn, err := pgx.Connect(ctx, os.Getenv("POSTGRES_URL"))
		if err != nil {
			return nil, err
		}
		if i == 0 && *call == "cancel" {
			if err := pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error { return q.request(ctx, tx, emails) }); err != nil {
				return nil, err
			}
		}
		callers = append(callers, inTransaction(conn, do))
	}
	return callers, nil
}

func inTransaction(conn *pgx.Conn, do statement) caller {
	return func(ctx context.Context, emails []receipt.Email) (int64, error) {
		tx, err := conn.Begin(ctx)
		if err != nil {
			return 0, err
		}
		if err := do(ctx, tx, emails); err != nil {
			return 0, errors.Join(err, tx.Rollback(ctx))
		}
		asked := socket.Monotonic()
		return asked, tx.Commit(ctx)
	}
}

// poster repeats a request at once if the server is too busy for it.
func poster(web *http.Client) caller {
	return func(_ context.Context, emails []receipt.Email) (int64, error) {
		body, err := json.Marshal(emails[0])
		if err != nil {
			return 0, err
		}
		asked := socket.Monotonic()
		for {
			response, err := web.Post("http://"+*addr+"/notifications", "application/json", bytes.NewReader(body))
			if err != nil {
				return 0, err
			}
			text, err := io.ReadAll(response.Body)
			err = errors.Join(err, response.Body.Close())
			if err != nil || response.StatusCode == http.StatusCreated {
				return asked, err
			}
			if response.StatusCode != http.StatusServiceUnavailable {
				return 0, fmt.Errorf("%s: %s", response.Status, text)
			}
		}
	}
}

// drive gives each call to the next caller that is free.
func drive(ctx context.Context, callers []caller, calls [][]receipt.Email) (times, error) {
	asked := make([]int64, len(calls))
	var taken atomic.Int64
	running, ctx := errgroup.WithContext(ctx)
	measured := times{Began: socket.Monotonic(), Asked: map[string]int64{}}
	for number, do := range callers {
		pauses := rand.New(rand.NewPCG(*seed, uint64(number)))
		running.Go(func() (err error) {
			for {
				i := int(taken.Add(1)) - 1
				if i >= len(calls) {
					return nil
				}
				if *rate > 0 {
					time.Sleep(time.Duration(pauses.ExpFloat64() / *rate * float64(time.Second)))
				}
				asked[i], err = do(ctx, calls[i])
				if err != nil {
					return err
				}
			}
		})
	}
	err := running.Wait()
	measured.Ended = socket.Monotonic()
	for i, emails := range calls {
		for _, email := range emails {
			measured.Asked[email.To] = asked[i]
		}
	}
	return measured, err
}
