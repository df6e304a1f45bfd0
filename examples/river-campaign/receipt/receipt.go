// Package receipt is the email that the client asks for, from monolithd and from River.
package receipt

import (
	"time"

	"github.com/riverqueue/river"
)

// FetchCooldown replaces River's default of 100 ms, with which 200 workers could not exceed 2,000 jobs per second.
// A program that inserts jobs notifies the workers at most once in this time.
const FetchCooldown = 10 * time.Millisecond

// Email is the body of POST /notifications, and River's job. Its key makes it unique.
type Email struct {
	Key         string `json:"key" river:"unique"`
	To          string `json:"to"`
	Template    string `json:"template"`
	Data        Data   `json:"data"`
	Attachments []File `json:"attachments,omitempty"`
}

// Data has the fields of the ticket's template.
type Data struct {
	BookingID, Name, Event, Price string
	Seats                         []string
}

// File is an attachment.
type File struct {
	Filename string `json:"filename"`
	Content  []byte `json:"content"`
}

func (Email) Kind() string { return "receipt" }

func (Email) InsertOpts() river.InsertOpts {
	return river.InsertOpts{UniqueOpts: river.UniqueOpts{ByArgs: true}}
}
