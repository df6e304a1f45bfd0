package record

import "time"

// Open is one run of the command open.
type Open struct {
	Row  int64 `json:"row"` // the ID of the copy
	From int64 `json:"from"`
	To   int64 `json:"to"`
	// Link and Code are $LINK and $CODE.
	Link string `json:"link,omitempty"`
	Code string `json:"code,omitempty"`
	// Failed is the exit status and the last line of output, "" for exit status 0.
	Failed string `json:"failed,omitempty"`
	Hung   bool   `json:"hung,omitempty"` // mailproof ended it
}

// Lifetime is a bound on how long a kind of email works, on the application's clock.
type Lifetime struct {
	Subject string `json:"subject"`
	// If Works, an email worked this long after it arrived. If not, one failed this long after it was ordered.
	Age   time.Duration `json:"age"`
	Works bool          `json:"works"`
}
