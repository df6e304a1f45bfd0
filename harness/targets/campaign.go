package targets

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/overdue"
)

// Campaigns is the marketer who submits and stops campaigns at notifyd, and the reader who unsubscribes.
type Campaigns struct {
	api   api
	model *Model
}

// CampaignResult is what the mail service says of a call: Read emails were read,
// New of them have a row since, Known had one before.
type CampaignResult struct {
	Read  int `json:"read"`
	New   int `json:"new"`
	Known int `json:"known"`
}

// CampaignRequest is one call for a campaign's emails.
type CampaignRequest struct {
	ID         string
	ExpiresAt  time.Time // zero: none
	SendAfter  time.Time // zero: at once
	Recipients iter.Seq[string]
	// Process that is asked, "" for the first that listens.
	Process string
}

// Submit asks the mail service for one marketing email to each recipient, in
// one streamed call, and returns the reason of an outcome other than ok. It is
// repeated by the caller after an unknown outcome, with the same recipients: each
// gets one email per campaign. evidence.OpFail means that no email was accepted.
func (m *Campaigns) Submit(ctx context.Context, c CampaignRequest) (CampaignResult, evidence.OpOutcome, error) {
	addr := m.addr(c.Process)
	if addr == "" {
		return CampaignResult{}, evidence.OpFail, errors.New("no process of the mail service listens")
	}
	body, writer := io.Pipe()
	written := make(chan struct{})
	go func() { defer close(written); _ = writer.CloseWithError(writeLines(writer, c, m.model.offers(c.ID))) }()
	defer func() { _ = body.Close(); <-written }() // ends the writer when the answer came early
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+addr+"/campaigns/"+url.PathEscape(c.ID)+"/mails?"+c.query(), body)
	if err != nil {
		return CampaignResult{}, evidence.OpFail, fmt.Errorf("campaign %s: %w", c.ID, err)
	}
	req.Header.Set("Content-Type", "application/x-ndjson")
	resp, err := streaming().Do(req)
	if err != nil {
		outcome := evidence.OpUnknown
		if neverSent(err) {
			outcome = evidence.OpFail
		}
		return CampaignResult{}, outcome, fmt.Errorf("campaign %s: %w", c.ID, err)
	}
	defer func() { _ = resp.Body.Close() }() // only read
	return campaignAnswer(c.ID, resp)
}

func campaignAnswer(id string, resp *http.Response) (CampaignResult, evidence.OpOutcome, error) {
	var answer struct {
		CampaignResult
		Error string `json:"error"`
	}
	err := json.NewDecoder(resp.Body).Decode(&answer)
	switch {
	case err == nil && resp.StatusCode == http.StatusOK:
		return answer.CampaignResult, evidence.OpOK, nil
	case err == nil && answer.Error != "" && answer.Read == 0 && resp.StatusCode < 500:
		return answer.CampaignResult, evidence.OpFail, fmt.Errorf("campaign %s: %s: %s", id, resp.Status, answer.Error)
	default:
		return answer.CampaignResult, evidence.OpUnknown, fmt.Errorf("campaign %s: %s: %s", id, resp.Status, answer.Error)
	}
}

// streaming is a client without the time limit of a customer's request. Its
// answer may come before the body is written: a refused campaign.
func streaming() *http.Client {
	return &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
}

func (c CampaignRequest) query() string {
	q := url.Values{"template": {offerTemplate}}
	if !c.ExpiresAt.IsZero() {
		q.Set("expires_at", c.ExpiresAt.Format(time.RFC3339Nano))
	}
	if !c.SendAfter.IsZero() {
		q.Set("send_after", c.SendAfter.Format(time.RFC3339Nano))
	}
	return q.Encode()
}

// WriteCampaign writes the lines that [Campaigns.Submit] sends.
func WriteCampaign(w io.Writer, c CampaignRequest) error { return writeLines(w, c, offers(c.ID)) }

func writeLines(w io.Writer, c CampaignRequest, versions []offerData) error {
	out := bufio.NewWriterSize(w, 64<<10)
	enc := json.NewEncoder(out)
	for to := range c.Recipients {
		if err := enc.Encode(map[string]any{"to": to, "data": offerTo(versions, to)}); err != nil {
			return err
		}
	}
	return out.Flush()
}

// Stop sets the campaign's flag: what is not claimed yet is not sent.
func (m *Campaigns) Stop(ctx context.Context, id string) evidence.OpOutcome {
	addr := m.addr("")
	if addr == "" {
		return evidence.OpFail
	}
	resp, err := campaignCall(ctx, http.MethodDelete, addr, id)
	if err != nil {
		if neverSent(err) {
			return evidence.OpFail
		}
		return evidence.OpUnknown
	}
	defer func() { _ = resp.Body.Close() }() // the status says it
	if resp.StatusCode != http.StatusOK {
		return evidence.OpUnknown
	}
	return evidence.OpOK
}

// Total is how many emails of a campaign the mail service has a row of.
func (m *Campaigns) Total(ctx context.Context, id string) (int, error) {
	addr := m.addr("")
	if addr == "" {
		return 0, errors.New("no process of the mail service listens")
	}
	var c struct{ Total int }
	wait := overdue.Begin(overdue.Response)
	err := CallJSON(ctx, streaming(), http.MethodGet, "http://"+addr+"/campaigns/"+url.PathEscape(id), nil, nil, &c)
	return c.Total, wait.Ended(ctx, err)
}

func campaignCall(ctx context.Context, method, addr, id string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://"+addr+"/campaigns/"+url.PathEscape(id), nil)
	if err != nil {
		return nil, err
	}
	return streaming().Do(req)
}

// addr is where a notifyd listens: the named one, else the first.
func (m *Campaigns) addr(process string) string {
	if process != "" {
		return m.api.services.Addr(process)
	}
	for _, addr := range m.api.services.addresses("notifyd") {
		if listening := addr(); listening != "" {
			return listening
		}
	}
	return ""
}

// UseLink opens the path and query of a link to unsubscribe, as a proxy passes it on to the mail service. With
// click it posts as a mail program does (RFC 8058); without, it only reads, as a scanner does.
func (m *Campaigns) UseLink(ctx context.Context, o *evidence.Op, uri string, click bool) {
	method, body := http.MethodGet, any(nil)
	if click {
		method, body = http.MethodPost, "List-Unsubscribe=One-Click"
	}
	m.api.call(ctx, o, method, m.api.services.PublicAddr(), uri, body)
}
