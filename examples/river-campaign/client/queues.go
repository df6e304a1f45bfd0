package main

import (
	"context"
	"fmt"
	"mailproof/system/send"

	"github.com/jackc/pgx/v5"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivertype"

	"example/river-campaign/receipt"
)

// statement is what one transaction does.
type statement func(ctx context.Context, tx pgx.Tx, emails []receipt.Email) error

// queue is package send or River. A cancellation takes one email, and fails unless it was in time.
type queue struct{ request, cancel statement }

func newQueue() (queue, error) {
	if !*useRiver {
		return queue{request: requestEmails, cancel: cancelEmail}, nil
	}
	config := &river.Config{}
	if !*defaults {
		config.FetchCooldown = receipt.FetchCooldown
	}
	client, err := river.NewClient(riverpgxv5.New(nil), config)
	j := jobs{client: client, ids: map[string]int64{}}
	return queue{request: j.insert, cancel: j.cancel}, err
}

func requestEmails(ctx context.Context, tx pgx.Tx, emails []receipt.Email) error {
	all := make([]send.Email, len(emails))
	for i, e := range emails {
		all[i] = send.Email{Key: e.Key, To: e.To, Template: e.Template, Data: e.Data}
		for _, file := range e.Attachments {
			all[i].Attachments = append(all[i].Attachments, send.Attachment{Filename: file.Filename, Content: file.Content})
		}
	}
	if len(all) == 1 {
		return send.Request(ctx, tx, all[0])
	}
	return send.RequestEach(ctx, tx, all)
}

func cancelEmail(ctx context.Context, tx pgx.Tx, emails []receipt.Email) error {
	outcome, err := send.Cancel(ctx, tx, emails[0].Key)
	if err == nil && outcome != send.Cancelled {
		return fmt.Errorf("the cancellation of %s is %s", emails[0].Key, outcome)
	}
	return err
}

type jobs struct {
	client *river.Client[pgx.Tx]
	// ids has the jobs that will be cancelled, by key, because River cancels by id.
	ids map[string]int64
}

func (j jobs) insert(ctx context.Context, tx pgx.Tx, emails []receipt.Email) error {
	if len(emails) == 1 {
		_, err := j.client.InsertTx(ctx, tx, emails[0], nil)
		return err
	}
	all := make([]river.InsertManyParams, len(emails))
	for i, email := range emails {
		all[i].Args = email
	}
	inserted, err := j.client.InsertManyTx(ctx, tx, all)
	if err == nil && *call == "cancel" {
		for i, result := range inserted {
			j.ids[emails[i].Key] = result.Job.ID
		}
	}
	return err
}

func (j jobs) cancel(ctx context.Context, tx pgx.Tx, emails []receipt.Email) error {
	job, err := j.client.JobCancelTx(ctx, tx, j.ids[emails[0].Key])
	if err == nil && job.State != rivertype.JobStateCancelled {
		return fmt.Errorf("the job of %s is %s", emails[0].Key, job.State)
	}
	return err
}
