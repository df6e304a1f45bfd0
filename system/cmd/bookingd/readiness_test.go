package main

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"mailproof/system/booking"
	"mailproof/system/platform/httpserver"
)

func TestReadinessGivesNoReasonWithoutTheToken(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	server, err := httpserver.Listen(t.Context(), httpserver.Config{Addr: "127.0.0.1:0", Token: "0123456789abcdef", Refuse: booking.Refuse, Log: log})
	require.NoError(t, err)
	routes := handler(server, nil, prometheus.NewRegistry(), func(context.Context) error { return errors.New("user=shop") }, log)
	done := make(chan error, 1)
	go func() { done <- server.Run(t.Context(), routes, time.Minute) }()
	t.Cleanup(func() { require.NoError(t, <-done) })

	status, body := get(t, "http://"+server.Addr()+"/readyz")
	require.Equal(t, http.StatusServiceUnavailable, status)
	require.NotContains(t, body, "shop")
}
