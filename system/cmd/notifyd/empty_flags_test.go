package main

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnEmptyTimeIsNoTime(t *testing.T) {
	t.Parallel()
	require.NoError(t, campaignSendCommand(io.Discard).ParseFlags([]string{"--send-after", "", "--expires-at="}))
	require.Error(t, campaignSendCommand(io.Discard).ParseFlags([]string{"--send-after", "tomorrow"}))
}
