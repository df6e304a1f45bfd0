package unsubscribe

import (
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/internal/testwait"
	"mailproof/system/platform/httpserver"
)

func TestAClickWaitsForNoReportAndNoScanner(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	server, err := httpserver.Listen(t.Context(), httpserver.Config{Addr: "127.0.0.1:0", AtOnce: 1, Log: b.Log})
	require.NoError(t, err)
	reporting := make(chan struct{})
	mux := http.NewServeMux()
	var arrived atomic.Int32
	links := b.On(server)
	mux.HandleFunc("/unsubscribe", func(w http.ResponseWriter, r *http.Request) {
		arrived.Add(1)
		links.ServeHTTP(w, r)
	})
	mux.Handle("/report", server.Public(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		close(reporting)
		<-t.Context().Done()
	})))
	ended := make(chan error, 1)
	go func() { ended <- server.Run(t.Context(), mux, time.Second) }()
	t.Cleanup(func() { require.NoError(t, <-ended) })
	get := func(path string) {
		if response, err := http.Get("http://" + server.Addr() + path); err == nil {
			_ = response.Body.Close()
		}
	}

	go get("/report")
	<-reporting
	tx, err := b.Links.DB.Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = tx.Rollback(t.Context()) }()
	_, err = tx.Exec(t.Context(), `LOCK unsigned_campaigns`)
	require.NoError(t, err)
	scanners := 2 * b.Links.DB.Stat().MaxConns()
	for range scanners {
		go get("/unsubscribe?" + unsigned("spring", "binh@example.test"))
	}
	testwait.Until(t, func() bool { return arrived.Load() == scanners }, "all scanners have arrived")
	testwait.Until(t, func() bool { return b.Links.DB.Stat().AcquiredConns() > viewPlaces }, "a scanner waits for the lock")

	response, err := http.Post("http://"+server.Addr()+"/unsubscribe?"+b.signed("anna@example.test"), "", nil)
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	require.Equal(t, http.StatusOK, response.StatusCode)
	require.True(t, b.isSuppressed("anna@example.test"))
}

func TestEachResultIsCounted(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	var counted []string
	b.Count = func(result string) { counted = append(counted, result) }
	link := b.signed("anna@example.test")
	for _, query := range []string{link, link + "0", ""} {
		b.post(query)
		b.ask(http.MethodGet, query, "", "")
	}
	b.Links.DB.Close()
	b.post(link)
	require.Equal(t, []string{"stored", "shown", "refused", "not-shown", "refused", "not-shown", "failed"}, counted)
}

func TestNeighbouringStepsOfAKeyChangeAcceptEachOthersLinks(t *testing.T) {
	t.Parallel()
	before := newBench(t)
	var stored string
	require.NoError(t, before.Links.DB.QueryRow(t.Context(), readKey).Scan(&stored))
	for _, keys := range [][]string{{stored, "first"}, {"first", stored}, {"first", "second"}, {"second", "first"}} {
		after := before
		after.Links = &Links{DB: before.Links.DB, Keys: keys}
		require.NoError(t, after.Links.Load(t.Context()))
		require.Equal(t, http.StatusOK, before.post(after.signed("anna@example.test")), keys)
		require.Equal(t, http.StatusOK, after.post(before.signed("anna@example.test")), keys)
		before = after
	}
}
