package provider

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
)

const (
	runLength  = 20
	runDomains = 5
	maxRuns    = 64 // different replies that are counted at a time
)

// RejectionRun finds replies about the account that the table of replies does not
// know: twenty equal 5xx replies of SMTP for at least five domains, with no accepted
// email between them. Replies about an address, a mailbox or the size never count.
//
// Use one for each account. The zero value is ready, and safe for concurrent use.
type RejectionRun struct {
	mu   sync.Mutex
	runs map[string]*run // by the reply's pattern
}

type run struct {
	replies int
	domains map[string]bool // at most runDomains
}

// Observe takes each result of Send, nil too. It returns err, or a
// [SenderRejectedError] that is Inferred in place of a [PermanentError] that
// completes or continues a run.
func (r *RejectionRun) Observe(recipient string, err error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		r.runs = nil
		return nil
	}
	rejected, ok := errors.AsType[*PermanentError](err)
	if !ok || rejected.Code/100 != 5 || isOfAddress(rejected.Failure, recipient) {
		return err
	}
	f := rejected.Failure
	_, domain, _ := strings.CutLast(strings.ToLower(recipient), "@")
	if !r.runOf(pattern(f, recipient)).add(domain) {
		return err
	}
	f.Inferred = true
	return senderRejected(f)
}

// runOf makes room, if it must, by forgetting the shortest run.
func (r *RejectionRun) runOf(pattern string) *run {
	if known := r.runs[pattern]; known != nil {
		return known
	}
	if r.runs == nil {
		r.runs = map[string]*run{}
	}
	if len(r.runs) == maxRuns {
		shortest := ""
		for p, other := range r.runs {
			if shortest == "" || other.replies < r.runs[shortest].replies {
				shortest = p
			}
		}
		delete(r.runs, shortest)
	}
	r.runs[pattern] = &run{domains: map[string]bool{}}
	return r.runs[pattern]
}

func (r *run) add(domain string) (complete bool) {
	r.replies++
	if len(r.domains) < runDomains {
		r.domains[domain] = true
	}
	return r.replies >= runLength && len(r.domains) == runDomains
}

// varying matches what differs between two replies for the same cause: a word with
// a digit or with a dot inside (id, time, host), and what follows "id".
var varying = regexp.MustCompile(`\b(id|ref|reference|session)\b[=: #]+\S+|\S*(\d|\w\.\w)\S*`)

// pattern is equal for replies that differ only in ids and in the recipient.
func pattern(f Failure, recipient string) string {
	local, _, _ := strings.CutLast(strings.ToLower(recipient), "@")
	words := strings.Fields(varying.ReplaceAllString(wording(f, "", recipient), ""))
	words = slices.DeleteFunc(words, func(w string) bool { return len(local) > 2 && strings.Trim(w, `"':,.()[]`) == local })
	return fmt.Sprintln(f.Stage, f.Code, f.Enhanced, words)
}

// isOfAddress also finds a suppressed address, and an error of the address that a relay only passes on.
func isOfAddress(f Failure, recipient string) bool {
	text := wording(f, "", recipient)
	return f.reply().IsSuppressed(recipient) || slices.ContainsFunc(replyTable, func(r row) bool { return r.ofAddress && r.holds(f.Stage, text) })
}
