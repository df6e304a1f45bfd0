package failover

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestEHLOName(t *testing.T) {
	t.Parallel()
	for connection, want := range map[string]string{
		"notifyd-1.ticket-3":          "notifyd-1.ticket-3",
		"notifyd-web_1..eu-.-a.probe": "notifyd-web-1.eu.a.probe",
		"monolithd-büro 2\r\nMAIL.1":  "monolithd-b-ro-2--MAIL.1",
		"monolithd-shop-monolithd-production-eu-west-1-blue-7d9f8c6b5d-x2k4p.12": "monolithd-shop-monol-production-eu-west-1-blue-7d9f8c6b5d-x2k4p.12",
	} {
		require.Equal(t, want, ehloName(connection))
	}
}

func TestAnyInstanceGivesAValidEHLOName(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		parts := rapid.SliceOf(rapid.OneOf(rapid.String(), rapid.StringMatching(`[a1_.-]{0,9}`), rapid.StringMatching(`[a1-]{50,120}`)))
		name := ehloName("monolithd-" + strings.Join(parts.Draw(t, "instance"), "") + ".ticket-12")
		require.LessOrEqual(t, len(name), 253)
		require.Regexp(t, `^monolithd.*\.ticket-12$`, name)
		for label := range strings.SplitSeq(name, ".") {
			require.Regexp(t, `^[A-Za-z0-9]([A-Za-z0-9-]{0,61}[A-Za-z0-9])?$`, label)
		}
	})
}
