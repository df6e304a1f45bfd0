package containers

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestComposeAndTheManualNameTheKafkaThatSetupInstalls(t *testing.T) {
	t.Setenv("MAILPROOF_KAFKA_IMAGE", "")
	for _, name := range []string{"compose.yaml", "docs/reference/settings.md"} {
		text, err := os.ReadFile("../../../" + name)
		require.NoError(t, err)
		require.Contains(t, string(text), kafkaImage(), name)
	}
}
