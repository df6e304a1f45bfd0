package trial

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/record"
	"mailproof/harness/evidence"
)

// effect is what a fault tells about itself. It sets all of it before it reports its end;
// witness also when it is removed.
type effect struct {
	witness  string
	remark   string // see [faults.Witness.Note]
	skipped  error  // why it was not injected: [faults.Skipped] or [faults.Inapplicable]
	excused  []string
	deferred string // see [faults.Witness.Deferred]
	silence  *record.Silence
}

// note keeps what a fault has returned, and of its excuses those that its row grants it.
func (e *effect) note(harm evidence.Harm, w faults.Witness, err error) error {
	switch {
	case errors.As(err, new(faults.Skipped)), errors.As(err, new(faults.Inapplicable)):
		e.skipped = err
		return nil
	case errors.Is(err, faults.ErrNoMoment): // so there is no witness
		return nil
	}
	e.witness, e.remark = w.Text, w.Note
	e.deferred = w.Deferred
	if harm.MayExcuse(evidence.RejectedAddress) {
		e.excused = w.Rejected
	}
	if harm.MayExcuse(evidence.WaitingEmail) {
		e.silence = w.Silence
	}
	return err
}

func (e *effect) addRemark(text string) { e.remark = strings.TrimSpace(e.remark + " " + text) }

// addTo completes the record of a trial that has ended.
func (e *effect) addTo(r *facts.Record, file application.File) {
	if e.remark != "" {
		r.Notes = append(r.Notes, e.remark)
	}
	r.Witness = e.witness
	r.Excused = e.excused
	r.Silence = e.silence
	if e.skipped != nil {
		r.Skipped = whySkipped(e.skipped.Error(), file)
		r.Inapplicable = errors.As(e.skipped, new(faults.Inapplicable))
	}
}

// whySkipped names what in the file may have sent an email, if none of its processes did.
func whySkipped(why string, f application.File) string {
	const stranger = "the email was not sent by one of the processes"
	if !strings.HasPrefix(why, stranger) {
		return why
	}
	for _, name := range slices.Sorted(maps.Keys(f.Processes)) {
		if run := strings.TrimSpace(f.Processes[name].Run); strings.HasSuffix(run, "&") && !strings.HasSuffix(run, `\&`) {
			return fmt.Sprintf("%s: the command of process %s ends with &, so its program runs where no fault reaches it. Remove the &", stranger, name)
		}
	}
	if f.Order != "" {
		return strings.Replace(why, "the workload", "order", 1)
	}
	return why
}
