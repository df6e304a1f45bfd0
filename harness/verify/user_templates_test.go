package verify

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
)

// refund is a request for the user's template, and the attempt that is right for it.
func refund(id int64, name, order string) (evidence.Op, *evidence.Attempt) {
	file := []byte("%PDF " + order)
	o := evidence.Op{
		Name: evidence.OpNotify, Key: "request:refund-" + order, Recipient: name + "@customers.test", Intended: 1, Call: 1, Return: 1,
		Outcome: evidence.OpOK, Terms: evidence.Terms{Way: evidence.ByHTTP},
		Email: &evidence.Email{
			Template: "refund", Values: []string{name, order}, Files: []string{evidence.FileSum(file)},
			Headers: map[string]string{"From": "shop@example.test", "To": evidence.TheRecipient, "X-Dedupe-Key": evidence.TheKey, "Content-Type": "multipart/alternative"},
		},
	}
	return o, &evidence.Attempt{
		ID: id, Transport: "smtp", Key: o.Key, Sender: "shop@example.test", Recipient: o.Recipient, From: 2, DotAt: 2, To: 2, Stored: true,
		Subject: "Refund " + order, Texts: []string{"Dear " + name + ", see you in Paris.", "<p>Dear " + name + "</p>"},
		Parts: []string{evidence.AttachmentPart("receipt.pdf", "application/pdf", file)},
		Headers: map[string][]string{
			"From": {"shop@example.test"}, "To": {o.Recipient}, "X-Dedupe-Key": {o.Key}, "Content-Type": {"multipart/mixed"},
			"Date": {"Sun, 01 Mar 2026 12:00:00 +0000"},
		},
	}
}

func TestAnEmailOfTheUsersTemplateIsCheckedWithoutItsWording(t *testing.T) {
	t.Parallel()
	type run struct {
		meta *evidence.Meta
		op   *evidence.Op
		sent *evidence.Attempt
	}
	for name, c := range map[string]struct {
		change  func(run)
		verdict Verdict
		found   string
	}{
		"right, with a word of the template that is another's name": {func(run) {}, Pass, ""},
		"a file of the user's system":                               {func(r run) { r.sent.Parts = append(r.sent.Parts, "attachment") }, Pass, ""},
		"a part of its own value, which is another's value":         {func(r run) { r.op.Email.Values[1], r.sent.Subject = "10020", "1002" }, Pass, ""},
		"another's value in the subject":                            {func(r run) { r.sent.Subject = "Refund 1002" }, Fail, `"1002", which is a value of request:refund-1002`},
		"another's value in the text":                               {func(r run) { r.sent.Texts[0] = "Dear ZOËY" }, Fail, `"zoëy"`},
		"another's value in the HTML":                               {func(r run) { r.sent.Texts[1] = "<p>Zo&euml;y</p>" }, Fail, `"zoëy"`},
		"another's value in a link":                                 {func(r run) { r.sent.Texts[0] = "https://shop.test/?o=A%201002" }, Fail, `"1002"`},
		"another recipient":                                         {func(r run) { r.sent.Headers["To"] = []string{"eve@customers.test"} }, Fail, "header To"},
		"another key":                                               {func(r run) { r.sent.Headers["X-Dedupe-Key"] = []string{"k"} }, Fail, "header X-Dedupe-Key"},
		"a lost attachment":                                         {func(r run) { r.sent.Parts = nil }, Fail, "lacks the attachment"},
		"a template that the user did not give":                     {func(r run) { r.op.Email.Template = "ticket-confirmed" }, Fail, "the subject"},
		"only the SMS is the user's":                                {func(r run) { r.meta.UserTemplates.Names = []string{evidence.SMSTemplate("refund")} }, Fail, "the subject"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			meta := &evidence.Meta{
				Scenario: "s", Policy: "at-most-once", Server: "plain", Wall: time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC),
				UserTemplates: evidence.UserTemplates{Names: []string{"refund"}, Words: evidence.Words("Refund {{.order}} Dear {{.name}}, see you in Paris.")},
			}
			anna, sent := refund(1, "anna", "1001")
			zoey, _ := refund(2, "zoëy", "1002")
			paris, _ := refund(3, "paris", "1003")
			c.change(run{meta, &anna, sent})
			h := evidence.FromRecords([]evidence.Record{
				{T: 1, Kind: evidence.KindMeta, Meta: meta},
				anna.Record(), zoey.Record(), paris.Record(),
				{T: 2, Kind: evidence.KindAttempt, Attempt: sent},
				{T: 3, Kind: evidence.KindFinal, Final: &evidence.Final{}},
			})
			findings := contentAndRecipient.Evaluate(NewEvidence(h, ColumnsOf(h)), &Figures{}).Findings
			if c.verdict == Pass {
				require.Empty(t, findings)
				return
			}
			require.Len(t, findings, 1)
			require.Equal(t, c.verdict, findings[0].Verdict)
			require.Contains(t, findings[0].Text, c.found)
		})
	}
}

