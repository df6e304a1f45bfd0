package runner

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyAScheduleThatBreaksAServerNeedsProxies(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]bool{"sms-provider-down": false, "mail-service-killed": false, "postgres-refuses": true} {
		s := Schedule{Faults: []Scheduled{{Name: "reply-lost"}, {Name: name}}}
		require.Equal(t, want, s.breaksAServer(), name)
	}
}
