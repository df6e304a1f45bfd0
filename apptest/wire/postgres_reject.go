package wire

import (
	"bytes"

	"github.com/jackc/pgx/v5/pgproto3"
)

// pgEncode returns a message of the proxy's own.
func pgEncode(m pgproto3.Message) []byte {
	encoded, _ := m.Encode(nil) // it fails only beyond 1 GiB
	return encoded
}

func pgError(severity, code, message string) []byte {
	return pgEncode(&pgproto3.ErrorResponse{Severity: severity, SeverityUnlocalized: severity, Code: code, Message: message + ": " + failure})
}

var (
	pgFailure  = pgError("FATAL", "57P01", "terminating connection")
	pgTimeout  = pgError("ERROR", "57014", "canceling statement due to statement timeout")
	pgConflict = pgError("ERROR", "40001", "could not serialize access")
	pgRollback = pgEncode(&pgproto3.Query{String: "ROLLBACK"})
)

// reject makes the server itself fail the statement that p.up holds, by naming a portal that does not
// exist in its place. So the server aborts the transaction and skips the rest of the batch, as after any error.
func (p *postgres) reject(kind byte, body []byte, step *Step) {
	if kind == 'Q' {
		p.up.replace(pgEncode(&pgproto3.Query{String: string(body[:step.offset]) + `CLOSE "` + failure + `"`}))
	} else {
		p.up.replace(pgEncode(&pgproto3.Execute{Portal: failure}))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	step.batch.rejected = step
	p.owesRollback = p.owesRollback || step.commits
}

// endFailedCommit follows the end of a batch: a COMMIT that fails also ends its transaction.
func (p *postgres) endFailedCommit() {
	if p.owesRollback {
		p.owesRollback = false
		p.up.out = append(p.up.out, pgRollback...)
	}
}

// disguise returns what the client gets in place of a reply to a batch with a rejected statement. The
// caller holds mu.
func (p *postgres) disguise(kind byte, body []byte) (instead []byte, replaced bool) {
	if len(p.batches) == 0 || p.batches[0].rejected == nil {
		return nil, false
	}
	b := p.batches[0]
	switch {
	case kind == 'E' && bytes.Contains(body, []byte(failure)):
		if b.failed, p.rows = true, 0; b.rejected.commits {
			return pgConflict, true
		}
		return pgTimeout, true
	case kind == 'Z' && b.rejected.commits && !b.rollingBack: // that of the ROLLBACK follows
		b.rollingBack = true
		return nil, true
	}
	return nil, b.rollingBack && (kind == 'C' || kind == 'N')
}