func TestARefusedRequestForTheUsersTemplateMakesTheRunInvalid(t *testing.T) {
	t.Parallel()
	accepted, sent := refund(1, "anna", "1001")
	answered := func(code int) evidence.Op {
		o := accepted
		o.Outcome, o.Code, o.Err = evidence.OpFail, code, "the field amount is missing"
		return o
	}
	produced := accepted
	produced.Terms.Way = evidence.ByKafka
	parked := []evidence.Alert{{Kind: "event-parked", Key: accepted.Key}}
	const refused, wrongly, lost = "invalid content-and-recipient", "fail mistakes-are-refused", "fail nothing-lost"
	for name, c := range map[string]struct {
		ops       []evidence.Op
		alerts    []evidence.Alert
		isSent    bool
		isBuiltIn bool
		found     string
		text      string
	}{
		"over HTTP":                   {ops: []evidence.Op{answered(400)}, found: refused, text: "refund was refused: the field amount is missing"},
		"too large":                   {ops: []evidence.Op{answered(413)}, found: refused},
		"over Kafka":                  {ops: []evidence.Op{produced}, alerts: parked, found: refused, text: "refund was parked"},
		"over HTTP and over Kafka":    {ops: []evidence.Op{answered(400), produced}, alerts: parked, found: refused, text: "the field amount is missing"},
		"a conflict":                  {ops: []evidence.Op{answered(409)}, found: wrongly},
		"only its repeat":             {ops: []evidence.Op{accepted, answered(400)}, isSent: true, found: wrongly},
		"refused, and sent by Kafka":  {ops: []evidence.Op{answered(400), produced}, isSent: true, found: wrongly},
		"accepted, and then parked":   {ops: []evidence.Op{accepted, produced}, alerts: parked, found: lost},
		"dropped without an alert":    {ops: []evidence.Op{produced}, found: lost},
		"a built-in template":         {ops: []evidence.Op{answered(400)}, isBuiltIn: true, found: wrongly},
		"a built-in template, parked": {ops: []evidence.Op{produced}, alerts: parked, isBuiltIn: true, found: lost},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			meta := &evidence.Meta{Scenario: "s", Policy: "at-most-once", Server: "plain", Wall: time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)}
			if !c.isBuiltIn {
				meta.UserTemplates.Names = []string{"refund"}
			}
			records := []evidence.Record{{T: 1, Kind: evidence.KindMeta, Meta: meta}}
			for _, o := range c.ops {
				records = append(records, o.Record())
			}
			if c.isSent {
				records = append(records, evidence.Record{T: 2, Kind: evidence.KindAttempt, Attempt: sent})
			}
			h := evidence.FromRecords(append(records, evidence.Record{T: 3, Kind: evidence.KindFinal, Final: &evidence.Final{Alerts: c.alerts}}))
			e := NewEvidence(h, ColumnsOf(h))
			var findings []Finding
			for _, check := range []Check{contentAndRecipient, mistakesAreRefused, nothingLost} {
				findings = append(findings, check.Evaluate(e, &Figures{}).Findings...)
			}
			require.Len(t, findings, 1)
			require.Equal(t, c.found, string(findings[0].Verdict)+" "+findings[0].Invariant)
			require.Contains(t, findings[0].Text, c.text)
		})
	}
}

func TestOnlyARunOfNotificationsAloneGoesWithoutTheChecksOfBookings(t *testing.T) {
	t.Parallel()
	planned := map[string]string{evidence.ParamOnlyNotifications: "true"}
	chosen := func(params map[string]string, ops ...evidence.Op) (names []string) {
		config := newSystemConfig(&evidence.Meta{Params: params}, nil)
		for _, c := range withSubject(config, ops, []Check{outboxAtomicity, reportedStatusIsTrue, keyDiscipline}) {
			names = append(names, c.Name)
		}
		return names
	}
	notify := evidence.Op{Name: evidence.OpNotify}
	require.Equal(t, []string{"key-discipline"}, chosen(planned, notify))
	require.Equal(t, []string{"reported-status-is-true", "key-discipline"}, chosen(planned, notify, evidence.Op{Name: "ask", Answer: "sent"}))
	require.Len(t, chosen(planned, notify, evidence.Op{Name: "confirm"}), 3, "a fault has added a customer")
	require.Len(t, chosen(nil, notify), 3, "a saved run keeps its verdict")
}
