package delivery

import "mailproof/system/delivery/rowmodel"

// readerFacts are the parts of [rowmodel.Timed] that a world has beside the log reader, and the reader's proof.
type readerFacts struct {
	dotToken uint8
	quiet    bool
	hasProof bool
	changed  bool // since that proof
}

func (w world) timed() rowmodel.Timed {
	return rowmodel.Timed{Row: w.row, DotToken: w.reader.dotToken, Quiet: w.reader.quiet, Changed: w.reader.changed}
}

// logReaderSteps notes what the other steps mean for the log reader, lets an earlier release make each claim too, and
// adds the reader's own steps.
//
// A worker's check and its dot are one step. In between, the log has an open transaction, which is a doubt.
func (s *search) logReaderSteps(w world, out []step) []step {
	for i := range out {
		st := &out[i]
		to := st.to.row
		hasMoved := to.Status != w.row.Status || to.Token != w.row.Token || to.Cancel != w.row.Cancel || to.Late != w.row.Late
		if hasMoved || st.name == "extend" {
			st.to.reader.quiet = false
			st.to.reader.changed = w.reader.hasProof
		}
		if st.name != "claim" {
			continue
		}
		byEarlierRelease := *st
		byEarlierRelease.name = "claim (by an earlier release)"
		claimed, _ := s.ClaimTimed(w.timed(), false)
		st.to.reader.dotToken = claimed.DotToken
		for j, k := range st.to.workers {
			if k.state != idle && k.serial == st.serial {
				st.to.workers[j].prompt = true
			}
		}
		out = append(out, byEarlierRelease)
	}
	if r, ok := s.AwaitEvidence(w.row); ok && r != w.row {
		c := w
		c.row = r
		if r.Status == rowmodel.Sending && !holds(w) { // its worker's own lease does not begin again
			c.leases &^= bit(w.serial)
		}
		if r.Status != rowmodel.Sending || !holds(w) {
			out = append(out, step{name: "await_evidence", to: c})
		}
	}
	return s.earlyAbsenceSteps(w, out)
}

// holds reports that the worker of the last claim is still there.
func holds(w world) bool {
	isHolder := func(k worker) bool { return k.state != idle && k.serial == w.serial }
	return isHolder(w.workers[0]) || isHolder(w.workers[1])
}

func (s *search) earlyAbsenceSteps(w world, out []step) []step {
	isSending := w.row.Status == rowmodel.Sending
	if isSending && !w.reader.quiet {
		c := w
		c.reader.quiet = true
		for i, k := range w.workers {
			c.workers[i].late = k.prompt
		}
		out = append(out, step{name: "the dot window passes", to: c})
	}
	// The log shows only what the server has seen. A later email dates the proof: see the guard EarlyQuiet.
	isAbsent := w.stored == 0 && w.processing == 0
	mayBeDated := !isSending || w.reader.quiet || s.Off[rowmodel.EarlyQuiet]
	awaitsRetry := isSending || w.row.Status == rowmodel.Failed
	if awaitsRetry && isAbsent && mayBeDated && !w.reader.hasProof {
		c := w
		c.reader.hasProof = true
		out = append(out, step{name: "log reader proves absence", to: c})
	}
	if !w.reader.hasProof {
		return out
	}
	c := w
	c.reader.hasProof = false
	c.reader.changed = false
	out = append(out, step{name: "log reader drops its proof", to: c})
	c.reader.quiet = false
	if r, ok := s.AbsentFailed(w.timed()); ok {
		c.row = r.Row
		out = append(out, step{name: "absent_failed", to: c})
	}
	if r, ok := s.AbsentSending(w.timed()); ok {
		c.row = r.Row
		out = append(out, step{name: "absent_sending", to: c})
	}
	return out
}
