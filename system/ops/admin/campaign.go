package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/intake/campaign"
	"mailproof/system/platform/httpserver"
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
//	       body: a list, see [campaign.Request] → {"campaign","read","new","known","warnings"}
//	GET    /campaigns/{id}
//	DELETE /campaigns/{id}
func (s *Server) campaignRoutes(mux *http.ServeMux) {
	mux.HandleFunc("GET /campaigns/{id}", s.showCampaign)
	mux.HandleFunc("DELETE /campaigns/{id}", s.stopCampaign)
}

// sent is the answer to a call. After a 400, nothing was stored.
type sent struct {
	Error string `json:"error,omitempty"`
	Line  int    `json:"line,omitempty"` // that has the error
	campaign.Receipt
	*campaign.Report
}

func (s *Server) sendCampaign(w http.ResponseWriter, r *http.Request) {
	req, err := campaignRequest(r)
	if err != nil {
		httpserver.JSON(w, http.StatusBadRequest, sent{Error: err.Error(), Receipt: campaign.Receipt{Campaign: req.ID}})
		return
	}
	receipt, err := s.cfg.Campaigns.Send(r.Context(), req)
	if err == nil {
		httpserver.JSON(w, http.StatusOK, sent{Receipt: receipt, Report: req.Report})
		return
	}
	status, text := s.campaignFailure(err)
	out := sent{Error: text, Receipt: receipt, Report: req.Report}
	var bad *campaign.LineError
	if errors.As(err, &bad) {
		out.Line = bad.Line
	}
	httpserver.JSON(w, status, out)
}

func campaignRequest(r *http.Request) (campaign.Request, error) {
	req := campaign.Request{ID: r.PathValue("id"), Lines: r.Body, Report: &campaign.Report{}}
	kind, params, err := mime.ParseMediaType(r.Header.Get("Content-Type"))
	// Any web page can make a browser send these three.
	if err != nil || kind == "text/plain" || kind == "application/x-www-form-urlencoded" || kind == "multipart/form-data" {
		return req, errors.New("Content-Type must be text/csv (also for TSV and plain addresses), application/x-ndjson or application/json")
	}
	q, err := query(r, "template", "expires_at", "send_after", "dry_run", "headline", "text", "link", "locale", "name", "fields", "encoding", "address_column",
		"ignore_column", "send_if")
	if err != nil {
		return req, err
	}
	req.IgnoreColumns = q["ignore_column"]
	req.SendIf = q["send_if"]
	req.Template, req.Encoding, req.AddressColumn = q.Get("template"), q.Get("encoding"), q.Get("address_column")
	if req.Encoding == "" && strings.HasPrefix(kind, "text/") {
		req.Encoding = params["charset"]
	}
	req.Common = contract.CampaignData{Headline: q.Get("headline"), Text: q.Get("text"), Link: q.Get("link"), Locale: q.Get("locale"), Name: q.Get("name")}
	req.Common.Fields = contract.Fields(q.Get("fields"))
	if q.Has("dry_run") {
		if req.DryRun, err = strconv.ParseBool(cmp.Or(q.Get("dry_run"), "true")); err != nil {
			return req, fmt.Errorf("dry_run is %q, must be true or false", q.Get("dry_run"))
		}
	}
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
	case errors.Is(err, context.Canceled): // a part may be stored, so it is no 400
	case errors.Is(err, campaign.ErrInvalid), errors.Is(err, campaign.ErrBody), errors.As(err, &bad):
		return http.StatusBadRequest, err.Error()
	case errors.Is(err, campaign.ErrStopped), errors.Is(err, delivery.ErrCampaignPurged):
		return http.StatusConflict, err.Error()
	case errors.Is(err, campaign.ErrTempFile):
		s.cfg.Log.Warn("request about a campaign failed", "error", err)
		return http.StatusServiceUnavailable, "nothing was stored: " + campaign.ErrTempFile.Error() + " of notifyd"
	}
	s.cfg.Log.Warn("request about a campaign failed", "error", err)
	return http.StatusServiceUnavailable, "the database or RabbitMQ did not answer in time: repeat the request. " +
		"Nobody gets a second email of this campaign"
}
