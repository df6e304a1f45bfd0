package main

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"

	"github.com/jackc/pgx/v5"
	"github.com/riverqueue/river"

	"example/river-campaign/receipt"
)

// notify is monolithd's POST /notifications, with a job in place of the email's row.
func notify(client *river.Client[pgx.Tx]) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var email receipt.Email
		if err := json.NewDecoder(r.Body).Decode(&email); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		inserted, err := client.Insert(r.Context(), email, nil)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		if !inserted.UniqueSkippedAsDuplicate {
			w.WriteHeader(http.StatusCreated)
		}
		_ = json.NewEncoder(w).Encode(map[string]any{"key": email.Key, "status": inserted.Job.State}) // fails only if the client is gone
	}
}

func (s *Sender) sendReceipt(ctx context.Context, job *river.Job[receipt.Email]) error {
	email := job.Args
	m, err := s.composeTicket("request:"+email.Key, email.To, "en", email.Data)
	if err != nil {
		return river.JobCancel(err)
	}
	for _, file := range email.Attachments {
		m.AttachReadSeeker(file.Filename, bytes.NewReader(file.Content))
	}
	return s.send(ctx, m)
}
