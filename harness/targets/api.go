package targets

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"mailproof/harness/evidence"
)

// api calls the HTTP API of the services for a customer.
type api struct {
	http     *http.Client
	services *Services
}

// next returns the address of the service's process whose turn it is, "" if none listens.
func (a api) next(service string) string { return a.services.nextOf(service, (*program).addr) }

// call sets the outcome of o. An error of the server leaves it unknown.
func (a api) call(ctx context.Context, o *evidence.Op, method, addr, path string, body any) (status int, said []byte) {
	status, said, err := a.exchange(ctx, method, addr, path, body)
	switch {
	case errors.Is(err, errNobodyListens) || neverSent(err):
		o.Outcome, o.Err = evidence.OpFail, err.Error()
	case err != nil:
		o.Outcome, o.Err = evidence.OpUnknown, err.Error()
	case status < http.StatusMultipleChoices:
		o.Outcome = evidence.OpOK
	case status < http.StatusInternalServerError:
		o.Outcome, o.Code, o.Err = evidence.OpFail, status, fmt.Sprintf("%d %.200s", status, said)
	default:
		o.Outcome, o.Err = evidence.OpUnknown, fmt.Sprintf("%d %.200s", status, said)
	}
	return status, said
}

var errNobodyListens = errors.New("no process of the mail service listens")

func (a api) exchange(ctx context.Context, method, addr, path string, body any) (status int, said []byte, err error) {
	if addr == "" {
		return 0, nil, errNobodyListens
	}
	var raw []byte
	kind := "application/json"
	if form, ok := body.(string); ok {
		raw, kind = []byte(form), "application/x-www-form-urlencoded"
	} else if given, ok := body.([]byte); ok {
		raw = given
	} else if body != nil {
		if raw, err = json.Marshal(body); err != nil {
			return 0, nil, err
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://"+addr+path, bytes.NewReader(raw))
	if err != nil {
		return 0, nil, err
	}
	req.Header.Set("Content-Type", kind)
	resp, err := a.http.Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer func() { _ = resp.Body.Close() }() // only read
	if said, err = io.ReadAll(io.LimitReader(resp.Body, maxLine)); err != nil {
		return 0, nil, err
	}
	return resp.StatusCode, said, nil
}
