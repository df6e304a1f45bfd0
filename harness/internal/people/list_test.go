package people

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/intake/campaign"
	"mailproof/system/render"
)

// dryRun answers as notifyd does over HTTP.
func dryRun(t *testing.T, templates *render.Templates, l list) answer {
	q := l.query.Get
	r := campaign.Request{
		ID: "spring", Template: q("template"), Lines: bytes.NewReader(l.body), Encoding: q("encoding"), AddressColumn: q("address_column"), Report: &campaign.Report{},
		Common: contract.CampaignData{Headline: q("headline"), Text: q("text"), Link: q("link"), Locale: q("locale"), Name: q("name"), Fields: contract.Fields(q("fields"))},
	}
	r.DryRun = true
	r.SendIf = l.query["send_if"]
	receipt, refusal := campaign.New(campaign.Config{Templates: templates}).Send(t.Context(), r)
	said, err := json.Marshal(object{"read": receipt.Read, "opted_out": receipt.OptedOut, "bad_lines": r.Report.BadLines, "warnings": r.Report.Warnings, "error": fmt.Sprint(refusal)})
	require.NoError(t, err)
	if refusal != nil {
		return answer{status: http.StatusBadRequest, text: string(said)}
	}
	return answer{done: true, status: http.StatusOK, text: string(said)}
}

func templates(t *testing.T) *render.Templates {
	all, err := render.LoadTemplates("../../targets/templates")
	require.NoError(t, err)
	return all
}

// A difference here would be a false alarm of the search, or a defect of the system.
func TestDrawnListsAreReadAsTheyAreMeant(t *testing.T) {
	all, valid, invalid := templates(t), 0, 0
	for seed := range uint64(2000) {
		l := drawList(rand.New(rand.NewPCG(seed, 0)), "list")
		got, want := dryRun(t, all, l), l.checked()
		require.True(t, want.met(got), "seed %d, %s\n%q\nmust have %s, has %s", seed, l.query.Encode(), l.body, want.text, got.text)
		valid, invalid = valid+len(l.valid), invalid+len(l.invalid)
	}
	require.Greater(t, min(valid, invalid), 1000)
}

func TestDrawnAudiencesAreReadAsTheyAreMeant(t *testing.T) {
	for seed := range 300 {
		json := seed%3 == 0
		a := drawAudience(newWriter(rand.New(rand.NewPCG(uint64(seed), 0)), "list"), statusColumns()[seed%len(statusColumns())], json)
		var report campaign.Report
		var left []reader
		in := campaign.AddressList{Lines: bytes.NewReader(a.body), Encoding: a.query.Get("encoding"), AddressColumn: a.query.Get("address_column")}
		require.NoError(t, in.Read(t.Context(), &report, func(address string) error {
			left = append(left, reader{address: address})
			return nil
		}), "%q", a.body)
		require.Equal(t, strings.ToLower(fmt.Sprint(a.left)), strings.ToLower(fmt.Sprint(left)), "%q", a.body)
		require.Equal(t, len(a.invalid), report.Bad, "%q", a.body)
	}
}

func TestRefusedListsAreRefused(t *testing.T) {
	all := templates(t)
	for _, c := range refusedLists() {
		if l := c.list("list"); !l.query.Has("expires_at") {
			got := dryRun(t, all, l)
			require.True(t, refused(http.StatusBadRequest, c.named).met(got), "%.100q: no %q in %s", c.body, c.named, got.text)
		}
	}
}
