// A campaign with River and go-mail: the peer of "mailproof bench". POST /campaigns/ID takes the lines
// that notifyd takes, and each becomes a unique job. With -tickets, POST /bookings/ID/confirm sends a ticket.
// With -requests, POST /notifications sends a receipt.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"

	"example/river-campaign/receipt"
)

// Offer is the job of one email.
type Offer struct {
	Campaign string `json:"campaign" river:"unique"`
	To       string `json:"to" river:"unique"`
	Data     struct {
		Headline, Text, Name, Locale, Link string
	} `json:"data"`
}

func (Offer) Kind() string { return "offer" }

func (Offer) InsertOpts() river.InsertOpts {
	return river.InsertOpts{UniqueOpts: river.UniqueOpts{ByArgs: true}}
}

const (
	workers = 200
	// batch is the jobs of one insert.
	batch = 500
)

var (
	tickets  = flag.Bool("tickets", false, "also confirm bookings and send their tickets")
	requests = flag.Bool("requests", false, "also take requests and send their receipts")
	defaults = flag.Bool("defaults", false, "fetch jobs at River's default intervals")
)

func main() {
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	server := flag.String("smtp", "", "host:port of the mail server")
	templates := flag.String("templates", "", "folder with offer.en.txt and the others")
	connections := flag.Int("connections", 8, "kept connections to the mail server")
	flag.Parse()
	sender, err := newSender(*server, *templates, *connections)
	if err != nil {
		return err
	}
	config, err := pgxpool.ParseConfig(os.Getenv("POSTGRES_URL"))
	if err != nil {
		return err
	}
	if *tickets || *requests {
		config.MaxConns = 32 // as bookingd and one notifyd together, or as monolithd is given
	}
	pool, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return err
	}
	client, err := startRiver(ctx, pool, sender)
	if err != nil {
		return err
	}
	if *tickets {
		if _, err := pool.Exec(ctx, bookingsTable); err != nil {
			return err
		}
		http.Handle("POST /bookings/{id}/confirm", confirm(pool, client))
	}
	if *requests {
		http.Handle("POST /notifications", notify(client))
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	http.HandleFunc("POST /campaigns/{id}", func(w http.ResponseWriter, r *http.Request) {
		if err := insert(r.Context(), client, r.PathValue("id"), r.Body); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	fmt.Println("listening on", listener.Addr())
	return http.Serve(listener, nil)
}

func startRiver(ctx context.Context, pool *pgxpool.Pool, sender *Sender) (*river.Client[pgx.Tx], error) {
	driver := riverpgxv5.New(pool)
	migrator, err := rivermigrate.New(driver, nil)
	if err != nil {
		return nil, err
	}
	if _, err := migrator.Migrate(ctx, rivermigrate.DirectionUp, nil); err != nil {
		return nil, err
	}
	all := river.NewWorkers()
	river.AddWorker(all, sender)
	config := &river.Config{
		Queues: map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: workers}}, Workers: all,
		Logger:        slog.New(slog.NewJSONHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})),
		FetchCooldown: receipt.FetchCooldown,
		// The jobs of a killed process run again after seconds, not after an hour.
		JobTimeout: 5 * time.Second, RescueStuckJobsAfter: 6 * time.Second,
	}
	if *tickets || *requests {
		river.AddWorker(all, river.WorkFunc(sender.sendTicket))
		river.AddWorker(all, river.WorkFunc(sender.sendReceipt))
		// River's defaults, because a job may wait seconds for a connection to a slow mail server.
		config.JobTimeout, config.RescueStuckJobsAfter = 0, 0
		// River does not notify workers of every insert, and by default polls once a second.
		config.FetchPollInterval = 100 * time.Millisecond
	}
	if *defaults {
		config.FetchCooldown = river.FetchCooldownDefault
		config.FetchPollInterval = river.FetchPollIntervalDefault
	}
	client, err := river.NewClient(driver, config)
	if err != nil {
		return nil, err
	}
	return client, client.Start(ctx)
}

func insert(ctx context.Context, client *river.Client[pgx.Tx], campaign string, lines io.Reader) error {
	var jobs []river.InsertManyParams
	for in, more := json.NewDecoder(lines), true; more; {
		offer := Offer{Campaign: campaign}
		switch err := in.Decode(&offer); {
		case errors.Is(err, io.EOF):
			more = false
		case err != nil:
			return err
		default:
			jobs = append(jobs, river.InsertManyParams{Args: offer})
		}
		if len(jobs) == batch || !more && len(jobs) > 0 {
			if _, err := client.InsertMany(ctx, jobs); err != nil {
				return err
			}
			jobs = nil
		}
	}
	return nil
}
