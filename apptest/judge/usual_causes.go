package judge

import (
	"slices"

	"mailproof/apptest/facts"
	"mailproof/apptest/result"
)

// usualCauses are those of a finding's symptom that the application can have. A cause that fits its timeline comes
// first, and the emails of a list also get paging.
func (j *judgement) usualCauses(f finding) (causes []string) {
	if f.class == avoidable && f.id == repeated && j.Senders.BrokeAfterReply(storedOf(f.attempts)[0]) {
		causes = append(causes, failedAfterReply)
	}
	if j.followsSlowBacklog(f) {
		causes = append(causes, limitOfBatch)
	}
	if j.followsOtherFailures(f) {
		causes = append(causes, sharedFailure)
	}
	if j.followsLostStepReply(f) {
		causes = append(causes, ownWrite)
	}
	for _, text := range f.shown().usual {
		causes = union(causes, forFile(j.Settings, text))
	}
	if f.id == repeatedInOutage {
		causes = append(causes, failedBeforeNote)
	}
	if !j.mayBePaged(f) {
		return causes
	}
	paged := func(c class) bool {
		return slices.ContainsFunc(j.findings, func(other finding) bool { return other.class == c && j.mayBePaged(other) })
	}
	if paged(absent) && paged(avoidable) { // hardly another cause explains both
		return slices.Insert(causes, 0, pagedByOffset)
	}
	return append(causes, pagedByOffset)
}

// followsSlowBacklog reports whether an email came again, or is missing for no proved cause, when replies were slow.
func (j *judgement) followsSlowBacklog(f finding) bool {
	unprovedLoss := f.class == absent && len(f.shown().usual) > 0
	return j.Fault == facts.SlowBacklog && (f.class == avoidable || unprovedLoss)
}

// followsOtherFailures reports whether most duplicates of a finding's kind came after another email had failed. Among
// the duplicates of any other cause, some do that by chance.
func (j *judgement) followsOtherFailures(f finding) bool {
	if f.id != repeated && f.id != batchRepeated {
		return false
	}
	alike := facts.Filter(j.findings, func(other finding) bool { return other.id == f.id && other.shown() == f.shown() })
	triggered := facts.Filter(alike, func(other finding) bool { return other.trigger != nil })
	return 2*len(triggered) > len(alike)
}

// followsLostStepReply reports whether an email is missing, for no proved cause, after the reply to one of its steps was lost.
func (j *judgement) followsLostStepReply(f finding) bool {
	unprovedLoss := f.mail != nil && f.mail.What == result.MailNotArrived && len(f.shown().usual) > 0
	if !unprovedLoss || !facts.LosesStepReplies(j.Fault) {
		return false
	}
	_, met := j.CaseOf(f.mail.Recipient)
	return met || f.id == jobLost // with a workload, no case names its customer
}

// mayBePaged reports whether nothing explains a missing or extra email that its recipient has not ordered. A customer
// can be on the list of a flood too.
func (j *judgement) mayBePaged(f finding) bool {
	unexplained := []*symptom{missingWithoutFault, missingUnexplained, duplicated, duplicatedByRivals}
	if f.mail == nil || !slices.Contains(unexplained, f.shown()) {
		return false
	}
	if j.Flood != nil && slices.ContainsFunc(f.attempts, j.Bulk) {
		return true
	}
	_, ordered := j.OrderOf(f.mail.Recipient)
	return !ordered && !j.IsStaff[f.mail.Recipient]
}

// forFile words a cause or a remedy without the keys that mailproof.yaml does not have. It is "" for a cause
// that needs such a key.
func forFile(file Settings, text string) string {
	switch {
	case text == failureHidden && !file.Order, text == owedNoEmail && !file.Expect:
		return ""
	case text == tooSlow && !file.Order:
		return slowApplication + "."
	case text == skipCancelled+listReminder && !file.Expect:
		return skipCancelled + "If this one is meant, add expect to the file, and list it there with its subject."
	}
	return text
}
