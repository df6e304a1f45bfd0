package provider

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"mailproof/system/contract/address"
)

// ResendConfig describes one account of Resend.
type ResendConfig struct {
	// URL of the API without /emails: https://api.resend.com. Plain http is only
	// allowed to a loopback address, since the key would travel in the clear.
	URL    string
	APIKey string
	// UserAgents name process and worker, one for each request that may be in progress at a time.
	// Resend rejects a request without one.
	UserAgents []string
	// SendTimeout, default 30 s, limits one Send (OB-02).
	SendTimeout time.Duration
}

// ResendSender sends over Resend's HTTP API: POST /emails, one email per request,
// because an idempotency key covers a batch as a whole.
//
// Message.Bytes is the JSON body of the request, as [Renderer.RenderResend] made
// it. It is sent byte for byte, so that a repetition under the same key is never
// taken for another email (409 invalid_idempotent_request).
type ResendSender struct {
	api
	key string
}

var _ EmailSender = (*ResendSender)(nil)

// NewResendSender makes a sender. It connects when the first email is sent.
func NewResendSender(cfg ResendConfig) (*ResendSender, error) {
	u, err := parseAPIURL("Resend", cfg.URL)
	if err != nil {
		return nil, err
	}
	s := &ResendSender{api: api{url: u.JoinPath("emails").String(), timeout: cfg.SendTimeout, classify: ClassifyResend}, key: cfg.APIKey}
	if err := s.connect("Resend", cfg.UserAgents); err != nil {
		return nil, err
	}
	if cfg.APIKey == "" || strings.ContainsFunc(cfg.APIKey, notInKey) {
		return nil, errors.New("the API key of Resend: need printable ASCII without spaces")
	}
	return s, nil
}

// Send implements [EmailSender]. See [ClassifyResend] for the meaning of answers.
func (s *ResendSender) Send(ctx context.Context, m Message, beforeCommit func() error) (string, error) {
	if err := checkRequest(m); err != nil {
		return "", &PermanentError{Failure{Stage: StageRender, Err: err}}
	}
	return s.send(ctx, http.Header{
		"Authorization": {"Bearer " + s.key}, "Idempotency-Key": {m.IdempotencyKey}, "Content-Type": {"application/json"},
	}, &requestBody{rest: m.Bytes, held: 1, beforeCommit: beforeCommit}) // no server acts on half a JSON document
}

func checkRequest(m Message) error {
	if _, err := ParseAddress(address.Trim(m.To)); err != nil {
		return fmt.Errorf("recipient: %w", err)
	}
	if err := CheckKey(m.IdempotencyKey); err != nil {
		return err
	}
	if len(m.Bytes) < 2 || m.Bytes[0] != '{' {
		return errors.New("the stored email is no request of the Resend API: it was rendered for another transport")
	}
	return nil
}

// Close implements [EmailSender].
func (s *ResendSender) Close() error {
	s.closed.Store(true)
	return nil
}

// resendError is the body of a refusal.
type resendError struct {
	Name    string `json:"name"`
	Message string `json:"message"`
}

// ClassifyResend says what an answer of POST /emails means for the email. whole
// is false if the server cannot have had the whole request.
//
//	2xx with an id              accepted
//	2xx without one             ambiguous
//	about the rate (429)        transient and free, with its Retry-After
//	about the account           sender rejected: key, permission, domain, quota, URL
//	408 425 503                 transient; 503 free, with its Retry-After
//	409 concurrent, locked      transient: the other request decides
//	409 invalid_idempotent      ambiguous, see below
//	other 4xx                   permanent
//	500 502 504, all other      ambiguous; transient when the request was not whole
//
// 409 invalid_idempotent_request says that the key came with another body
// before. This system stores the bytes before the first attempt and never changes
// them, so somebody else may have sent an email under this key. The outcome is
// unknown, and a person looks at it.
func ClassifyResend(status int, h http.Header, body []byte, whole bool) (string, error) {
	var said resendError
	_ = json.Unmarshal(body, &said) // a proxy's page has no name: the status decides
	text := strings.TrimSpace(said.Name + ": " + errorLine(said.Message))
	if said.Name == "" {
		text = cmp.Or(http.StatusText(status), "no name")
	}
	f := Failure{Stage: StageResponse, Code: status, Err: errors.New(text), RetryAfter: retryAfter(h)}
	switch r := rowOf(f, "", ""); {
	case status/100 == 2 && whole:
		return resendAccepted(f, body)
	case r.about != AboutEmail:
		return "", r.refusal(f)
	case status == 503, status == 408, status == 425:
		f.Unavailable = status == 503
		f.Free = f.Unavailable
		return "", &TransientError{f}
	case status == 409 && said.Name == "invalid_idempotent_request":
		return "", &AmbiguousError{f}
	case status == 409:
		return "", &TransientError{f}
	case status/100 == 4:
		return "", &PermanentError{f}
	case !whole:
		return "", &TransientError{f}
	default:
		return "", &AmbiguousError{f}
	}
}

func resendAccepted(f Failure, body []byte) (string, error) {
	var got struct {
		ID string `json:"id"`
	}
	if err := json.Unmarshal(body, &got); err != nil {
		f.Err = fmt.Errorf("the response is no JSON: %w", err)
		return "", &AmbiguousError{f}
	}
	if strings.TrimSpace(got.ID) == "" {
		f.Err = errors.New("the response holds no id")
		return "", &AmbiguousError{f}
	}
	return got.ID, nil
}

// retryAfter reads Retry-After in seconds (RFC 9110 10.2.3); a date is not what
// the API sends.
func retryAfter(h http.Header) time.Duration {
	n, err := strconv.Atoi(h.Get("Retry-After"))
	if err != nil || n < 0 {
		return 0
	}
	return min(time.Duration(n)*time.Second, 24*time.Hour)
}
