package resendapi

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
)

// offer is like an email of the harness's campaigns.
var offer = mailWith(`"subject":"Ưu đãi tối nay","html":"` + strings.Repeat("<p>Two seats for one.</p>", 60) + `",
	"tags":[{"name":"key","value":"Y2FtcGFpZ246c3ByaW5nOjE"}],
	"headers":{"Auto-Submitted":"auto-generated","X-Dedupe-Key":"campaign:spring:1","List-Unsubscribe-Post":"List-Unsubscribe=One-Click",
	"List-Unsubscribe":"<https://shop.test/unsubscribe?key=campaign%3Aspring%3A1&sig=0123456789abcdef0123456789abcdef>"}`)

func BenchmarkSendOffer(b *testing.B) {
	c := start(b, Options{})
	for i := 0; b.Loop(); i++ {
		c.ok(c.do("POST", "/emails", offer, "Idempotency-Key", strconv.Itoa(i)))
	}
}

func BenchmarkSendOfferWithWebhooks(b *testing.B) {
	arrived := make(chan struct{}, 2)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		arrived <- struct{}{}
	}))
	b.Cleanup(receiver.Close)
	c := start(b, Options{})
	c.subscribe(receiver.URL, "email.sent", "email.delivered")
	for i := 0; b.Loop(); i++ {
		c.ok(c.do("POST", "/emails", offer, "Idempotency-Key", strconv.Itoa(i)))
		<-arrived
		<-arrived
	}
}

func BenchmarkReadOffer(b *testing.B) {
	c := start(b, Options{})
	c.ok(c.do("POST", "/emails", offer))
	row := c.last().ID
	for b.Loop() {
		c.srv.Mail(row)
	}
}
