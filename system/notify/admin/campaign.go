package admin

import (
	"context"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"net/url"
	"time"

	"mailproof/system/httpserver"
	"mailproof/system/notify/campaign"
)

// Campaigns accepts, shows and stops marketing campaigns: see [campaign.Service].
type Campaigns interface {
	Send(ctx context.Context, r campaign.Request) (campaign.Receipt, error)
	Show(ctx context.Context, id string) (campaign.State, error)
	Stop(ctx context.Context, id string) error
}

// campaignRoutes serves the operations of the command campaign.
//
//	POST   /campaigns/{id}/mails?template=offer&expires_at=…&send_after=…
//	       body: JSON lines {"to":"a@x","data":{…}} → {"campaign","read","new","known"}
//	GET    /campaigns/{id}
//	DELETE /campaigns/{id}
func (s *Server) campaignRoutes(mux *http.ServeMux) {
	mux.HandleFunc("GET /campaigns/{id}", s.showCampaign)
	mux.HandleFunc("DELETE /campaigns/{id}", s.stopCampaign)
}

const jsonLines = "application/x-ndjson"

// partial is the answer to a call of which only the first lines were accepted.
type partial struct {
	Error string `json:"error"`
	Line  int    `json:"line,omitempty"` // that has the error
	campaign.Receipt
}

func (s *Server) sendCampaign(w http.ResponseWriter, r *http.Request) {
	req, err := campaignRequest(r)
	if err != nil {
		httpserver.JSON(w, http.StatusBadRequest, partial{Error: err.Error(), Receipt: campaign.Receipt{Campaign: req.ID}})
		return
	}
	receipt, err := s.cfg.Campaigns.Send(r.Context(), req)
	if err == nil {
		httpserver.JSON(w, http.StatusOK, receipt)
		return
	}
	status, text := s.campaignFailure(err)
	out := partial{Error: text, Receipt: receipt}
	var bad *campaign.LineError
	if errors.As(err, &bad) {
		out.Line = bad.Line
	}
	httpserver.JSON(w, status, out)
}

func campaignRequest(r *http.Request) (campaign.Request, error) {
	req := campaign.Request{ID: r.PathValue("id"), Lines: r.Body}
	kind, _, err := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if err != nil || kind != jsonLines {
		return req, errors.New("Content-Type must be " + jsonLines)
	}
	q, err := query(r, "template", "expires_at", "send_after")
	if err != nil {
		return req, err
	}
	req.Template = q.Get("template")
	if req.ExpiresAt, err = optionalTime(q, "expires_at"); err != nil {
		return req, err
	}
	req.SendAfter, err = optionalTime(q, "send_after")
	return req, err
}

func optionalTime(q url.Values, name string) (*time.Time, error) {
	text := q.Get(name)
	if text == "" {
		return nil, nil
	}
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return nil, fmt.Errorf("%s is %q, must be a time such as 2026-12-24T18:00:00Z (RFC 3339)", name, text)
	}
	return &at, nil
}

func (s *Server) showCampaign(w http.ResponseWriter, r *http.Request) {
	state, err := s.cfg.Campaigns.Show(r.Context(), r.PathValue("id"))
	if err != nil {
		s.refuseCampaign(w, err)
		return
	}
	httpserver.JSON(w, http.StatusOK, state)
}

func (s *Server) stopCampaign(w http.ResponseWriter, r *http.Request) {
	if err := s.cfg.Campaigns.Stop(r.Context(), r.PathValue("id")); err != nil {
		s.refuseCampaign(w, err)
		return
	}
	s.showCampaign(w, r)
}

func (s *Server) refuseCampaign(w http.ResponseWriter, err error) {
	status, text := s.campaignFailure(err)
	httpserver.JSON(w, status, failed{Error: text})
}

func (s *Server) campaignFailure(err error) (status int, text string) {
	var bad *campaign.LineError
	switch {
	case errors.Is(err, campaign.ErrInvalid), errors.Is(err, campaign.ErrBody), errors.As(err, &bad):
		return http.StatusBadRequest, err.Error()
	case errors.Is(err, campaign.ErrStopped):
		return http.StatusConflict, err.Error()
	}
	s.cfg.Log.Warn("request about a campaign failed", "error", err)
	return http.StatusServiceUnavailable, "the database or RabbitMQ did not answer in time: repeat the request. " +
		"Nobody gets a second email of this campaign while the row of the first is kept (NOTIFYD_RETENTION)"
}
