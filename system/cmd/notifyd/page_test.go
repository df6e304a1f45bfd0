package main

import (
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
)

// replayOnPage submits the first form of a screen of the support page.
func (n *process) replayOnPage(t *testing.T, screen string) {
	t.Helper()
	status, html := n.get("/support/" + screen)
	require.Equal(t, http.StatusOK, status, html)
	_, first, _ := strings.Cut(html, "<details")
	first, _, _ = strings.Cut(first, "</details>")
	form := url.Values{}
	for _, m := range regexp.MustCompile(`name="(\w+)" value="([^"]*)"`).FindAllStringSubmatch(first, -1) {
		form.Set(m[1], m[2])
	}
	form.Set("actor", "olga")
	form.Set("why", "repaired")
	resp, err := http.PostForm("http://"+n.addr+"/support/"+screen, form)
	require.NoError(t, err)
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	require.Equal(t, http.StatusOK, resp.StatusCode, string(body))
	// The notice of a replay shows only until its outcome is known, so the redirect is what confirms it.
	require.Equal(t, "replay", resp.Request.URL.Query().Get("done"), string(body))
}

func TestPageReplaysAParkedEventAndItsDeadEmail(t *testing.T) {
	t.Parallel()
	p := newPlace(t, smtp.Options{Rules: []smtp.Rule{smtp.On(smtp.StageRcpt, smtp.Reply).Code(550).To("b1@*").First(1).Rule()}})
	p.rejects("INSERT", "notifications", "b1")
	n := p.start(nil)
	p.produce(p.confirmed("b1"))
	p.sendOthers()
	_, html := n.get("/support/?q=b1")
	require.Contains(t, html, "parked event 1")

	p.exec(`DROP TRIGGER reject_b1 ON notifications`)
	n.replayOnPage(t, "parked")
	p.awaitState("ticket:b1", "DEAD")
	p.awaitEmpty(1)
	n.replayOnPage(t, "message?key=ticket:b1")
	p.awaitState("ticket:b1", "SENT")
	p.awaitEmpty(0)
}
