package rabbitmq

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestChannelsTimeOutUpToVersion42(t *testing.T) {
	for _, version := range []string{"3.10.8", "4.2.5", ""} {
		require.True(t, channelsTimeOut(version), version)
	}
	for _, version := range []string{"4.3.0", "4.10.1", "5.0.0-rc.1"} {
		_, err := (&Cluster{version: version}).TimeOutConsumers(t.Context(), "/", "tickets")
		require.ErrorIs(t, err, errors.ErrUnsupported, version)
	}
}
