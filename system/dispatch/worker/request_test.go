package worker

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/dispatch/budget"
)

func TestUrgentLanesGoFirstAtTheBudget(t *testing.T) {
	t.Parallel()
	var classes []budget.Class
	for _, kind := range contract.MailTypes() {
		classes = append(classes, (&Worker{cfg: Config{Type: kind}}).class())
	}
	require.Equal(t, []budget.Class{budget.Ticket, budget.Marketing, budget.Ticket, budget.Urgent, budget.Ticket, budget.Urgent}, classes)
}

func TestARequestIsNotRenderedWithoutItsAttachments(t *testing.T) {
	t.Parallel()
	r := contract.Request{Key: "i", Template: "invoice", Locale: "de", Data: `{"total":19.90}`, Attachments: []contract.Attachment{{Filename: "a.pdf"}}}
	_, stored, err := r.Stored()
	require.NoError(t, err)
	payload, err := json.Marshal(stored)
	require.NoError(t, err)
	row := delivery.Row{DedupeKey: contract.RequestKey(r.Key), Type: r.Type(), Payload: payload}
	_, err = RenderingOf(row)
	require.ErrorContains(t, err, "0 of its 1 attachments")

	row.Attachments = r.Attachments
	in, err := RenderingOf(row)
	require.NoError(t, err)
	require.Equal(t, []string{"invoice", "de", `{"total":"19.90"}`}, []string{in.Template, in.Locale, string(in.Fields)})
	require.Equal(t, r.Attachments, in.Attachments)
}
